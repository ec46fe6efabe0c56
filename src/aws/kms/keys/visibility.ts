import { aliasArn } from '../../../core/arn.js';
import type { Clock } from '../../../core/clock.js';
import { KeyspanError } from '../../../core/errors.js';
import { ExplainedError } from '../../../core/errors/explained-error.js';
import type { ApplicationFaults } from '../../../core/faults/application-faults.js';
import { ConsistencyDelay } from '../cache/consistency-delay.js';
import type { StoredKey } from '../records/records.js';
import type { KeyVisibility, KmsRequest, KmsResponse } from '../requests/request.js';
import { aliasNotFound } from './key-lookup.js';
import { requireState } from './key.js';

interface Creation {
  readonly KeyMetadata?: { readonly Arn: string };
  readonly ReplicaKeyMetadata?: { readonly Arn: string };
  readonly GrantId?: string;
}

/**
 * Hides what a request has just created, for `kms.newKeyDelayMs` and for drills. No request creates
 * a seeded key or an AWS managed key, so those are never hidden.
 */
export class Visibility implements KeyVisibility {
  readonly #newKeys: ConsistencyDelay<never> | undefined;
  readonly #faults: Pick<ApplicationFaults, 'keys'> | undefined;

  constructor(delayMs: number, clock: Clock, faults: Pick<ApplicationFaults, 'keys'> | undefined) {
    const monotonic = (): number => clock.monotonic();
    this.#newKeys = delayMs > 0 ? new ConsistencyDelay({ delayMs, monotonic }) : undefined;
    this.#faults = faults;
  }

  noteChange(response: KmsResponse, requestId: string): KmsResponse {
    const { KeyMetadata: key, ReplicaKeyMetadata: replica, GrantId: grant } = response as Creation;
    const drill = this.#faults?.keys;
    if (key) this.#newKeys?.change(key.Arn, undefined);
    if (key) drill?.noteCreated('key', key.Arn, requestId);
    if (replica) drill?.noteCreated('replica', replica.Arn, requestId);
    if (grant !== undefined) drill?.noteCreated('grant', grant, requestId);
    return response;
  }

  require(
    { action, rules }: Pick<KmsRequest, 'action' | 'rules'>,
    key: StoredKey,
    alias?: string,
  ): void {
    if (this.#newKeys?.isPending(key.arn)) {
      const reason = 'the key is new, and kms.newKeyDelayMs hides it';
      throw new ExplainedError('NotFoundException', reason, describeMissing(key));
    }
    const drill = this.#faults?.keys;
    if (!drill) return;
    const arn = alias && aliasArn(key.region, key.account, alias);
    if (arn && drill.hides('alias', action, arn)) throw aliasNotFound(arn);
    if (drill.hides('key', action, key.arn))
      throw new KeyspanError('NotFoundException', describeMissing(key));
    const shown = this.show(action, key);
    if (shown !== key) requireState(shown, rules);
    drill.useKeyStore(action, key.keyStorePath);
  }

  show(action: string, key: StoredKey): StoredKey {
    const isCreating = this.#faults?.keys?.hides('replica', action, key.arn);
    return isCreating ? { ...key, transition: 'Creating' } : key;
  }

  settle(): void {
    this.#newKeys?.settle();
  }
}

const describeMissing = ({ arn }: StoredKey): string => `Key '${arn}' does not exist`;
