// @module-tag long
// @module-tag aws-cli
// @module-tag jq
// Brings a cluster into a random set of bad states, and does all that its reviews say or permit.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import type { RemedyStep, Review, ReviewFinding } from '../../../src/protocol/cloudhsm/review.js';
import { REGION } from '../../support/aws/cloudhsm-account.js';
import { MISTAKES, RESTORES } from '../../support/review/mistakes.js';
import { PASSWORD, toScript } from '../../support/review/remedy-script.js';
import {
  RETENTION_DAYS,
  TAGS,
  UsedCluster,
  type Usage,
} from '../../support/review/used-cluster.js';
import { sampleSize } from '../../support/sample.js';
import { MANY_STEPS } from '../../support/step.js';
import { fuzzSeed } from '../../support/faults/mutation.js';

interface Combination extends Usage {
  /** those that the earlier ones rule out are skipped */
  readonly mistakes: readonly string[];
  /** the advice that is followed; a baseline accepts the rest of `USUAL_ADVICE` */
  readonly advice: readonly string[];
}

const USUAL_ADVICE = [
  'one-admin',
  'mtls-off',
  'no-quorum',
  'no-spare-approver',
  'one-zone',
  'no-spare-hsm',
  'key-exportable: orders',
  'no-remote-backup',
];
const REVIEWS_MAX = 3;

const WITH_STORE = { subnets: 2, hsms: 2, hasStore: true };
const RANDOM = fc
  .record({
    shape: fc.constantFrom(
      WITH_STORE,
      WITH_STORE,
      WITH_STORE,
      { ...WITH_STORE, hsms: 4 },
      { subnets: 2, hsms: 2, hasStore: false },
      { subnets: 2, hsms: 1, hasStore: false },
      { subnets: 1, hsms: 1, hasStore: false },
    ),
    hasCopy: fc.boolean(),
    hasLaterKmsKey: fc.boolean(),
    hasManyKeys: fc.boolean(),
    restore: fc.oneof(fc.constant([]), fc.subarray(Object.keys(RESTORES), { maxLength: 1 })),
    mistakes: fc.subarray(Object.keys(MISTAKES), { minLength: 3, maxLength: 6 }),
    advice: fc.subarray(USUAL_ADVICE, { maxLength: 4 }),
  })
  .map(({ shape, restore, mistakes, ...rest }): Combination => ({
    ...shape,
    ...rest,
    mistakes: [...restore, ...mistakes],
  }));

const withStore = (...mistakes: string[]): Combination => ({
  ...WITH_STORE,
  hasCopy: false,
  hasLaterKmsKey: true,
  hasManyKeys: false,
  mistakes,
  advice: [],
});

const withHistory = (restore: string): Combination => ({
  ...withStore(restore, 'a quorum that can be bypassed'),
  hasManyKeys: true,
});

const COMBINATIONS = [
  withStore('lockout by a deleted approver'),
  withStore('lockout by wrong passwords'),
  withStore('restored, with the original emptied', 'a missed user', 'a missed trust anchor'),
  withStore('a failed key store', 'a degraded HSM'),
  withHistory('restored twice, with both originals deleted'),
  withHistory('restored, with a KMS key from before the store was moved by hand'),
  ...(await fc.sample(fc.noBias(RANDOM), { seed: fuzzSeed(110), numRuns: sampleSize(1, 100) })),
];

async function makeMistakes(cluster: UsedCluster, names: readonly string[]): Promise<string[]> {
  const made = [];
  for (const name of names) {
    const { isPossible = () => true, make } = RESTORES[name] ?? MISTAKES[name];
    if (!isPossible(cluster, made)) continue;
    await make(cluster);
    made.push(name);
  }
  return made;
}

/** Sets what the reader of the steps chooses, such as the private subnets of a new cluster. */
async function chooseValues({ reviewed }: UsedCluster): Promise<void> {
  const { vpc: VpcId, variables } = reviewed;
  for (const [at, zone] of ['a', 'b'].entries()) {
    const subnet = { VpcId, CidrBlock: `10.0.1${at}.0/24`, AvailabilityZone: REGION + zone };
    const id = await reviewed.ec2('CreateSubnet', subnet, 'subnetId');
    variables[`SUBNET_${zone.toUpperCase()}`] = id;
  }
  Object.assign(variables, {
    NEW_ADMIN: 'admin',
    PASSWORD_OF_NEW_ADMIN: PASSWORD,
    CLIENT_CA: 'clients.crt',
    CLIENT_CA_KEY: 'clients.key',
  });
}

/** Turns the steps into a script, including those that tell their reader what to do or to skip. */
function toReadersScript(cluster: UsedCluster, steps: readonly RemedyStep[]): string {
  const catchUp = cluster.formatCatchUp();
  const script = toScript(steps, ({ text, commands }, lines) => {
    if (text.includes('repeat the later changes')) return [...lines, catchUp];
    const isForStore = commands.some((command) => /custom-key-store|generate-data/.test(command));
    return isForStore ? ['if [ -z "${MISSING:-}" ]; then', ...lines, 'fi'] : lines;
  });
  return `${script.replaceAll('--value VALUE', '--value 2')}
    echo "new: \${NEW_CLUSTER:-}, missing: \${MISSING:+some}"`;
}

