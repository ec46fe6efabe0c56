import { LIMITS } from '../../../core/limits.js';
import { BoundedMap } from '../../../core/memo.js';
import { CKA } from '../../../core/pkcs11.js';
import { findObjectId, findSession, readObject } from '../../../pkcs11/check/caller.js';
import type { FinishedCall } from '../../../pkcs11/trace/tracer.js';
import type { P11Attribute } from '../../../protocol/p11/attributes.js';
import { digestAttributes } from './keyed-digest.js';

const isName = ({ type, value }: P11Attribute): boolean =>
  (type === CKA.LABEL || type === CKA.ID) && value instanceof Uint8Array && value.length > 0;

const isIdentifying = (attribute: P11Attribute): boolean =>
  isName(attribute) || attribute.type === CKA.CLASS;

/**
 * Recognizes objects, whose handles may change with each login. The daemon knows the ids of its own
 * objects. In a watched library, an object is known by its class, label and id.
 */
export class ObjectIdentities {
  readonly #digests = new WeakMap<readonly P11Attribute[], string>();
  /** tells a new object from an earlier one with the same name */
  readonly #generations = new BoundedMap<number>(LIMITS.p11_check_keys_max);
  #created = 0;

  /** @param finished any call in a session of the object's token */
  identify(finished: FinishedCall, object: number): string {
    const { application, request } = finished;
    const id = findObjectId(application, { session: request.args[0] as number, object });
    if (id !== undefined) return id;
    const name = this.#findName(finished, object);
    return `${name} ${this.#generations.get(name) ?? 0}`;
  }

  noteCreation(finished: FinishedCall, object: number): void {
    if (!finished.application.life) return;
    this.#created += 1;
    this.#generations.set(this.#findName(finished, object), this.#created);
  }

  /** Without a label or an id, only the handle is left, which holds within one connection. */
  #findName({ application, request }: FinishedCall, object: number): string {
    const session = request.args[0] as number;
    const attributes = application.life && readObject(application, { session, object });
    if (attributes instanceof Promise || !attributes?.some(isName)) {
      return `${application.id} ${object}`;
    }
    let digest = this.#digests.get(attributes);
    if (digest === undefined) {
      digest = digestAttributes(attributes.filter(isIdentifying));
      this.#digests.set(attributes, digest);
    }
    return `${findSession(application, session)?.token} ${digest}`;
  }
}
