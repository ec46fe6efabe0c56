import type { Call } from '../../../core/call.js';
import { deadlineIn, hasPassed, type Deadline } from '../../../core/deadline.js';
import { isKeyspanError, type KeyspanError } from '../../../core/errors.js';
import { ExplainedError } from '../../../core/errors/explained-error.js';
import { tryOr } from '../../../core/fallback.js';
import { LIMITS } from '../../../core/limits.js';
import type { Logger } from '../../../core/logs/log.js';
import { BoundedMap } from '../../../core/memo.js';
import { summarizeTrouble, type KeyTrouble } from '../../../protocol/keyspan/key-actions.js';
import { blameKey, NO_ACTIVE_HSM } from '../requests/vault-errors.js';
import type { KeyInventory } from './key-inventory.js';
import type { StoredKey } from '../records/records.js';
import type { KmsRequest } from '../requests/request.js';

export interface FailureExplainerOptions {
  /** finds out why a vault has failed a request that names these keys */
  readonly diagnose?:
    | ((call: Call, keys: readonly StoredKey[]) => KeyTrouble | undefined)
    | undefined;
  readonly log: Logger;
}

const EXPLAINED: ReadonlySet<string> = new Set([
  'DependencyTimeoutException',
  'KeyUnavailableException',
  'KMSInvalidStateException',
]);

/** Tells the audit record and the log why a key does not work. The error keeps its code. */
export class FailureExplainer {
  readonly #options: FailureExplainerOptions;
  readonly #inventory: KeyInventory;
  /** when each reason may be logged again, because clients retry */
  readonly #quietUntil = new BoundedMap<Deadline>(LIMITS.key_troubles_logged_max);

  constructor(options: FailureExplainerOptions, inventory: KeyInventory) {
    this.#options = options;
    this.#inventory = inventory;
  }

  explain(error: Error, request: KmsRequest | undefined): Error {
    if (!request || !isKeyspanError(error) || !EXPLAINED.has(error.code)) return error;
    // the other two codes also have causes outside the vaults, such as a key's state
    if (!request.call.vaultFailure && error.code !== 'KeyUnavailableException') return error;
    // the records cannot be read while the store is out of reach
    const trouble = tryOr(() => this.#diagnose(request), undefined);
    if (!trouble) return error;
    const reason = summarizeTrouble(trouble);
    this.#log(trouble, reason, request.call);
    const { message, detail } = describeFailure(error, trouble, request);
    const diagnosed = detail?.kind === 'unusable-key' ? { ...detail, diagnosis: reason } : detail;
    const explained = new ExplainedError(error.code, reason, message, diagnosed);
    return Object.assign(explained, { cause: error.cause });
  }

  #diagnose({ call, resource, key }: KmsRequest): KeyTrouble | undefined {
    const arns = [...new Set([resource, key])].filter((arn) => arn !== undefined);
    const keys = arns.flatMap((arn) => this.#inventory.findByArn(arn) ?? []);
    return this.#options.diagnose?.(call, keys);
  }

  #log({ cause }: KeyTrouble, reason: string, { requestId }: Call): void {
    const until = this.#quietUntil.get(reason);
    if (until !== undefined && !hasPassed(until)) return;
    this.#quietUntil.set(reason, deadlineIn(LIMITS.key_trouble_log_interval_ms));
    this.#options.log.warn({ cause, reason, requestId }, 'a KMS key cannot be used');
  }
}

/** Names the key that has failed, where the usual message would blame the whole cluster. */
function describeFailure(
  error: KeyspanError,
  { cause, keys }: KeyTrouble,
  request: KmsRequest,
): Pick<KeyspanError, 'message' | 'detail'> {
  if (error.code === 'DependencyTimeoutException') return error;
  if (keys?.[0]) return blameKey(keys[0].arn);
  if (error.code !== 'KeyUnavailableException') return error;
  return cause === 'no-hsm' ? NO_ACTIVE_HSM : blameKey(request.resource);
}
