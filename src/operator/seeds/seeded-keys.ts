// Plans all keys of a seed, and then creates or changes them, many in parallel.
import type { Call } from '../../core/call.js';
import { deadlineIn, pause } from '../../core/deadline.js';
import { isKeyspanError } from '../../core/errors.js';
import { hasCode, isPermanentLimit, TRANSIENT } from '../../core/errors/retryable.js';
import { newRequestId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { retry } from '../../core/tasks/retry.js';
import type { SeedResult } from '../../protocol/keyspan/operator.js';
import { isLayerMode, type SeedReport } from '../../protocol/seed-rule.js';
import type { ListedPrincipals } from '../../auth/policies/seed-binding.js';
import type { KeySeed } from '../../aws/kms/seeds/key-seed.js';
import type { KeySeeder } from '../../aws/kms/seeds/key-seeder.js';
import { leaveMovedAliases, nameEntry, type KeyPlan } from '../../aws/kms/seeds/seed-plan.js';
import type { AliasMove } from '../../aws/kms/seeds/seed-requests.js';
import type { AccountRegion } from './foreign-resources.js';
import type { SeededKey } from './key-schema.js';
import { atPlace, withPlace } from './seed-errors.js';
import type { Seed } from './seed-file.js';

export interface KeyTarget {
  readonly seeder: KeySeeder;
  /** for a key that names no account or region */
  readonly usual: AccountRegion;
  readonly listed: ListedPrincipals;
  /** when aborted, seeding stops after the keys in progress */
  readonly signal: AbortSignal;
  /** if present, it gets the conflicts with stored keys, which are otherwise errors */
  readonly skipped: string[] | undefined;
}

interface PlannedEntry {
  readonly place: string;
  /** the key, and then its replicas */
  readonly plans: readonly KeyPlan[];
}

export interface PlannedKeys {
  readonly entries: readonly PlannedEntry[];
  readonly moves: readonly (AliasMove & { readonly place: string })[];
  readonly reports: readonly SeedReport[];
}

const newCall = (): Call => ({
  requestId: newRequestId(),
  deadline: deadlineIn(LIMITS.work_timeout_ms),
});

/** @throws KeyspanError the error of the first key that cannot follow, identifying that key */
export function planKeys(seed: Seed, target: KeyTarget): PlannedKeys {
  if (seed.keys.length === 0) return { entries: [], moves: [], reports: [] };
  const { seeder } = target;
  const call = newCall();
  const attempt = <T>(place: string, plan: () => T[]): T[] => {
    try {
      return plan();
    } catch (error) {
      skipOrThrow(error, place, target);
      return [];
    }
  };
  const entries = seed.keys.flatMap((key, at) => {
    const { place = `keys[${at}]` } = key;
    const regional = listRegionalSeeds(key, seed, target);
    return attempt(place, () => [
      { place, plans: regional.map((keySeed) => seeder.planKey(keySeed, call)) },
    ]);
  });
  const all = entries.flatMap(({ plans }) => plans);
  const freed = seeder.findFreedAliases(all);
  const moves = entries.flatMap(({ place, plans }) =>
    attempt(place, () => plans.flatMap((plan) => freed.findMoves(plan))).map((move) => ({
      ...move,
      place,
    })),
  );
  return { entries, moves, reports: [...all, ...moves].flatMap(({ report }) => report ?? []) };
}

function listRegionalSeeds(key: SeededKey, seed: Seed, { usual }: KeyTarget): KeySeed[] {
  const { account, region } = usual;
  const hasSeparateAliases = seed.aliases !== undefined;
  const { unrecorded, mode } = seed;
  const layerLists = isLayerMode(mode) ? (key.lists ?? []) : undefined;
  const rule = { unrecorded, layerLists, isOverride: mode === 'override' };
  const primary = { account, region, ...key, hasSeparateAliases, ...rule };
  const replicas = (key.replicaRegions ?? [])
    .filter((other) => other !== primary.region)
    .map((other) => ({ ...primary, region: other, primaryRegion: primary.region }));
  return [primary, ...replicas];
}

function skipOrThrow(error: unknown, place: string, { skipped }: KeyTarget): void {
  if (!skipped || !isKeyspanError(error, 'KeyspanConfig')) throw withPlace(error, place);
  skipped.push(`${place}: ${error.message}`);
}

/** @throws KeyspanError the error of the first key that fails, identifying that key */
export async function seedKeys(
  { entries, moves }: PlannedKeys,
  target: KeyTarget,
): Promise<Pick<SeedResult, 'made' | 'present'>> {
  const counts = { made: 0, present: 0 };
  const waiting = entries.values();
  const failures: unknown[] = [];
  const seedOne = async ({ place, plans }: PlannedEntry): Promise<void> => {
    try {
      counts[await seedEntry(plans, moves, target)] += 1;
    } catch (error) {
      skipOrThrow(error, place, target);
    }
  };
  const work = async (): Promise<void> => {
    for (const entry of waiting) {
      if (failures.length > 0 || target.signal.aborted) return;
      await seedOne(entry).catch((error: unknown) => failures.push(error));
    }
  };
  // in place of local-kms, `ListKeys` shows the order of their creation
  const length = target.skipped ? 1 : LIMITS.seed_keys_concurrent_max;
  await Promise.all(Array.from({ length }, work));
  if (failures.length > 0) throw failures[0];
  for (const move of target.signal.aborted ? [] : moves) {
    await target.seeder
      .moveAlias(move, newCall())
      .catch((error: unknown) => skipOrThrow(error, move.place, target));
  }
  return counts;
}

async function seedEntry(
  plans: readonly KeyPlan[],
  moves: readonly AliasMove[],
  { seeder, signal }: KeyTarget,
): Promise<'made' | 'present'> {
  let isMade = false;
  for (const plan of plans.filter(({ isSettled }) => !isSettled)) {
    const seed = leaveMovedAliases(plan.seed, moves);
    // HSMs may be briefly unavailable while they create thousands of keys
    const outcome = await retry(() => seeder.seedKey(seed, newCall()), {
      when: (error) => hasCode(...TRANSIENT)(error) && !isPermanentLimit(error) && !signal.aborted,
      attempts: LIMITS.seed_attempts_max,
      beforeRetry: () => pause(LIMITS.seed_retry_ms),
    });
    isMade ||= outcome === 'made';
  }
  return isMade ? 'made' : 'present';
}

/** Keys are planned before the seed's principals exist, so their plans cannot tell this. */
export async function rebindKeys(
  { entries }: PlannedKeys,
  { seeder, listed, signal }: KeyTarget,
): Promise<SeedReport[]> {
  const reports: SeedReport[] = [];
  for (const { place, plans } of entries) {
    if (signal.aborted) break;
    for (const { seed } of plans) {
      const changed = await atPlace(place, () => seeder.rebindKey({ seed, listed }, newCall()));
      reports.push({ entry: nameEntry(seed), changed });
    }
  }
  return reports;
}

/** Creates the aliases that do not come with their keys, and skips those that it cannot create. */
export async function seedAliases({ aliases = [] }: Seed, target: KeyTarget): Promise<void> {
  for (const alias of aliases) {
    await target.seeder.seedAlias(alias, target.usual, newCall()).catch((error: unknown) => {
      if (!isKeyspanError(error)) throw error;
      target.skipped?.push(`${alias.name}: ${error.message}`);
    });
  }
}
