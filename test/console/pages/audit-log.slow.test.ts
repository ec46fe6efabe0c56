// @module-tag long
// @module-tag chrome
import type { Route } from 'playwright-core';
import { beforeAll, expect, test } from 'vitest';
import { findHome } from '../../../src/home/find-home.js';
import { callOperator } from '../../../src/installation/operator-client.js';
import { query } from '../../support/aws/query-client.js';
import { ConsoleSuite } from '../../support/daemon/console-suite.js';
import { listBrokenWords } from '../../support/daemon/broken-words.js';

const suite = new ConsoleSuite();
const Plaintext = 'aGk=';
const keys: Record<string, string> = {};

const kms = (action: string, params: object) =>
  callOperator(findHome(suite.scene.installation.home), 'KmsCall', { action, params });
const deny = (KeyId: string) =>
  suite.run(`! keyspan call Encrypt '${JSON.stringify({ KeyId, Plaintext })}' --as role/billing`);
const readColumn = (position: number): Promise<string[]> =>
  suite.tab.page.locator(`tbody td:nth-child(${position}):not(.spanning)`).allInnerTexts();
const [readActions, readResources] = [() => readColumn(3), () => readColumn(4)];

beforeAll(async () => {
  const { scene } = suite;
  for (const name of ['pay', 'pay-eu']) {
    const { KeyMetadata } = await scene.json('keyspan call CreateKey "{}"');
    keys[name] = KeyMetadata.Arn;
    await kms('CreateAlias', { AliasName: `alias/${name}`, TargetKeyId: KeyMetadata.Arn });
    await kms('Encrypt', { KeyId: `alias/${name}`, Plaintext });
  }
  await kms('Encrypt', { KeyId: keys['pay'], Plaintext, EncryptionContext: { a: 'AccessDenied' } });
  await deny('alias/pay-eu');
  const { endpoints } = await scene.json('keyspan status --json');
  const home = findHome(scene.installation.home);
  const credentials = await callOperator(home, 'RoleKey', { principal: 'role/billing' });
  await Promise.allSettled([query(endpoints.aws, 'ec2', 'DescribeVpcs', {}, credentials)]);
});

test('a request keeps the name by which it asked for its key', async () => {
  const { tab } = suite;
  await kms('CreateAlias', { AliasName: 'alias/later', TargetKeyId: keys['pay'] });
  await tab.go(`audit?action=Encrypt&key=${keys['pay']}`);
  await expect.poll(readResources).toEqual([keys['pay']?.split(':').at(-1), 'alias/pay']);
});

test('the filters match exactly', async () => {
  const { tab } = suite;
  await tab.go('audit');
  await tab.field('Action').fill('kms:encrypt');
  await expect.poll(readActions).toEqual(['Encrypt', 'Encrypt', 'Encrypt', 'Encrypt']);
  await tab.field('Key').fill('alias/pay');
  await expect.poll(readActions).toHaveLength(2);
  await tab.field('Key').fill(keys['pay-eu']?.split('/').at(-1) ?? '');
  await expect.poll(readResources).toEqual(['alias/pay-eu', 'alias/pay-eu']);
  await tab.field('Caller').fill('role/billing');
  await expect.poll(() => readColumn(5)).toEqual(['AccessDenied']);
  await tab.field('Caller').fill('role/bill');
  await tab.sees('No record matches');
  await tab.field('Caller').fill('arn:aws:iam::123456789012:role/a-path/billing');
  await expect.poll(() => readColumn(5)).toEqual(['AccessDenied']);
  await tab.go('audit');
  await tab.field('Only denials').check();
  await expect
    .poll(() => readColumn(5))
    .toEqual([expect.stringMatching(/UnauthorizedOperation$/), 'AccessDenied']);
});

test('no word breaks on a phone', async () => {
  const { tab } = suite;
  const CustomKeyStoreId = 'cks-1234567890abcdef0';
  await expect(kms('DescribeCustomKeyStores', { CustomKeyStoreId })).rejects.toMatchObject({
    code: 'CustomKeyStoreNotFoundException',
  });
  await tab.go('audit');
  await tab.sees('CustomKeyStoreNotFoundException');
  expect(await listBrokenWords(tab.panel('Records'), 360)).toEqual([]);
  await tab.expectAccessible();
});

test('the list says that it has skipped records, even if none of the others matches', async () => {
  const { tab } = suite;
  await tab.go('audit?key=alias/pay&action=Encrypt');
  await expect.poll(readActions).toHaveLength(2);
  // the page's next request is held back, as it is in a hidden tab
  const held = await new Promise<Route>(
    (resolve) => void tab.page.route('**/AuditSearch', resolve, { times: 1 }),
  );
  await kms('Encrypt', { KeyId: 'alias/pay', Plaintext });
  const EncryptionContext = { padding: 'x'.repeat(7_000) };
  for (let count = 0; count < 350; count += 1)
    await kms('Encrypt', { KeyId: 'alias/pay-eu', Plaintext, EncryptionContext });
  await suite.scene.run('keyspan audit tail -n 1');
  await held.continue();
  await tab.sees(/has skipped \d+ records/);
  await tab.sees('Records are missing');
  await tab.expectAccessible();
  await tab.button('Search again').click();
  await expect.poll(readActions).toHaveLength(3);
  await tab.sees(/^Live$/, suite.heading());
});

test('the report has a row and a remedy for each key and reason', async () => {
  const { tab } = suite;
  const Statement = [
    { Effect: 'Allow', Principal: { AWS: '123456789012' }, Action: 'kms:*', Resource: '*' },
    { Effect: 'Deny', Principal: '*', Action: 'kms:Encrypt', Resource: '*' },
  ];
  await kms('PutKeyPolicy', {
    KeyId: keys['pay'],
    Policy: JSON.stringify({ Version: '2012-10-17', Statement }),
  });
  await deny('alias/pay');
  await deny('alias/pay');
  await tab.go('report');
  const rows = tab
    .panel('Denied by a policy')
    .getByRole('listitem')
    .filter({ hasText: 'kms:Encrypt' });
  await tab.sees('2 times', rows.nth(1));
  await tab.sees('narrow or remove', rows.nth(1));
  await tab.sees(/"kms:ResourceAliases": "alias\/pay-eu"/, rows.nth(0));
  await tab.expectAccessible();
  await tab.page.setViewportSize({ width: 360, height: 800 });
  await tab.sees(keys['pay']?.split(':').at(-1) ?? '', rows.nth(1).locator('code'));
  await tab.page.setViewportSize({ width: 1280, height: 800 });
  await rows.nth(1).getByRole('link', { name: 'Show the requests' }).click();
  await expect.poll(readResources).toEqual(['alias/pay', 'alias/pay']);
});
