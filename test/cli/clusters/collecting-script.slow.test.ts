// In CI, test/verdicts/review/key-trials.test.ts covers the results of the trials.
// @module-tag long
// @module-tag aws-cli
// The collecting script tries a key store's keys, with plain sh and the real AWS CLI.
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import type { Review } from '../../../src/protocol/cloudhsm/review.js';
import { PASSWORD } from '../../support/review/remedy-script.js';
import { ReviewedCluster } from '../../support/review/reviewed-cluster.js';
import { UsedCluster } from '../../support/review/used-cluster.js';
import { MANY_STEPS, step } from '../../support/step.js';

/**
 * Gives each key a page of its own, and answers the command REFUSED with the error CODE. It also
 * adds a key outside the store, which an installation without a default cluster cannot have.
 */
const SHIM = `#!/bin/sh
echo "$*" >> ../calls
if [ "$2" = "$REFUSED" ]; then echo "An error occurred ($CODE) when calling" >&2; exit 254; fi
case $* in
  'ec2 describe-regions'*) exit ;;
  'kms list-keys'*) echo outside; set -- "$@" --page-size 1 ;;
  'kms describe-key --key-id outside'*) echo None Enabled; exit ;;
esac
PATH=$REAL_PATH exec aws "$@"
`;

/** The store has four enabled keys, of which two lack their material, and a disabled one. */
async function createKeys(): Promise<{ cluster: ReviewedCluster; dead: string[] }> {
  const used = await UsedCluster.start({
    subnets: 2,
    hsms: 2,
    hasStore: true,
    hasCopy: false,
    hasLaterKmsKey: false,
    hasManyKeys: false,
  });
  const cluster = used.reviewed;
  const create = async (): Promise<string> =>
    (await cluster.kms('CreateKey', { ...cluster.store, Origin: 'AWS_CLOUDHSM' })).KeyMetadata
      .KeyId;
  const dead = [await create(), await create()];
  await cluster.kms('DisableKey', { KeyId: await create() });
  await used.restore(cluster.variables.EARLIER_BACKUP);
  await used.moveStore();
  return { cluster, dead };
}

test('a review says which keys fail, and how many were not tried', MANY_STEPS, async () => {
  const { cluster, dead } = await createKeys();
  const at = (name: string) => join(cluster.folder, name);
  for (const name of ['shims', 'collected']) mkdirSync(at(name));
  writeFileSync(at('shims/aws'), SHIM, { mode: 0o755 });
  const script = await cluster.keyspan('cluster', 'review', cluster.id, '--commands');
  writeFileSync(at('collect.sh'), script);

  async function judge() {
    const review: Review = JSON.parse(
      await cluster.keyspan('cluster', 'review', at('collected'), '--json'),
    );
    const rule = review.rules.find(({ id }) => id === 'key-store-unfit');
    const findings = review.findings.filter((finding) => finding.rule === rule.id);
    return { ...rule, findings };
  }

  // all runs share a folder, so each must replace the trial of the one before
  async function collect(variables = '') {
    await cluster.shell(`cd collected; rm -f ../calls
      export CLOUDHSM_ROLE=admin CLOUDHSM_PIN=admin:${PASSWORD}
      ${variables} REAL_PATH=$PATH PATH=../shims:$PATH sh ../collect.sh`);
    const uses = readFileSync(at('calls'), 'utf8').match(/generate-data-key/g)?.length ?? 0;
    return { ...(await judge()), uses };
  }

  function saveComparedTrial(Keys: object[]): void {
    const KeyStoreTrials = [{ ...cluster.store, CloudHsmClusterId: cluster.id, Keys }];
    writeFileSync(at('collected/key-trials.json'), JSON.stringify({ KeyStoreTrials }));
  }

  await step('two dead keys are two faults', async () => {
    const { findings, caveat, uses } = await collect();
    expect(uses).toBe(4);
    expect(findings.map(({ subject }) => subject).sort()).toEqual(
      dead.map((id) => `key-store-unfit: the trial of ${id}`).sort(),
    );
    expect(caveat).toBe('1 KMS key was not tried: 1 disabled.');
    const [{ Keys }] = JSON.parse(
      readFileSync(at('collected/collected-trials.json'), 'utf8'),
    ).CollectedTrials;
    expect(Keys.filter(({ CreationDate }) => CreationDate)).toHaveLength(5);
    expect(readdirSync(at('collected')).filter((name) => name.startsWith('.'))).toEqual([]);
    const [command] = findings[0].steps[0].commands;
    await expect(cluster.shell(command)).rejects.toThrow('KMSInvalidStateException');
  });

  await step('an older trial, in which every key worked, does not hide them', async () => {
    const { Keys: listed } = await cluster.kms('ListKeys', {});
    saveComparedTrial(listed.map(({ KeyArn }) => ({ KeyArn, Result: 'working' })));
    expect((await judge()).findings).toHaveLength(2);
  });

  await step("the other script's trial stays, and its failures count", async () => {
    const arns = dead.map((id) => `arn:aws:kms:r-1:1:key/${id}`);
    saveComparedTrial(arns.map((KeyArn) => ({ KeyArn, Result: 'missing' })));
    expect((await collect('TRY_KEYS=no')).findings).toHaveLength(2);
    rmSync(at('collected/key-trials.json'));
  });

  await step('TRY_KEYS=no counts the keys, and uses none', async () => {
    const { caveat, findings, uses } = await collect('TRY_KEYS=no');
    expect({ findings, uses }).toEqual({ findings: [], uses: 0 });
    expect(caveat).toMatch(/^5 KMS keys were not tried: .*4 because of TRY_KEYS=no/);
    await expect(collect('TRY_KEYS=0')).rejects.toThrow('TRY_KEYS must be yes or no.');
  });

  await step('a denied call is only a note', async () => {
    for (const [call, note] of [
      ['describe-key', '6 KMS keys of the account could not be described'],
      ['list-keys', 'their number is unknown'],
    ]) {
      const { result, caveat } = await collect(`REFUSED=${call} CODE=AccessDeniedException`);
      expect({ result, caveat }).toEqual({
        result: 'passed',
        caveat: expect.stringContaining(note),
      });
    }
  });

  await step('a key that may not be used, or is throttled, is counted', async () => {
    const refuse = (code: string) =>
      collect(`REFUSED=generate-data-key-without-plaintext CODE=${code}`);
    expect(await refuse('AccessDeniedException')).toMatchObject({
      result: 'passed',
      caveat: expect.stringContaining('4 with access denied'),
    });
    expect(await refuse('ThrottlingException')).toMatchObject({ result: 'not checked' });
  });

  await step('a run that stops early leaves an empty trial', async () => {
    await expect(collect('REFUSED=describe-clusters CODE=Expired')).rejects.toThrow('Expired');
    expect(readFileSync(at('collected/collected-trials.json'), 'utf8')).toBe('');
  });
});