/** @returns whether the steps have left the key store on the old cluster */
async function follow(cluster: UsedCluster, steps: readonly RemedyStep[]): Promise<boolean> {
  const { reviewed } = cluster;
  const output = await reviewed.shell(toReadersScript(cluster, steps));
  const [, replacement, missing] = /^new: (.*), missing: (.*)$/m.exec(output);
  if (!replacement) return false;
  const old = reviewed.id;
  expect(steps.flatMap(({ commands }) => commands).join('\n')).not.toContain('delete-cluster');
  // this account's quota is higher than AWS's default, so the steps must have asked for that
  const both = await Promise.all([old, replacement].map((id) => reviewed.account.cluster(id)));
  const asked = steps.map(({ text }) => Number(/only if it allows (\d+)/.exec(text)?.[1] ?? 0));
  expect(both.flatMap(({ Hsms }) => Hsms).length).toBeLessThanOrEqual(Math.max(6, ...asked));
  reviewed.id = replacement;
  await reviewed.configure();
  // it may stay only if no admin can copy its material
  const isLockedOut = steps.some(({ text }) => text.startsWith('No admin can log in.'));
  if (missing) expect(isLockedOut, output.slice(-3_000)).toBe(true);
  else await cluster.delete(old);
  return missing !== '';
}

/** These steps have no commands, so their reader acts on the backup and the keys that they name. */
async function recoverMaterial(cluster: UsedCluster, findings: readonly ReviewFinding[]) {
  const dead = findings.filter(({ subject }) => subject.includes(': the material of '));
  if (dead.length === 0) return;
  const [backup] = /backup-\w+/.exec(dead[0].remedy);
  const arns = dead.map(({ text }) => /arn:[\w:/-]+/.exec(text)[0]);
  await cluster.recoverMaterial(backup, arns);
}

/** Neither a review nor its rule may pass while a KMS key of the connected store is dead. */
async function expectNoFalsePass(cluster: UsedCluster, { passed, rules }: Review): Promise<void> {
  const { result } = rules.find(({ id }) => id === 'key-store-unfit');
  if (!passed && result !== 'passed') return;
  if (await cluster.backsConnectedStore()) await cluster.expectSameKmsKeys();
}

/** The findings of rules that had been checked in full, and had not found them. */
function listNew(before: Review, after: Review): string[] {
  const hadHsms = before.summary.zones !== 'none';
  const wasChecked = (id: string): boolean => {
    const { result, reason } = before.rules.find((rule) => rule.id === id);
    return result === 'not applicable' ? hadHsms : reason === undefined;
  };
  return after.findings
    .filter(({ rule }) => wasChecked(rule))
    .map(({ subject }) => subject)
    .filter((subject) => !before.findings.some((finding) => finding.subject === subject));
}

/** @returns the texts and commands of all steps that were followed */
async function repair(cluster: UsedCluster, advice: readonly string[]): Promise<string> {
  const { reviewed } = cluster;
  const accepted = USUAL_ADVICE.filter((subject) => !advice.includes(subject));
  const review = async (): Promise<Review> => {
    const findings = accepted.map((subject) => ({ subject }));
    const baseline = join(reviewed.folder, 'baseline.json');
    writeFileSync(baseline, JSON.stringify({ version: 1, cluster: reviewed.id, findings }));
    reviewed.options = ['--baseline', baseline];
    const result = await reviewed.review();
    await expectNoFalsePass(cluster, result);
    return result;
  };
  const followed: RemedyStep[] = [];
  let before = await review();
  for (let count = 1; ; count += 1) {
    const open = before.findings.filter((finding) => !finding.accepted);
    if (open.length === 0) return JSON.stringify(followed);
    expect(count, open.map(({ subject }) => subject).join()).toBeLessThanOrEqual(REVIEWS_MAX);
    const steps = open.flatMap((finding) => finding.steps);
    const hasStoreStayed = await follow(cluster, steps);
    await recoverMaterial(cluster, open);
    followed.push(...steps);
    const says = (words: string): boolean => steps.some(({ text }) => text.includes(words));
    if (says('reports stale-restore, accept')) accepted.push('stale-restore');
    const excused = [
      ...(says('reports stale-restore, accept') ? ['stale-restore'] : []),
      // an earlier backup brings back the findings of its time
      ...(says('repeat the later changes') ? cluster.earlierFindings : []),
      // the new cluster's own review asks for a copy of its backup
      ...(says('Create a new cluster') ? ['no-remote-backup'] : []),
      // only a cluster with a key store is exempt from this rule
      ...(hasStoreStayed ? ['mtls-off'] : []),
    ];
    const after = await review();
    expect(listNew(before, after).filter((subject) => !excused.includes(subject))).toEqual([]);
    before = after;
  }
}

test.each(COMBINATIONS.map((combination, at) => [at, JSON.stringify(combination), combination]))(
  'the remedies are safe in combination %i: %s',
  MANY_STEPS,
  async (_at, _name, combination: Combination) => {
    const cluster = await UsedCluster.start(combination);
    const { reviewed } = cluster;
    const made = await makeMistakes(cluster, combination.mistakes);
    await chooseValues(cluster);
    reviewed.listsKeys = true;
    const followed = await repair(cluster, combination.advice);

    await cluster.expectSameKeys();
    await cluster.runAsAdmin('user create --username last --role crypto-user');
    const { BackupRetentionPolicy, TagList } = await reviewed.account.cluster(reviewed.id);
    expect(Number(BackupRetentionPolicy.Value)).toBeGreaterThanOrEqual(RETENTION_DAYS);
    expect(TagList).toEqual(TAGS);
    const touchesStore = followed.includes('-custom-key-store ');
    expect(touchesStore && made.includes('restored as a rehearsal')).toBe(false);
  },
);
