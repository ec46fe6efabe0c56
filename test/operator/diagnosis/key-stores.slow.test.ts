// Each test breaks a CloudHSM key store, and repairs it with the commands that Keyspan prints.
// @module-tag long
import { truncateSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, expect, test } from 'vitest';
import { useBrokenKeys } from '../../support/daemon/broken-keys.js';
import { useCommands } from '../../support/daemon/everyday.js';

const commands = useCommands();
const { daemon, run, text, json, failure } = commands;
const { shell, allActive, encrypt, fail, follow, setHsms, watchFiles } = useBrokenKeys(commands);

const show = () => json('key-store show letters');
const createKey = (alias: string) => text(`key create --key-store letters --alias ${alias}`);
const listHsms = async (): Promise<string[]> =>
  (await json(`hsm list --cluster ${(await show()).cluster}`)).map(({ id }: { id: string }) => id);
const listCommands = (output: string): string[] =>
  output.split('\n').filter((line) => /^ {2}.*keyspan /.test(line));
const changePassword = (cluster: string) =>
  shell([`echo known-to-us | keyspan user change-password kmsuser --cluster ${cluster}`]);
const asKmsUser = (password: string) => ({
  CLOUDHSM_ROLE: 'crypto-user',
  CLOUDHSM_PIN: `kmsuser:${password}`,
});

async function deleteMaterial(alias: string): Promise<void> {
  const { cluster } = await show();
  const { arn } = await json(`key show ${alias}`);
  await text('key-store disconnect letters');
  await changePassword(cluster);
  await text(
    `cloudhsm-cli key delete --filter attr.label=${arn} --cluster-id ${cluster}`,
    asKmsUser('known-to-us'),
  );
}

async function expectRepaired(alias = 'first'): Promise<void> {
  await text(encrypt(alias));
  expect(await json('status')).not.toHaveProperty('keyTroubles');
}

