import type { Events } from '../../audit/events.js';
import type { S3 } from '../../aws/s3/s3.js';
import { wipe } from '../../core/bytes.js';
import type { Clock } from '../../core/clock.js';
import { deadlineIn, pause } from '../../core/deadline.js';
import { KeyspanError, isKeyspanError } from '../../core/errors.js';
import { withKind } from '../../core/errors/detail.js';
import { hasCode, isPermanentLimit, TRANSIENT } from '../../core/errors/retryable.js';
import { newRequestId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import type { Logger } from '../../core/logs/log.js';
import { retry } from '../../core/tasks/retry.js';
import type { OperatorHandlers } from '../server.js';
import { readVariable } from '../../core/processes/environment.js';
import type { Directory } from '../../auth/directory/directory.js';
import { seedPrincipals } from '../../auth/directory/seed.js';
import type { SeedOutcome } from '../../aws/kms/jobs/seed-requests.js';
import type { Kms } from '../../aws/kms/kms.js';
import { simulatedSeconds } from '../../aws/kms/records/records.js';
import type { SeedResult } from '../../protocol/keyspan/operator.js';
import type { Callers } from '../../auth/callers.js';
import type { SeededTokens } from './seeded-tokens.js';
import type { Seed } from './seed-file.js';
import type { SeededAccounts } from './account-schema.js';
import type { SeededKey } from './key-schema.js';
import type { AccountRegion } from './foreign-resources.js';
import { warnOfBreaches, warnOfSeed } from './seed-warnings.js';

/** The installation that receives a seed. */
export interface SeedTarget {
  readonly served: {
    readonly kms: Pick<Kms, 'seedKey' | 'seedAlias'>;
    readonly callers: Pick<Callers, 'directory'>;
    readonly s3: { load(): Promise<S3> };
  };
  readonly tokens: Pick<SeededTokens, 'apply'>;
  /** the cluster that backs KMS, if there is one */
  readonly own: AccountRegion | undefined;
  readonly config: AccountRegion;
  readonly clock: Clock;
  /** when aborted, seeding stops after the keys in progress */
  readonly signal: AbortSignal;
  readonly log: Logger;
  readonly events: Pick<Events, 'operatorEvent' | 'seedCheckEvent'>;
}

/** The operator handlers that apply a seed, or only tokens, to a running daemon. */
export const seedHandlers = (target: SeedTarget) =>
  ({
    TokenSeed: ({ tokens }) => target.tokens.apply(tokens),
    Seed: async ({ path }) => {
      const seed = await (await import('./seed-file.js')).readSeed(path);
      return await applySeed(seed, target);
    },
  }) satisfies Partial<OperatorHandlers>;

/**
 * Creates whatever in a seed is missing, with many keys in parallel, and then wipes the key
 * material. It is idempotent even after an interruption, because each key is created in one commit.
 * @throws KeyspanError the error of the first key that fails, identifying that key
 */
export async function applySeed(seed: Seed, target: SeedTarget): Promise<SeedResult> {
  try {
    if (seed.keys.length > 0 && !target.own) {
      const message = 'The seed has keys, but this installation has no cluster of its own.';
      throw new KeyspanError('KeyspanConfig', message, withKind('seed-needs-cluster'));
    }
    // tokens come first, because the profile may refuse them
    const tokens = seed.tokens?.length ? await target.tokens.apply(seed.tokens) : undefined;
    await seedAccounts(seed.accounts, target);
    const skipped = seed.skipped && [...seed.skipped];
    const result = { ...(await seedKeys(seed.keys, target, skipped)), ...(tokens && { tokens }) };
    skipped?.push(...(await seedAliases(seed, target)));
    await createBuckets(seed, target);
    // the daemon is stopping, so the seed may be incomplete
    if (target.signal.aborted) return result;
    target.log.info(result, 'applied the seed');
    target.events.operatorEvent({ action: 'seed' });
    const policyWarnings = await reportBreaches(seed, target);
    const seedWarnings = warnOfSeed({ ...seed, ...(skipped && { skipped }) });
    const warning = [...seedWarnings, ...policyWarnings].join('\n');
    return { ...result, ...(warning && { warning, policyWarnings }) };
  } catch (error) {
    // some principals and keys may have been created before the failure
    const code = isKeyspanError(error) ? error.code : 'InternalFailure';
    target.events.operatorEvent({ action: 'seed', code });
    throw error;
  } finally {
    for (const { materials } of seed.keys) wipe(...materials);
  }
}

/** @returns the warnings */
async function reportBreaches(seed: Seed, target: SeedTarget): Promise<string[]> {
  const { directory } = target.served.callers;
  const { checkSeed } = await import('./seed-check.js');
  const parts = await checkSeed(seed, directory, target.own ?? target.config);
  for (const { place, breaches } of parts) target.events.seedCheckEvent(place, breaches);
  return warnOfBreaches(
    parts.flatMap(({ breaches }) => breaches),
    directory,
  );
}

async function seedAccounts(
  accounts: SeededAccounts,
  { served, clock }: SeedTarget,
): Promise<void> {
  if (Object.values(accounts).every((kind) => kind.length === 0)) return;
  try {
    const { directory } = served.callers;
    await seedPrincipals(directory, spareOuterRole(accounts, directory), simulatedSeconds(clock));
  } catch (error) {
    throw withPath(error, 'accounts');
  }
}

/** An inner installation has copied the role under test, and its own seed must not replace that. */
function spareOuterRole(accounts: SeededAccounts, directory: Directory): SeededAccounts {
  const outer = readVariable('KEYSPAN_OUTER_ROLE');
  const { roles, users } = accounts;
  return {
    ...accounts,
    roles: roles.filter((one) => !outer || directory.role(one.account, one.name)?.arn !== outer),
    users: users.filter((one) => !outer || directory.user(one.account, one.name)?.arn !== outer),
  };
}

async function createBuckets({ buckets = [] }: Seed, target: SeedTarget): Promise<void> {
  if (buckets.length === 0) return;
  const { account, region } = target.own ?? target.config;
  const { context } = await target.served.s3.load();
  const { seedBuckets } = await import('./seed-buckets.js');
  const usual = { account, region, createdAt: context.simulated() };
  await seedBuckets(context.buckets, buckets, usual);
}

/** @param skipped gets the keys that conflict with stored ones, which are otherwise errors */
async function seedKeys(
  keys: readonly SeededKey[],
  target: SeedTarget,
  skipped?: string[],
): Promise<SeedResult> {
  const counts = { made: 0, present: 0, updated: 0 };
  let next = 0;
  let failure: unknown;
  const work = async (): Promise<void> => {
    while (next < keys.length && failure === undefined && !target.signal.aborted) {
      const at = next;
      next += 1;
      try {
        counts[await seedKeyWithRetries(keys[at] as SeededKey, target)] += 1;
      } catch (error) {
        const place = keys[at]?.place ?? `keys[${at}]`;
        if (skipped && isKeyspanError(error, 'KeyspanConfig'))
          skipped.push(`${place}: ${error.message}`);
        else failure ??= withPath(error, place);
      }
    }
  };
  // in place of local-kms, `ListKeys` shows the order of their creation
  const length = skipped ? 1 : LIMITS.seed_keys_concurrent_max;
  await Promise.all(Array.from({ length }, work));
  if (failure !== undefined) throw failure;
  const { made, present, updated } = counts;
  return { made, present: present + updated, ...(updated > 0 && { updatedPolicies: updated }) };
}

/** @returns those that it has skipped */
async function seedAliases(
  { aliases = [] }: Seed,
  { served, own, config }: SeedTarget,
): Promise<string[]> {
  const skipped: string[] = [];
  for (const alias of aliases) {
    const call = { requestId: newRequestId(), deadline: deadlineIn(LIMITS.work_timeout_ms) };
    await served.kms.seedAlias(alias, own ?? config, call).catch((error: unknown) => {
      if (!isKeyspanError(error)) throw error;
      skipped.push(`${alias.name}: ${error.message}`);
    });
  }
  return skipped;
}

/** HSMs may be briefly unavailable while they create thousands of keys. */
const seedKeyWithRetries = (key: SeededKey, target: SeedTarget): Promise<SeedOutcome> =>
  retry(() => seedKey(key, target), {
    when: (error) =>
      hasCode(...TRANSIENT)(error) && !isPermanentLimit(error) && !target.signal.aborted,
    attempts: LIMITS.seed_attempts_max,
    beforeRetry: () => pause(LIMITS.seed_retry_ms),
  });

/** Creates a key, then its replicas. */
async function seedKey(
  { replicaRegions = [], ...key }: SeededKey,
  { served, own, config }: SeedTarget,
): Promise<SeedOutcome> {
  const { account, region } = own ?? config;
  const primary = { account, region, ...key };
  const replicas = replicaRegions.map((one) => ({
    ...primary,
    region: one,
    primaryRegion: primary.region,
  }));
  let outcome: SeedOutcome = 'present';
  for (const seed of [primary, ...replicas]) {
    const deadline = deadlineIn(LIMITS.work_timeout_ms);
    const found = await served.kms.seedKey(seed, { requestId: newRequestId(), deadline });
    if (outcome !== 'made' && found !== 'present') outcome = found;
  }
  return outcome;
}

function withPath(error: unknown, at: string): unknown {
  if (!isKeyspanError(error)) return error;
  const message = `The seed cannot be used: ${at}: ${error.message}`;
  return new KeyspanError(error.code, message, { cause: error });
}
