// Finds the key of a PKCS #11 call. A handle is named by the label or id with which its program has
// found or created the object, because a watched library's objects cannot be read.
import { LIMITS } from '../../../core/limits.js';
import { BoundedMap } from '../../../core/memo.js';
import { CKA, CKR } from '../../../core/pkcs11.js';
import type { FinishedCall } from '../../../pkcs11/trace/tracer.js';
import type { P11Attribute } from '../../../protocol/p11/attributes.js';
import type { P11CallName } from '../../../protocol/p11/calls.js';
import { listCreated, OPERATIONS } from '../waste/operations.js';
import { createSubjectId, toSubjectId } from './subject-id.js';

export interface CallKey {
  readonly id: string;
  readonly name?: string | undefined;
  /** whether the id is made up, so that a repeated call may get another one */
  readonly isAnonymous?: true;
}

export const createAnonymousKey = (): CallKey => ({ id: createSubjectId(), isAnonymous: true });

/** The calls whose key was given to an earlier Init, and the operation that they belong to. */
const OPERATION_STEP = /^C_(?:Message)?(?<operation>Sign|Verify|Encrypt|Decrypt)/;
/** The calls whose arguments begin with a session and an object. */
const NAMES_OBJECT = /^C_(?:(?:Destroy|Copy)Object|(?:Get|Set)AttributeValue|ExtractKey)$/;

const SLOTS_MAX = 64;

const findOperation = (call: string): string | undefined =>
  OPERATION_STEP.exec(call)?.groups?.['operation'];

/** Whether a call's key is known without its arguments. */
export const isKeyInSession = (call: string): boolean => findOperation(call) !== undefined;

/** As `ApplicationCall.session` has it. A call without a session has a slot there, or nothing. */
export function findSession({ application, request }: FinishedCall): string {
  const [handle] = request.args;
  return `${application.id}/${typeof handle === 'number' ? handle : ''}`;
}

/** @param token tells apart the keys of several tokens */
function findName(template: unknown, token: number): CallKey | undefined {
  const attributes = Array.isArray(template) ? (template as P11Attribute[]) : [];
  const read = (wanted: number, encoding: BufferEncoding): string => {
    const value = attributes.find(({ type }) => type === wanted)?.value;
    return value instanceof Uint8Array ? Buffer.from(value).toString(encoding) : '';
  };
  const id = read(CKA.ID, 'hex');
  const name = read(CKA.LABEL, 'utf8') || (id && `id ${id}`);
  return name ? { id: toSubjectId(`${token} ${id} ${name}`), name } : undefined;
}

function joinKeys(wrapped: CallKey, wrapping: CallKey): CallKey {
  const name = wrapped.name && wrapping.name && `${wrapped.name} under ${wrapping.name}`;
  return { id: toSubjectId(wrapped.id + wrapping.id), name };
}

/** The last template of a call, which for a key pair is that of the private key. */
function findTemplate(call: string, args: readonly unknown[]): unknown {
  const position = OPERATIONS[call as P11CallName]?.templates?.at(-1);
  return position === undefined ? undefined : args[position];
}

/** Each of its maps is keyed by an application's id, a slash, and one of its handles. */
export class Pkcs11Keys {
  readonly #objects = new BoundedMap<CallKey>(LIMITS.p11_check_keys_max);
  /** by session and operation */
  readonly #operations = new BoundedMap<CallKey>(LIMITS.p11_check_keys_max);
  /** by session */
  readonly #searches = new BoundedMap<CallKey | undefined>(LIMITS.p11_check_keys_max);
  /** the number of each session's token, in the order in which the run has first used them */
  readonly #tokens = new BoundedMap<number>(LIMITS.p11_check_keys_max);
  readonly #slots: unknown[] = [];
  /** the ids of the keys that the run has created */
  readonly #created = new BoundedMap<true>(LIMITS.drill_new_resources_max);
  /** how many objects the run has destroyed that it had created, or that have no name */
  cleanUps = 0;

  /** @param args the call's arguments, unless its key is in its session */
  find(call: string, session: string, args: readonly unknown[] = []): CallKey | undefined {
    const operation = findOperation(call);
    if (operation) return this.#operations.get(`${session} ${operation}`);
    if (call === 'C_FindObjectsInit') return this.#findName(session, args[1]);
    if (NAMES_OBJECT.test(call)) return this.#findObject(session, args[1]);
    if (call === 'C_WrapKey') {
      return joinKeys(this.#findObject(session, args[3]), this.#findObject(session, args[2]));
    }
    const { usesKey, templates } = OPERATIONS[call as P11CallName] ?? {};
    if (usesKey) return this.#findObject(session, args[2]);
    // the key of a creation is the new one
    return templates && (this.#findName(session, findTemplate(call, args)) ?? createAnonymousKey());
  }

  learn(finished: FinishedCall): void {
    const { request, result, rv } = finished;
    const { call, args } = request;
    if (call === undefined || rv !== CKR.OK) return;
    const session = findSession(finished);
    const operation = call.endsWith('Init') ? findOperation(call) : undefined;
    if (operation) {
      this.#operations.set(`${session} ${operation}`, this.#findObject(session, args[2]));
    } else if (call === 'C_OpenSession') {
      this.#noteSession(locateHandle(session, result.values?.[0]), args[0]);
    } else if (call === 'C_FindObjectsInit') {
      this.#searches.set(session, this.#findName(session, args[1]));
    } else if (call === 'C_FindObjects') {
      this.#noteFound(session, result.values?.[0]);
    } else if (call === 'C_DestroyObject') {
      const { id, name } = this.#findObject(session, args[1]);
      if (name === undefined || this.#created.has(id)) this.cleanUps += 1;
    } else {
      this.#noteCreated(finished, call, session);
    }
  }

  #noteSession(session: string, slot: unknown): void {
    if (!this.#slots.includes(slot) && this.#slots.length < SLOTS_MAX) this.#slots.push(slot);
    this.#tokens.set(session, this.#slots.indexOf(slot));
  }

  #findName(session: string, template: unknown): CallKey | undefined {
    return findName(template, this.#tokens.get(session) ?? 0);
  }

  #noteFound(session: string, handles: unknown): void {
    const key = this.#searches.get(session);
    if (!key || !Array.isArray(handles)) return;
    for (const handle of handles) this.#objects.set(locateHandle(session, handle), key);
  }

  #noteCreated(finished: FinishedCall, call: P11CallName, session: string): void {
    const operation = OPERATIONS[call];
    if (!operation?.templates) return;
    const key =
      this.#findName(session, findTemplate(call, finished.request.args)) ?? createAnonymousKey();
    this.#created.set(key.id, true);
    for (const { handle } of listCreated(finished, operation)) {
      this.#objects.set(locateHandle(session, handle), key);
    }
  }

  #findObject(session: string, handle: unknown): CallKey {
    return this.#objects.getOrInsertComputed(locateHandle(session, handle), createAnonymousKey);
  }
}

/** A handle holds in all sessions of its application. */
const locateHandle = (session: string, handle: unknown): string =>
  session.replace(/\/.*/, `/${String(handle)}`);
