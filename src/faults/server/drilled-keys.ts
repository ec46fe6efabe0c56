import type { KeyConditions } from '../../core/faults/application-faults.js';
import { deadlineIn, hasPassed, type Deadline } from '../../core/deadline.js';
import { KeyspanError, type ErrorCode } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { BoundedMap } from '../../core/memo.js';
import type { FailureName } from '../../protocol/keyspan/drill.js';

/** The actions that need a key's custom key store. */
const CRYPTOGRAPHY = /^(?:Encrypt|Decrypt|ReEncrypt|GenerateDataKey)/;

/**
 * The failures that depend on the key that a request uses. Each lasts for a fixed time from the
 * first use, so that a slow application meets it just as a fast one does.
 */
export class DrilledKeys implements KeyConditions {
  keyStoreUse: string | undefined;
  newResourceUse: string | undefined;
  readonly #failure: FailureName | undefined;
  readonly #fire: (action: string, code: ErrorCode) => void;
  readonly #created = new BoundedMap<true>(LIMITS.drill_new_resources_max);
  /** the first new key and the first new grant that were used */
  readonly #hidden = new Map<'key' | 'grant', { id: string; until: Deadline }>();
  #outageEnd: Deadline | undefined;

  constructor(failure: FailureName | undefined, fire: (action: string, code: ErrorCode) => void) {
    this.#failure = failure;
    this.#fire = fire;
  }

  noteCreated(id: string): void {
    this.#created.set(id, true);
  }

  useKey(action: string, { arn, keyStorePath }: Parameters<KeyConditions['useKey']>[1]): void {
    if (this.#isHidden('key', action, arn)) {
      this.#refuse(action, 'NotFoundException', `Key '${arn}' does not exist`);
    }
    if (keyStorePath === '' || !CRYPTOGRAPHY.test(action)) return;
    this.keyStoreUse ??= `kms:${action}`;
    if (this.#failure !== 'key-store-unavailable') return;
    if (hasPassed((this.#outageEnd ??= deadlineIn(LIMITS.drill_outage_ms)))) return;
    const message = 'KMS cannot communicate with your custom key store';
    this.#refuse(action, 'KMSInvalidStateException', message);
  }

  hidesGrant(action: string, id: string): boolean {
    const isHidden = this.#isHidden('grant', action, id);
    if (isHidden) this.#fire(`kms:${action}`, 'AccessDeniedException');
    return isHidden;
  }

  #isHidden(kind: 'key' | 'grant', action: string, id: string): boolean {
    if (!this.#created.get(id)) return false;
    this.newResourceUse ??= `kms:${action}`;
    if (this.#failure !== 'not-yet-visible') return false;
    const hidden = this.#hidden.get(kind) ?? { id, until: deadlineIn(LIMITS.drill_hidden_ms) };
    this.#hidden.set(kind, hidden);
    return hidden.id === id && !hasPassed(hidden.until);
  }

  #refuse(action: string, code: ErrorCode, message: string): never {
    this.#fire(`kms:${action}`, code);
    throw new KeyspanError(code, message);
  }
}
