import type { Events } from '../../audit/events.js';
import type { Callers } from '../../auth/callers.js';
import type { Clock } from '../../core/clock.js';
import type { Logger } from '../../core/logs/log.js';
import type { Store } from '../../store/store.js';
import type { AccountRegion } from './foreign-resources.js';
import type { BucketTarget } from './seeded-buckets.js';
import type { KeyTarget } from './seeded-keys.js';
import type { SeededTokens } from './seeded-tokens.js';

/** The installation that receives a seed. */
export interface SeedTarget {
  readonly served: {
    readonly kms: Pick<KeyTarget, 'seeder'>;
    readonly callers: Pick<Callers, 'directory'>;
    readonly s3: { load(): Promise<{ readonly context: BucketTarget['s3'] }> };
  };
  readonly store: Store;
  readonly tokens: Pick<SeededTokens, 'apply' | 'check' | 'has'>;
  /** the cluster that backs KMS, if there is one */
  readonly own: AccountRegion | undefined;
  readonly config: AccountRegion & { readonly arnAccount?: string | undefined };
  readonly clock: Clock;
  /** when aborted, seeding stops after the keys in progress */
  readonly signal: AbortSignal;
  readonly log: Logger;
  readonly events: Pick<Events, 'operatorEvent' | 'seedCheckEvent' | 'breachEvent'>;
}
