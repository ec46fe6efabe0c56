import { LIMITS } from '../../core/limits.js';
import { BoundedMap } from '../../core/memo.js';
import { CKA } from '../../core/pkcs11.js';
import type { Breach } from '../../protocol/cloudhsm/rules.js';
import { isKeyClass } from '../../protocol/hsm/objects.js';
import { P11Failure } from '../failure.js';
import { readObjectClass, Template } from '../server/template.js';
import type { FinishedCall } from '../trace/tracer.js';
import { attempt } from './attempt.js';
import { findSession, readObject, type Attributes } from './caller.js';
import { checkKeyType, checkObject, findKind, type ObjectKind } from './object-rules.js';
import type { CheckedCreation } from './template-rules.js';
import { TokenKeys } from './token-keys.js';

export interface KnownObject extends ObjectKind {
  /** the flags that CloudHSM would have given it; undefined if its template was not seen */
  readonly flags: number | undefined;
  /** whether it is a private key whose size or curve was hidden in the wrapped bytes */
  readonly isUnwrapped?: boolean;
}

/** What all applications of a check share. */
export class ObjectHistory {
  readonly tokenKeys = new TokenKeys();
  unknownObjects = 0;
  unwrappedKeys = 0;
}

type Judge = (object: KnownObject | undefined) => readonly Breach[];

/** The objects behind one application's handles. */
export class KnownObjects {
  readonly #objects = new BoundedMap<KnownObject>(LIMITS.p11_check_keys_max);
  readonly #history: ObjectHistory;

  constructor(history: ObjectHistory) {
    this.#history = history;
  }

  add({ application, request, result }: FinishedCall, objects: CheckedCreation['objects']): void {
    if (!result.values || objects.length === 0) return;
    const handles = result.values.slice(-objects.length);
    const token = findSession(application, request.args[0] as number)?.label;
    for (const [i, { call, class: of, kind, template, flags }] of objects.entries()) {
      const isUnwrapped = call === 'C_UnwrapKey' && of === 'private-key';
      if (isUnwrapped) this.#history.unwrappedKeys += 1;
      this.#objects.set(String(handles[i]), { class: of, kind, flags, isUnwrapped });
      if (template.value(CKA.TOKEN) !== true) continue;
      this.#history.tokenKeys.add({ token, class: of, template }, flags);
    }
  }

  /** Judges a call's use of an object, and the object itself when the application first uses it. */
  use(finished: FinishedCall, object: number, judge: Judge): Breach[] | Promise<Breach[]> {
    const known = this.#objects.get(String(object));
    if (known && !known.isUnwrapped) return [...judge(known)];
    const { application, request, result } = finished;
    const session = request.args[0] as number;
    const token = findSession(application, session)?.label;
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
    const reading = readObject(application, { session, object });
    return reading instanceof Promise ? reading.then(learn) : learn(reading);
  }

  #identify(
    attributes: NonNullable<Attributes>,
    token: string | undefined,
    known: KnownObject | undefined,
  ): { readonly object: KnownObject; readonly breaches: readonly Breach[] } {
    const template = new Template(attributes.filter(({ value }) => value !== undefined));
    const kind = findKind(readObjectClass(template), template);
    const key = { token, class: kind.class, template };
    const created =
      known ?? (isKeyClass(kind.class) ? this.#history.tokenKeys.find(key) : undefined);
    // the creation of a key of a foreign type has been reported
    const breaches = [
      ...checkObject(kind, template),
      ...(created ? [] : checkKeyType(kind, template)),
    ];
    return { object: { ...kind, flags: created?.flags }, breaches };
  }
}
