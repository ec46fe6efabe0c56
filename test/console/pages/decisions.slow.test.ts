// @module-tag chrome
// The pages show what the daemon's rules decide, and do not work it out again.
// @module-tag long
import { createPublicKey, publicEncrypt, randomBytes } from 'node:crypto';
import { expect, test } from 'vitest';
import { ConsoleSuite } from '../../support/daemon/console-suite.js';

const suite = new ConsoleSuite();
const ACCOUNT = '123456789012';
const ORDERS = '00000000-6c0e-4a7d-9b35-e81f02c4d6a0';

const command = (action: string, params: object, options = ''): string =>
  `keyspan call ${action} '${JSON.stringify(params)}' ${options}`;
const dialog = () => suite.tab.page.getByRole('dialog');
const readColumn = (position: number): Promise<string[]> =>
  suite.tab.page.locator(`tbody td:nth-child(${position}):not(.spanning)`).allInnerTexts();

async function createKeyThatDenies(
  Action: string,
  Condition?: object,
): Promise<{ KeyId: string; Arn: string }> {
  const Statement = [
    { Effect: 'Allow', Principal: { AWS: ACCOUNT }, Action: 'kms:*', Resource: '*' },
    { Effect: 'Deny', Principal: '*', Action, Resource: '*', Condition },
  ];
  const Policy = JSON.stringify({ Version: '2012-10-17', Statement });
  return (await suite.scene.json(command('CreateKey', { Policy }))).KeyMetadata;
}

async function explain(action: string): Promise<void> {
  const { tab } = suite;
  await tab.go(`audit?denied=only&action=${action}`);
  await tab.page.getByRole('button', { name: new RegExp(`\\d ${action}$`) }).click();
  await suite.link('Explain and fix it').click();
}

test('a denial leads to the permission and the key that it lacks', async () => {
  const { tab, scene } = suite;
  const { Arn } = await createKeyThatDenies('kms:ReEncryptTo');
  const encrypt = command('Encrypt', { KeyId: ORDERS, Plaintext: 'aGk=' });
  const { CiphertextBlob } = await scene.json(encrypt);
  const alias = { AliasName: 'alias/new', TargetKeyId: ORDERS };
  await suite.run(`! ${command('ReEncrypt', { CiphertextBlob, DestinationKeyId: Arn })}
    ! ${command('CreateAlias', alias, '--as role/billing')}`);

  await explain('ReEncrypt');
  await expect.poll(() => tab.field('Action').inputValue()).toBe('kms:ReEncryptTo');
  expect(await tab.field('Key').inputValue()).toBe(Arn);
  await tab.sees(/^Denied$/, tab.panel('Decision'));
  await explain('CreateAlias');
  await tab.sees(/^Denied$/, tab.panel('Decision'));
  await tab.sees(/"Resource": "\S+:alias\/new"/, tab.panel('Decision'));
});

test('a denial for a parameter leads to that parameter', async () => {
  const isShort = { NumericLessThan: { 'kms:ScheduleKeyDeletionPendingWindowInDays': 8 } };
  const { KeyId } = await createKeyThatDenies('kms:ScheduleKeyDeletion', isShort);
  await suite.run(`! keyspan key delete ${KeyId} --days 7`);
  await explain('ScheduleKeyDeletion');
  await suite.tab.sees(/^Denied$/, suite.tab.panel('Decision'));
});

test('a denial has no link if the Access page would misread its context', async () => {
  const { tab } = suite;
  const { KeyId } = await createKeyThatDenies('kms:GenerateDataKey');
  const params = { KeyId, KeySpec: 'AES_256', EncryptionContext: { 'a=b': 'c' } };
  await suite.run(`! ${command('GenerateDataKey', params)}`);
  await tab.go('audit?denied=only&action=GenerateDataKey');
  await tab.page.getByRole('button', { name: /\d GenerateDataKey$/ }).click();
  await tab.sees('"a=b"');
  expect(await suite.link('Explain and fix it').count()).toBe(0);
});

test("the audit log finds an alias's key as the command does, and keeps its filter", async () => {
  const { tab, scene } = suite;
  const { region } = await scene.json('keyspan status --json');
  const alias = `arn:aws:kms:${region}:${ACCOUNT}:alias/orders`;
  await scene.run(command('DescribeKey', { KeyId: ORDERS }));
  const printed = await scene.run(`keyspan audit tail -n 100 --key ${alias}`);
  expect(printed).toContain('DescribeKey');
  await tab.go('audit');
  await tab.field('Key').fill(alias);
  await expect.poll(() => readColumn(3)).toHaveLength(printed.trim().split('\n').length);
  await suite.link('Faults').click();
  await suite.link('Audit log').click();
  await expect.poll(() => tab.field('Key').inputValue()).toBe(alias);
});

