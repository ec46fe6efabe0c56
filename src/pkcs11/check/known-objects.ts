import { LIMITS } from '../../core/limits.js';
import { BoundedMap } from '../../core/memo.js';
import { CKA } from '../../core/pkcs11.js';
import type { Breach } from '../../protocol/rules/cloudhsm-rules.js';
import { isKeyClass } from '../../protocol/hsm/objects.js';
import type { P11Attribute } from '../../protocol/p11/attributes.js';
import { P11Failure } from '../failure.js';
import { listNewObjects } from '../server/cloudhsm/creation.js';
import { readObjectClass, Template } from '../server/template.js';
import type { FinishedCall } from '../trace/tracer.js';
import { attempt } from './attempt.js';
import {
  findAnsweringProfile,
  findSession,
  isSoftHsmUtil,
  readNewFlags,
  readObject,
  type Attributes,
} from './caller.js';
import {
  checkCurve,
  checkKeyType,
  checkObject,
  findKind,
  type ObjectKind,
} from './object-rules.js';
import { describeKey, type SearchableKey } from './search-rules.js';
import { SessionKeyOwners } from './session-key-owners.js';
import type { CheckedCreation } from './template-rules.js';
import { nameTokenKey, TokenKeys, type SharedKeys } from './token-keys.js';
import { ObjectCounts } from './object-counts.js';

export interface KnownObject extends ObjectKind {
  /** the flags that CloudHSM would have given it; undefined if its template was not seen */
  readonly flags: number | undefined;
  /** whether it is a private key whose size or curve was hidden in the wrapped bytes */
  readonly isUnwrapped?: boolean;
  /** whether CloudHSM lacks its curve */
  readonly hasForeignCurve: boolean;
  /** its name among the `TokenKeys`; undefined for a session object */
  readonly name: string | undefined;
  /** absent if the application has not created it */
  readonly origin?: Origin | undefined;
}

interface Origin {
  readonly token: string | undefined;
  readonly session: number;
  /** the number of the call's record in its program's life */
  readonly at: number;
  readonly searchable: SearchableKey | undefined;
  /** whether the parent of a forked child has created it */
  readonly isInherited?: boolean;
  /** whether it has been destroyed. A child that was forked before still has it */
  isGone?: boolean;
}

/** What all applications of a check share. */
export class ObjectHistory {
  readonly tokenKeys: TokenKeys;
  readonly counts = new ObjectCounts();
  readonly sessionKeys = new SessionKeyOwners();
  unknownObjects = 0;
  unwrappedKeys = 0;

  constructor(shared?: SharedKeys) {
    this.tokenKeys = new TokenKeys(shared);
  }
}

const INHERITED_KEY: Breach = { rule: 'fork-session-key' };

type Judge = (object: KnownObject | undefined) => readonly Breach[];

const findToken = ({ application, request }: FinishedCall): string | undefined =>
  findSession(application, request.args[0] as number)?.token;

function describeObject(attributes: NonNullable<Attributes>, token: string | undefined) {
  const template = new Template(attributes.filter(({ value }) => value !== undefined));
  const kind = findKind(readObjectClass(template), template);
  return { template, kind, name: nameTokenKey({ token, class: kind.class, template }) };
}

/** The objects behind one application's handles. */
export class KnownObjects {
  readonly #objects = new BoundedMap<KnownObject>(LIMITS.p11_check_keys_max);
  readonly #history: ObjectHistory;

  constructor(history: ObjectHistory) {
    this.#history = history;
  }

  /** Takes over what a parent had created when it forked. Its later handles mean nothing here. */
  inherit(parent: KnownObjects, forkedAt: number): void {
    for (const [handle, object] of parent.#objects) {
      if (!object.origin || object.origin.at > forkedAt) continue;
      // in its child's life, it has been there from the start
      const origin = { ...object.origin, at: 0, isInherited: true };
      this.#objects.set(handle, { ...object, origin, isUnwrapped: false });
    }
  }

  /** Notes the objects that a call has created, and judges them against the earlier ones. */
  add(finished: FinishedCall, objects: CheckedCreation['objects']): Breach[] {
    const { application, request, result } = finished;
    if (!result.values || objects.length === 0) return [];
    // its keys are judged like those from before the run
    if (isSoftHsmUtil(application)) return [];
    const handles = result.values.slice(-objects.length);
    const [token, session] = [findToken(finished), request.args[0] as number];
    const profile = findAnsweringProfile(application);
    let isIdTaken = false;
    for (const [i, object] of objects.entries()) {
      const { call, class: of, kind, template, flags } = object;
      const isUnwrapped = call === 'C_UnwrapKey' && of === 'private-key';
      if (isUnwrapped) this.#history.unwrappedKeys += 1;
      const mayDiffer = flags !== undefined && profile !== 'cloudhsm';
      const real = readNewFlags(application, handles[i]);
      const searchable = mayDiffer ? describeKey(object, flags, { profile, real }) : undefined;
      const key = template.value(CKA.TOKEN) === true ? { token, class: of, template } : undefined;
      if (key) isIdTaken ||= this.#history.tokenKeys.isIdTaken(key);
      if (key) this.#history.tokenKeys.add(key, flags, searchable);
      else this.#history.sessionKeys.add(application, handles[i] as number);
      const origin = { token, session, at: application.life?.records ?? 0, searchable };
      const name = key && nameTokenKey(key);
      const hasForeignCurve = checkCurve(template) !== undefined;
      const known = { class: of, kind, flags, isUnwrapped, hasForeignCurve, name, origin };
      this.#objects.set(String(handles[i]), known);
    }
    return isIdTaken ? [{ rule: 'duplicate-id' }] : [];
  }

