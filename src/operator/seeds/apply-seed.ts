import { wipe } from '../../core/bytes.js';
import { SEED_ACTION } from '../../core/call.js';
import { KeyspanError, isKeyspanError } from '../../core/errors.js';
import { withKind } from '../../core/errors/detail.js';
import { line } from '../../core/text/printable-text.js';
import type { OperatorHandlers } from '../server.js';
import { checkPrincipalSeed, listSeededArns, seedPrincipals } from '../../auth/directory/seed.js';
import { simulatedSeconds } from '../../aws/kms/records/records.js';
import type { SeedResult } from '../../protocol/keyspan/operator.js';
import { isLayerMode, type SeedReport } from '../../protocol/seed-rule.js';
import type { Seed } from './seed-file.js';
import { locateEntries } from './layer.js';
import { spareOuterRole, warnOfOuterRole } from './outer-role.js';
import type { SeedTarget } from './seed-target.js';
import { compareEntries, hasAllEntries, type EntryChanges } from './seeded-entries.js';
import { atPlace } from './seed-errors.js';
import {
  describeChanges,
  describeEntries,
  listReplacedPolicies,
  warnOfDifferences,
  warnOfReplacements,
} from './seed-reports.js';
import { warnOfAccessKeys, warnOfBreaches, warnOfSeed } from './seed-warnings.js';
import { planKeys, rebindKeys, seedAliases, seedKeys } from './seeded-keys.js';

/** The operator handlers that apply a seed, or only tokens, to a running daemon. */
export const seedHandlers = (target: SeedTarget) =>
  ({
    TokenSeed: ({ tokens }) => target.tokens.apply(tokens),
    Seed: async ({ path, mode }) => {
      const { readSeed, withArnAccount } = await import('./seed-file.js');
      const seed = withArnAccount(await readSeed(path), target.config.arnAccount);
      return await applySeed({ ...seed, mode }, target);
    },
  }) satisfies Partial<OperatorHandlers>;

/** What has been done so far, for the user. */
interface Progress {
  result: SeedResult;
  readonly reports: SeedReport[];
  readonly warnings: string[];
  /** what was left out, if the seed is applied leniently */
  readonly skipped: string[] | undefined;
}

/** Applies one section of a seed, which has passed its checks. */
type Application = () => Promise<void>;

/** Checks one section of a seed, and changes nothing. */
type Planner = (seed: Seed, target: SeedTarget, progress: Progress) => Promise<Application>;

/**
 * Makes an installation follow a seed (DESIGN.md), and then wipes the key material. All sections
 * are checked before any is applied. After an interruption, applying it again does the rest.
 * @throws KeyspanError the error of the first entry that fails, identifying that entry
 */
export async function applySeed(given: Seed, target: SeedTarget): Promise<SeedResult> {
  try {
    // to apply it again would undo the layers. Its tokens tell the daemon their PINs
    if (given.mode === 'outer' && (await hasAllEntries(given, target))) {
      const tokens = given.tokens?.length && { tokens: await target.tokens.apply(given.tokens) };
      return { made: 0, present: given.keys.length, ...tokens };
    }
    const seed = isLayerMode(given.mode) ? await locateEntries(given, target) : given;
    const skipped = seed.skipped && [...seed.skipped];
    const progress: Progress = {
      result: { made: 0, present: 0 },
      reports: [],
      warnings: [],
      skipped,
    };
    const applications: Application[] = [];
    // keys and buckets are bound to the principals, so these must exist first
    for (const plan of [planTokens, planAccounts, planKeysAndAliases, planBuckets]) {
      applications.push(await plan(seed, target, progress));
    }
    const recordEntries = await compareEntries(seed, target);
    for (const apply of applications) await apply();
    // the daemon is stopping, so the seed may be incomplete
    if (target.signal.aborted) return progress.result;
    const entries = await recordEntries();
    target.log.info(progress.result, 'applied the seed');
    target.events.operatorEvent({ action: 'seed' });
    return await describeResult(seed, target, { ...progress, entries });
  } catch (error) {
    // some principals and keys may have been created before the failure
    const code = isKeyspanError(error) ? error.code : 'InternalFailure';
    target.events.operatorEvent({ action: 'seed', code });
    throw error;
  } finally {
    for (const { materials } of given.keys) wipe(...materials);
  }
}