test("the report leads to one caller's denials", async () => {
  const { tab, scene } = suite;
  const { KeyId } = await createKeyThatDenies('kms:Encrypt');
  const encrypt = command('Encrypt', { KeyId, Plaintext: 'aGk=' });
  await scene.run(`! ${encrypt}\n! ${encrypt} --as role/billing`);
  await tab.go('report');
  const rows = tab.panel('Denied by a policy').getByRole('listitem').filter({ hasText: KeyId });
  await expect.poll(() => rows.count()).toBe(2);
  await rows.last().getByRole('link').click();
  await tab.sees('Encrypt', tab.panel('Records'));
  expect(await readColumn(2)).toEqual([expect.stringContaining('role/billing')]);
});

test('the clock lists a primary key that follows its replica', async () => {
  const { tab, scene } = suite;
  const { KeyMetadata } = await scene.json(command('CreateKey', { MultiRegion: true }));
  const { KeyId, Arn } = KeyMetadata;
  const schedule = (PendingWindowInDays: number, options?: string): string =>
    command('ScheduleKeyDeletion', { KeyId, PendingWindowInDays }, options);
  await suite.run(`${command('ReplicateKey', { KeyId, ReplicaRegion: 'eu-west-1' })}
    ${schedule(7, '--region eu-west-1')}
    ${schedule(30)}`);
  const expected = ['eu-west-1', Arn.split(':')[3]].map((region) => `${KeyId} in ${region}`).sort();
  await tab.go('clock');
  await tab.field('Amount').fill('40');
  await tab.button('Advance the clock').click();
  await tab.sees(KeyId, dialog());
  expect((await dialog().getByRole('listitem').allInnerTexts()).sort()).toEqual(expected);
  expect(await tab.page.getByRole('cell', { name: 'Key is destroyed', exact: true }).count()).toBe(
    2,
  );

  // the daemon moves the clock, but its answer is lost
  await tab.page.route('**/ClockAdvance', async (route) => {
    await route.fetch();
    await route.abort();
  });
  await dialog().getByRole('button', { name: 'Advance' }).click();
  await tab.sees('the clock may have moved');
  await tab.page.unroute('**/ClockAdvance');
  expect(tab.problems.splice(0).join()).toMatch(/^$|ERR_FAILED/);
  expect(await scene.run('keyspan key list')).not.toContain(KeyId);
});

test("the clock lists a key's deletion after its material's expiry, and its region", async () => {
  const { tab, scene } = suite;
  const call = (action: string, params: object) =>
    scene.json(command(action, params, '--region eu-west-1'));
  const { KeyId, Arn } = (await call('CreateKey', { Origin: 'EXTERNAL' })).KeyMetadata;
  const wrapping = { WrappingAlgorithm: 'RSAES_OAEP_SHA_1', WrappingKeySpec: 'RSA_2048' };
  const { PublicKey, ImportToken } = await call('GetParametersForImport', { KeyId, ...wrapping });
  const key = createPublicKey({
    key: Buffer.from(PublicKey, 'base64'),
    format: 'der',
    type: 'spki',
  });
  const EncryptedKeyMaterial = publicEncrypt(key, randomBytes(32)).toString('base64');
  const { simulated } = await scene.json('keyspan clock show --json');
  const ValidTo = Date.parse(simulated) / 1_000 + 86_400;
  await call('ImportKeyMaterial', { KeyId, ImportToken, EncryptedKeyMaterial, ValidTo });
  await call('ScheduleKeyDeletion', { KeyId, PendingWindowInDays: 7 });
  await tab.go('clock');
  const rows = tab.page.locator('tbody tr', { hasText: KeyId });
  // the page may have been open, and show an earlier list at first
  await rows.nth(1).waitFor();
  expect(await rows.allTextContents()).toEqual([
    expect.stringContaining(`Imported material expires${KeyId}eu-west-1`),
    expect.stringContaining(`Key is destroyed${KeyId}eu-west-1`),
  ]);
  await scene.run(`keyspan key delete ${Arn} --cancel`);
  await call('DeleteImportedKeyMaterial', { KeyId });
});

