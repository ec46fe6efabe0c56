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
}

/** The calls whose key was given to an earlier Init, and the operation that they belong to. */
const OPERATION_STEP = /^C_(?:Message)?(?<operation>Sign|Verify|Encrypt|Decrypt)/;
/** The calls whose arguments begin with a session and an object. */
const NAMES_OBJECT = /^C_(?:(?:Destroy|Copy)Object|(?:Get|Set)AttributeValue|ExtractKey)$/;

const findOperation = (call: string): string | undefined =>
  OPERATION_STEP.exec(call)?.groups?.['operation'];

/** Whether a call's key is known without its arguments. */
export const isKeyInSession = (call: string): boolean => findOperation(call) !== undefined;

/** As `ApplicationCall.session` has it. A call without a session has a slot there, or nothing. */
export function findSession({ application, request }: FinishedCall): string {
  const [handle] = request.args;
  return `${application.id}/${typeof handle === 'number' ? handle : ''}`;
}

function findName(template: unknown): CallKey | undefined {
  const attributes = Array.isArray(template) ? (template as P11Attribute[]) : [];
  const read = (wanted: number, encoding: BufferEncoding): string => {
    const value = attributes.find(({ type }) => type === wanted)?.value;
    return value instanceof Uint8Array ? Buffer.from(value).toString(encoding) : '';
  };
  const id = read(CKA.ID, 'hex');
  const name = read(CKA.LABEL, 'utf8') || (id && `id ${id}`);
  return name ? { id: toSubjectId(name), name } : undefined;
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

  /** @param args the call's arguments, unless its key is in its session */
  find(call: string, session: string, args: readonly unknown[] = []): CallKey | undefined {
    const operation = findOperation(call);
    if (operation) return this.#operations.get(`${session} ${operation}`);
    if (call === 'C_FindObjectsInit') return findName(args[1]);
    if (NAMES_OBJECT.test(call)) return this.#findObject(session, args[1]);
    const { usesKey, templates } = OPERATIONS[call as P11CallName] ?? {};
    if (usesKey) return this.#findObject(session, args[2]);
    // the key of a creation is the new one
    return templates && (findName(findTemplate(call, args)) ?? { id: createSubjectId() });
  }

  learn(finished: FinishedCall): void {
    const { request, result, rv } = finished;
    const { call, args } = request;
    if (call === undefined || rv !== CKR.OK) return;
    const session = findSession(finished);
    const operation = call.endsWith('Init') ? findOperation(call) : undefined;
    if (operation) {
      this.#operations.set(`${session} ${operation}`, this.#findObject(session, args[2]));
    } else if (call === 'C_FindObjectsInit') {
      this.#searches.set(session, findName(args[1]));
    } else if (call === 'C_FindObjects') {
      this.#noteFound(session, result.values?.[0]);
    } else {
      this.#noteCreated(finished, call, session);
    }
  }

  #noteFound(session: string, handles: unknown): void {
    const key = this.#searches.get(session);
    if (!key || !Array.isArray(handles)) return;
    for (const handle of handles) this.#objects.set(locateObject(session, handle), key);
  }

  #noteCreated(finished: FinishedCall, call: P11CallName, session: string): void {
    const operation = OPERATIONS[call];
    if (!operation?.templates) return;
    const key = findName(findTemplate(call, finished.request.args)) ?? { id: createSubjectId() };
    for (const { handle } of listCreated(finished, operation)) {
      this.#objects.set(locateObject(session, handle), key);
    }
  }

  #findObject(session: string, handle: unknown): CallKey {
    const createKey = (): CallKey => ({ id: createSubjectId() });
    return this.#objects.getOrCreate(locateObject(session, handle), createKey);
  }
}

/** An object's handle holds in all sessions of its application. */
const locateObject = (session: string, handle: unknown): string =>
  session.replace(/\/.*/, `/${String(handle)}`);