async function describeResult(
  seed: Seed,
  target: SeedTarget,
  { result, reports, warnings, skipped, entries }: Progress & { readonly entries: EntryChanges },
): Promise<SeedResult> {
  const policyWarnings = [
    ...warnOfDifferences(reports),
    ...(isLayerMode(seed.mode) ? reportReplacements(reports, entries, target) : []),
    ...warnOfOuterRole(seed, target.served.callers.directory),
    ...(await reportBreaches(seed, target)),
  ];
  const warning = [
    ...describeChanges(reports),
    ...describeEntries(entries),
    ...warnings,
    ...warnOfSeed({ ...seed, ...(skipped && { skipped }) }),
    ...warnOfAccessKeys(seed, target.served.callers.directory),
    ...policyWarnings,
  ].join('\n');
  return { ...result, ...(warning && { warning, policyWarnings }) };
}

/** @returns the warnings */
function reportReplacements(
  reports: readonly SeedReport[],
  { isOuter }: EntryChanges,
  { served, events }: SeedTarget,
): string[] {
  // tests may replace each other's policies, and only a run as a role promises the outer ones
  const ofOuterSeed = reports.filter(({ entry, primaryEntry = entry }) => isOuter(primaryEntry));
  const violated = served.callers.directory.isUnderTest ? listReplacedPolicies(ofOuterSeed) : [];
  for (const policy of violated) {
    const breach = { rule: 'replaced-policy', subject: `an inner seed replaces ${policy}` };
    events.breachEvent({ breach, action: SEED_ACTION, caller: policy, requestId: '' });
  }
  return warnOfReplacements(reports);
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

const NOTHING: Application = () => Promise.resolve();

const planTokens: Planner = async ({ tokens: specs = [], mode }, { tokens }, progress) => {
  if (specs.length === 0) return NOTHING;
  for (const [at, spec] of specs.entries())
    await atPlace(`tokens[${at}]`, () => tokens.check(spec, mode));
  return async () => {
    progress.result = { ...progress.result, tokens: await tokens.apply(specs) };
    for (const spec of specs) {
      const checked = await tokens.check(spec, mode);
      if (!checked) continue;
      await checked.remember();
      progress.reports.push(checked.report);
      for (const field of checked.differing) {
        progress.warnings.push(line`Warning: token/${spec.label} keeps another ${field}.`);
      }
    }
  };
};

const planAccounts: Planner = async (given, { served, clock }, progress) => {
  const { accounts, unrecorded, mode } = given;
  if (Object.values(accounts).every((kind) => kind.length === 0)) return NOTHING;
  const { directory } = served.callers;
  const rule = { unrecorded, isLayer: isLayerMode(mode), isOverride: mode === 'override' };
  const seed = { ...spareOuterRole(accounts, directory), ...rule };
  await atPlace('accounts', () => checkPrincipalSeed(directory, seed));
  return async () => {
    const apply = () => seedPrincipals(directory, seed, simulatedSeconds(clock));
    progress.reports.push(...(await atPlace('accounts', apply)));
  };
};

const planKeysAndAliases: Planner = async (seed, { served, own, config, signal }, progress) => {
  if (seed.keys.length > 0 && !own) {
    const message = 'The seed has keys, but this installation has no cluster of its own.';
    throw new KeyspanError('KeyspanConfig', message, withKind('seed-needs-cluster'));
  }
  const listed = listSeededArns(seed.accounts);
  const { skipped } = progress;
  const target = { seeder: served.kms.seeder, usual: own ?? config, listed, signal, skipped };
  const planned = planKeys(seed, target);
  return async () => {
    progress.result = { ...progress.result, ...(await seedKeys(planned, target)) };
    progress.reports.push(...planned.reports, ...(await rebindKeys(planned, target)));
    await seedAliases(seed, target);
  };
};

const planBuckets: Planner = async (seed, { served, own, config }, progress) => {
  const { buckets = [], unrecorded } = seed;
  if (buckets.length === 0) return NOTHING;
  const { context: s3 } = await served.s3.load();
  const { checkBucket, seedBucket } = await import('./seeded-buckets.js');
  const target = {
    s3,
    usual: own ?? config,
    listed: listSeededArns(seed.accounts),
    unrecorded,
    mode: seed.mode,
  };
  for (const [at, bucket] of buckets.entries()) {
    await atPlace(`buckets[${at}]`, () => checkBucket(target, bucket));
  }
  return async () => {
    for (const [at, bucket] of buckets.entries()) {
      progress.reports.push(...(await atPlace(`buckets[${at}]`, () => seedBucket(target, bucket))));
    }
  };
};