/** The text advises the review's way, after the commands that point AWS's tools at Keyspan. */
function expectRecovery(shown: string, cluster: string, backup: string): void {
  expect(shown).toContain(` CLUSTER=${cluster} BACKUP=${backup} STORE=cks-`);
  expect(shown).toMatch(/keyspan env[^]*key-store-runbook\.sh'? recover$/m);
  expect(shown).not.toContain('key-store connect');
}

/** Runs the commands in the JSON, as a script would. */
const moveStore = async () => shell((await show()).withoutMaterial.commands);

beforeAll(async () => {
  await text('key-store create letters');
  await createKey('first');
});

test('no HSM is in service', async () => {
  await setHsms('stop', await listHsms());
  const { code, hint } = await fail(encrypt('first'));
  expect([code, hint]).toEqual([
    'KMSInvalidStateException',
    expect.stringContaining('has no active HSM'),
  ]);
  expect(await show()).not.toHaveProperty('withoutMaterial');
  await follow(hint);
  await expectRepaired();
});

test("kmsuser's password has changed, and looking into that does not lock the user", async () => {
  const { cluster } = await show();
  await changePassword(cluster);
  const reason = `${cluster} refuses KMS's login as kmsuser`;
  for (const line of ['status', 'key show first', 'key-store show letters', 'key-store list']) {
    expect(await text(line), line).toContain(reason);
    await fail(encrypt('first'));
  }
  expect((await run('key-store connect letters')).stderr).toMatch(
    /Warning: .* refuses KMS's login/,
  );
  expect(await daemon.auditLog()).toContain(reason);
  expect(daemon.log().split(reason)).toHaveLength(2);
  await text(`cloudhsm-cli key list --cluster-id ${cluster}`, asKmsUser('known-to-us'));
  await follow((await fail(encrypt('first'))).hint);
  await expectRepaired();
});

test('kmsuser is locked, which shows once the HSMs restart', async () => {
  const { cluster } = await show();
  for (let attempt = 0; attempt < 5; attempt++) {
    await run(`cloudhsm-cli key list --cluster-id ${cluster}`, asKmsUser('wrong-password'));
  }
  await setHsms('stop', await listHsms());
  await setHsms('start', await listHsms());
  const { hint } = await fail(encrypt('first'));
  expect(hint).toContain("refuses KMS's login");
  await follow(hint);
  await expectRepaired();
});

test('the store is disconnected', async () => {
  await text('key-store disconnect letters');
  await follow((await fail(encrypt('first'))).hint);
  await expectRepaired();
});

test('a disconnected store without an active HSM is told to start them first', async () => {
  await text('key-store disconnect letters');
  await setHsms('stop', await listHsms());
  const { commands: steps } = (await json('key show first')).trouble;
  await shell(steps.slice(0, -1));
  await allActive();
  await shell(steps.slice(-1));
  await expectRepaired();
});

test('the only HSM with the material is down, which is no loss', async () => {
  const removeFrom = await watchFiles(() => createKey('scarce'));
  const [holder = '', other = ''] = await listHsms();
  await setHsms('stop', [holder, other]);
  removeFrom(other);
  await setHsms('start', [other]);
  await text(encrypt('first'));
  const { hint } = await fail(encrypt('scarce'));
  expect(hint).toContain(`may have it: ${holder} is STOPPED`);
  const { cluster, troubles, withoutMaterial } = await show();
  expect([troubles, withoutMaterial]).toMatchObject([
    [{ cause: 'holder-down', keyCount: 1 }],
    undefined,
  ]);
  const doubt = `${holder} is down and may have them`;
  expect(await failure(`backup create --cluster ${cluster} --skip-lost`)).toContain(doubt);
  await text('clock advance 2d');
  await expect
    .poll(() => daemon.log(), { timeout: 30_000 })
    .toMatch(new RegExp(`${doubt}.*will be retried`));
  await follow(hint);
  await expectRepaired('scarce');
  await text(`cluster check --repair --cluster ${cluster}`);
  // the retried backup would otherwise be newer than those of the next test
  await daemon.waitUntilIdle();
});

test('deleted material comes back from the newest backup that has it', async () => {
  const { cluster } = await show();
  const backup = await text(`backup create --cluster ${cluster}`);
  await deleteMaterial('first');
  const tooNew = await text(`backup create --cluster ${cluster}`);
  const { code, stderr } = await run('key-store connect letters --reset-password');
  expect([code, stderr]).toEqual([
    0,
    expect.stringMatching(/Warning: .*alias\/first.* the material/),
  ]);
  const recovery = await run(`cluster recover-lost --cluster ${cluster}`);
  expect([recovery.code, recovery.stdout]).toEqual([1, expect.stringContaining('key-store show')]);
  expect(await text('key show first')).toContain('Lost material is in backup-');
  const shown = await follow((await fail(encrypt('first'))).hint);
  expect(shown).not.toContain(tooNew);
  expectRecovery(shown, cluster, backup);
  await moveStore();
  await expectRepaired();
  await text(`cluster delete ${cluster}`);
});

test('a cluster from an older backup lacks a key, which the former cluster still has', async () => {
  const { cluster } = await show();
  const backup = await text(`backup create --cluster ${cluster}`);
  await createKey('newer');
  const older = await text(`cluster create --from-backup ${backup}`);
  await text(`key-store connect letters --cluster ${older} --reset-password`);
  expect((await show()).withoutMaterial).toMatchObject({
    keys: [{ aliases: ['alias/newer'] }],
    source: cluster,
  });
  await createKey('stranded');
  // a backup that has the material is preferred, so leave only the cluster
  const findSource = async (): Promise<string> => (await show()).withoutMaterial.recovery.source;
  for (let source = await findSource(); source !== cluster; source = await findSource()) {
    truncateSync(join(daemon.home.backups, `${source}.backup`), 100);
  }
  const shown = await follow((await fail(encrypt('newer'))).hint);
  expect(shown).toContain(`BACKUP=$(keyspan backup create --cluster ${cluster})`);
  expectRecovery(shown, older, '"${BACKUP:?}"');
  const { advice } = (await show()).withoutMaterial;
  expect(advice).toMatch(/would stop working there: \S+ \(alias\/stranded\)/);
  await text('key delete stranded');
  await moveStore();
  await expectRepaired('newer');
  await text('clock advance 31d');
  await text(`cluster delete ${older}`);
});

test('files vanish from running HSMs, and the damaged cluster is deleted after the recovery', async () => {
  const { cluster } = await show();
  const removeFrom = await watchFiles(() => createKey('vanished'));
  await text(`backup create --cluster ${cluster}`);
  await text(`backup create --cluster ${cluster}`);
  for (const hsm of await listHsms()) removeFrom(hsm);
  expect((await fail(encrypt('vanished'))).hint).toContain('has a usable copy of the material');
  await run(`cluster check --repair --cluster ${cluster}`);
  await allActive();

  const { source: damaged } = (await show()).withoutMaterial;
  truncateSync(join(daemon.home.backups, `${damaged}.backup`), 100);
  const shown = await text('key-store show letters');
  expect(shown).not.toContain(damaged);
  await moveStore();
  await expectRepaired('vanished');
  expect(await text(`cluster discard-lost --cluster ${cluster}`)).toContain('alias/vanished');
  await text(`cluster delete ${cluster}`);
});

test('an orphaned key is listed, with the commands that delete it', async () => {
  await createKey('orphan');
  await text('key delete orphan');
  expect(await show()).not.toHaveProperty('orphaned');
  await text('key-store disconnect letters');
  await text('clock advance 31d');
  await text('key-store connect letters');
  const { keys } = (await show()).orphaned;
  const steps = listCommands(await text('key-store show letters')).map((step) =>
    step.replace('keyspan user', 'echo PASSWORD | $&').replace('REFERENCE', keys[0].reference),
  );
  await shell(steps);
  expect(await show()).not.toHaveProperty('orphaned');
  await expectRepaired();
});

test('the cluster was deleted, and the daemon has restarted since', async () => {
  const { cluster } = await show();
  const { backup } = await json(`cluster delete ${cluster}`);
  await daemon.down();
  await daemon.up(commands.settings);
  const { hint } = await fail(encrypt('first'));
  expect(hint).toContain(`${cluster} was deleted`);
  const { trouble } = await json('key show first');
  expect(trouble.commands).toContain(`keyspan cluster create --from-backup ${backup}`);
  const restored = await text(`cluster create --from-backup ${backup}`);
  await follow(hint.slice(hint.lastIndexOf('then')).replace('CLUSTER', restored));
  await expectRepaired();
});
