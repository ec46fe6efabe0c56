import { withKind } from '../../../core/errors/detail.js';
import type { KeyConditions, NewResource } from '../../../core/faults/application-faults.js';
import { deadlineIn, hasPassed, type Deadline } from '../../../core/deadline.js';
import { KeyspanError } from '../../../core/errors.js';
import { LIMITS } from '../../../core/limits.js';
import { BoundedMap } from '../../../core/memo.js';
import type { FailureName } from '../../../protocol/keyspan/drill.js';

/** The actions that need a key's custom key store. */
const CRYPTOGRAPHY = /^(?:Encrypt|Decrypt|ReEncrypt|GenerateDataKey)/;

/**
 * Finds the request behind a KMS action.
 * @returns a function that records an injection into it, unless another installation has had the
 * failure;
 * undefined if the drill leaves its program alone
 */
type FindTarget = (action: string) => ((effect: string) => boolean) | undefined;

/**
 * The failures that depend on the key that a request uses. Each lasts for a fixed time from the
 * first use, so that a slow application meets it just as a fast one does.
 */
export class DrilledKeys implements KeyConditions {
  keyStoreUse: string | undefined;
  newResourceUse: string | undefined;
  readonly #failure: FailureName | undefined;
  readonly #findTarget: FindTarget;
  readonly #created = new BoundedMap<NewResource>(LIMITS.drill_new_resources_max);
  /** the first new resource of each kind that was used */
  readonly #hidden = new Map<NewResource, { id: string; until: Deadline }>();
  #outageEnd: Deadline | undefined;

  constructor(failure: FailureName | undefined, findTarget: FindTarget) {
    this.#failure = failure;
    this.#findTarget = findTarget;
  }

  noteCreated(kind: NewResource, id: string): void {
    this.#created.set(id, kind);
  }

  useKeyStore(action: string, keyStorePath: string): void {
    if (keyStorePath === '' || !CRYPTOGRAPHY.test(action)) return;
    const inject = this.#findTarget(`kms:${action}`);
    if (!inject) return;
    this.keyStoreUse ??= `kms:${action}`;
    if (this.#failure !== 'key-store-unavailable') return;
    this.#outageEnd ??= deadlineIn(LIMITS.drill_outage_ms);
    if (hasPassed(this.#outageEnd)) return;
    if (!inject('KMSInvalidStateException before the call')) return;
    const message = 'KMS cannot communicate with your custom key store';
    throw new KeyspanError('KMSInvalidStateException', message, withKind('key-store-outage'));
  }

  hides(kind: NewResource, action: string, id: string): boolean {
    if (this.#created.get(id) !== kind) return false;
    const inject = this.#findTarget(`kms:${action}`);
    if (!inject) return false;
    this.newResourceUse ??= `kms:${action}`;
    if (this.#failure !== 'not-yet-visible') return false;
    const hidden = this.#hidden.get(kind) ?? { id, until: deadlineIn(LIMITS.drill_hidden_ms) };
    this.#hidden.set(kind, hidden);
    if (hidden.id !== id || hasPassed(hidden.until)) return false;
    return inject(`the new ${kind} is not ready yet`);
  }
}