  /** Notes the keys of a call that is a finding as a whole, so none counts as an earlier key. */
  addUnjudged(finished: FinishedCall): void {
    const { call, args, refusal } = finished.request;
    if (!call || refusal !== undefined || !finished.result.values) return;
    const objects = attempt(() =>
      call === 'C_EncapsulateKey' || call === 'C_DecapsulateKey'
        ? [{ class: 'secret-key', template: new Template(args[3] as P11Attribute[]) } as const]
        : listNewObjects(call, args),
    );
    if (objects instanceof P11Failure) return;
    const token = findToken(finished);
    for (const object of objects) this.#history.tokenKeys.addUnjudged({ token, ...object });
  }

  /** Judges a call's use of an object, and the object itself when the application first uses it. */
  use(finished: FinishedCall, object: number, judge: Judge): Breach[] | Promise<Breach[]> {
    const known = this.#objects.get(String(object));
    if (known && !known.isUnwrapped) return [...checkInheritance(known), ...judge(known)];
    const { application, request, result } = finished;
    if (this.#history.sessionKeys.explainsFailure(finished, object)) return [INHERITED_KEY];
    const token = findToken(finished);
    const learn = (attributes: Attributes): Breach[] => {
      const read = attributes && attempt(() => this.#identify(attributes, token, known));
      if (!read || read instanceof P11Failure) {
        if (result.values) this.#history.unknownObjects += 1;
        return [...judge(known)];
      }
      if (this.#objects.get(String(object))?.isUnwrapped) this.#history.unwrappedKeys -= 1;
      this.#objects.set(String(object), read.object);
      return [...read.breaches, ...judge(read.object)];
    };
    const reading = readObject(application, { session: request.args[0] as number, object });
    return reading instanceof Promise ? reading.then(learn) : learn(reading);
  }

  /**
   * Takes note of a C_FindObjects. Unlike SoftHSM2, other libraries reuse handles, so only a
   * session object that still exists is sure to have kept its own.
   */
  noteFound(finished: FinishedCall, isOpen: (session: number) => boolean): void {
    const [handles] = finished.result.values ?? [];
    if (!finished.application.softHsm?.isOtherLibrary || !Array.isArray(handles)) return;
    for (const handle of handles.map(String)) {
      const { name, origin } = this.#objects.get(handle) ?? {};
      const isSame = name === undefined && origin && !origin.isGone && isOpen(origin.session);
      if (!isSame) this.#objects.delete(handle);
    }
  }

  /** Takes note of a C_DestroyObject. */
  destroy(finished: FinishedCall): Breach[] {
    const { application, request, result } = finished;
    const [session, object] = request.args as [number, number];
    if (this.#history.sessionKeys.explainsFailure(finished, object)) return [INHERITED_KEY];
    if (!result.values) return [];
    const known = this.#objects.get(String(object));
    if (known?.origin) known.origin.isGone = true;
    if (!known || known.name !== undefined) this.#history.counts.remove(finished, known?.class);
    let name = known?.name;
    // only a watched program describes an object before it destroys it
    const attributes = !known && application.life && readObject(application, { session, object });
    if (attributes && !(attributes instanceof Promise)) {
      const read = attempt(() => describeObject(attributes, findToken(finished)));
      if (!(read instanceof P11Failure)) ({ name } = read);
    }
    if (name !== undefined) this.#history.tokenKeys.remove(name, known?.origin?.searchable);
    return known ? checkInheritance(known) : [];
  }

  /** The keys of the call's token whose creation was seen, and which still exist. */
  *listSearchable(finished: FinishedCall, isOpen: (session: number) => boolean) {
    const token = findToken(finished);
    yield* this.#history.tokenKeys.listSearchable(token);
    for (const { name, origin } of this.#objects.values()) {
      if (name !== undefined || !origin?.searchable || origin.isGone) continue;
      if (origin.token === token && isOpen(origin.session)) yield origin.searchable;
    }
  }

  /** A logout destroys the token's session keys, except SoftHSM2's public ones. */
  logOut(finished: FinishedCall): void {
    const token = findToken(finished);
    for (const { origin } of this.#objects.values()) {
      if (origin?.searchable?.here.get(CKA.PRIVATE) && origin.token === token) origin.isGone = true;
    }
  }

  #identify(
    attributes: NonNullable<Attributes>,
    token: string | undefined,
    known: KnownObject | undefined,
  ): { readonly object: KnownObject; readonly breaches: readonly Breach[] } {
    const { template, kind, name } = describeObject(attributes, token);
    const created =
      known ?? (isKeyClass(kind.class) ? this.#history.tokenKeys.find(name) : undefined);
    // the creation of a key of a foreign type has been reported
    const breaches = [
      ...checkObject(kind, template),
      ...(created ? [] : checkKeyType(kind, template)),
    ];
    const hasForeignCurve = checkCurve(template) !== undefined;
    const learned = { ...kind, flags: created?.flags, isUnwrapped: false, hasForeignCurve };
    return { object: { name, ...known, ...learned }, breaches };
  }
}

const checkInheritance = ({ name, origin }: KnownObject): Breach[] =>
  origin?.isInherited && name === undefined ? [INHERITED_KEY] : [];