test('the clock stays if a deletion is scheduled just before its request', async () => {
  const { tab, scene } = suite;
  const { id } = await scene.json('keyspan key create --json');
  const schedule = () => scene.run(`keyspan key delete ${id} --days 7`);
  await tab.page.route('**/ClockAdvance', (route) => schedule().then(() => route.continue()), {
    times: 1,
  });
  await tab.go('keys');
  await tab.go('clock');
  await tab.field('Amount').fill('8');
  await tab.button('Advance the clock').click();
  await tab.sees('The clock was not moved');
  await scene.run(`keyspan key delete ${id} --cancel`);
});

test("a multi-Region key's deletion says what it waits for, and what it starts", async () => {
  const { tab, scene } = suite;
  const { KeyMetadata } = await scene.json(command('CreateKey', { MultiRegion: true }));
  const { KeyId, Arn } = KeyMetadata;
  const replication = command('ReplicateKey', { KeyId, ReplicaRegion: 'eu-west-1' });
  const replica = (await scene.json(replication)).ReplicaKeyMetadata.Arn;
  for (const [arn, consequence] of [
    [Arn, 'replicas in eu-west-1'],
    [replica, Arn],
  ]) {
    await tab.go(`keys?key=${arn}`);
    await tab.sees(arn, tab.panel('Overview'));
    expect((await tab.panel('Overview').innerText()).includes('Replica')).toBe(arn === replica);
    expect(await tab.button('Rotate now').getAttribute('title')).toBe(
      arn === replica ? 'A replica is rotated with its primary key.' : null,
    );
    await tab.button('Schedule deletion').click();
    await tab.sees(consequence, dialog());
    await dialog().getByRole('button', { name: 'Cancel' }).click();
    expect(await scene.run(`keyspan key delete ${arn}`)).toContain(consequence);
  }
  for (const arn of [Arn, replica]) await scene.run(`keyspan key delete ${arn} --cancel`);
});

test('the audit log finds the key of an alias that is gone, as the command does', async () => {
  const { tab, scene } = suite;
  const { id } = await scene.json('keyspan key create --alias former --json');
  await scene.run(`keyspan key disable ${id}; keyspan key alias remove former`);
  const printed = await scene.run('keyspan audit tail -n 100 --key former');
  await tab.go('audit?key=former');
  await tab.sees('DisableKey', tab.panel('Records'));
  expect(await readColumn(3)).toHaveLength(printed.trim().split('\n').length);
});

test('a cluster without HSMs in service cannot be deleted, and its backup ages', async () => {
  const { tab, scene } = suite;
  const { id } = await scene.json('keyspan cluster create --initialize --hsms 1 --json');
  const { clusters } = await scene.json('keyspan status --json');
  const hsm = clusters.find((other) => other.id === id).hsms[0].id;
  await suite.run(`keyspan backup create --cluster ${id}; keyspan hsm kill ${hsm}`);
  await tab.go(`cluster?id=${id}`);
  await tab.button(`Start ${hsm}`).waitFor();
  expect(await tab.button('Delete cluster').getAttribute('aria-description')).toContain(
    `First run: keyspan hsm start ${hsm}`,
  );

  await tab.go('clock');
  await tab.field('Amount').fill('200');
  await tab.button('Advance the clock').click();
  await tab.sees('past their retention', dialog());
  await tab.sees(new RegExp(`of ${id}, \\d{4}-`), dialog());
  await tab.expectAccessible();
  await dialog().getByRole('button', { name: 'Cancel' }).click();
  const said = await scene.run('keyspan clock advance 200d 2>&1');
  expect(said).toMatch(new RegExp(`past their retention.*\\n  backup-\\w+ \\(${id}, \\d{4}-`));
});

test('an active HSM cannot be removed until enough others are in service', async () => {
  const { tab, scene } = suite;
  const [, other, leaving] = await suite.listHsms();
  await suite.run(`keyspan hsm kill ${other}`);
  await expect(scene.run(`keyspan hsm remove ${leaving}`)).rejects.toThrow('too few copies');
  await tab.go('cluster');
  const remove = tab.button(`Remove ${leaving}`);
  await tab.button(`Start ${other}`).waitFor();
  const [, advice] = (await remove.getAttribute('aria-description'))?.split('First run: ') ?? [];
  expect(advice).toBe(`keyspan hsm start ${other}`);
  await suite.run(`${advice}`);
  await remove.click();
  await tab.sees('if 2 of the others are in service', dialog());
  await dialog().getByRole('button', { name: 'Remove' }).click();
  await expect.poll(suite.listHsms).toHaveLength(2);
});
