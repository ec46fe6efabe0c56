// @module-tag chrome
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, expect, test } from 'vitest';
import type { ConsolePage } from '../../support/daemon/console-page.js';
import type { ConsoleScene } from '../../support/daemon/console-scene.js';
import { ConsoleSuite } from '../../support/daemon/console-suite.js';

const suite = new ConsoleSuite();
const { link, run } = suite;
let scene: ConsoleScene;
let tab: ConsolePage;

beforeAll(() => void ({ scene, tab } = suite));

test('a denial is found in the audit log, understood and fixed', async () => {
  const request =
    '{"KeyId": "alias/orders", "Plaintext": "aGk=", "EncryptionContext": {"table": "orders"}}';
  const encrypt = (): Promise<string> =>
    scene.run(`keyspan call Encrypt '${request}' --as role/billing`);
  await tab.go('audit');
  await tab.field('Only errors and denials').check();
  await tab.field('Text anywhere in a record').fill('BILLING encrypt alias/ord');
  await tab.sees('No record matches');
  await expect(encrypt()).rejects.toThrow('AccessDeniedException');
  await tab.comeBack();
  await tab.sees('alias/orders', tab.panel('Records'));
  await tab.page.getByRole('button', { name: /\d Encrypt$/ }).click();
  await tab.sees('Paused');
  await tab.expectAccessible();
  await link('Explain and fix it').click();

  const decision = tab.panel('Decision');
  await tab.sees(/^Denied$/, decision);
  await tab.sees(/kms:EncryptionContext:table invoices but the request has orders/, decision);
  await tab.expectAccessible();
  const explain = await tab.page.locator('.command code').textContent();
  expect(await scene.run(`${explain} || true`)).toContain('DENIED');

  const editor = tab.panel('Key policy').getByRole('textbox').first();
  const saved = await editor.inputValue();
  await editor.fill(saved.replace('"invoices"', '"invoices" "'));
  await tab.sees('MalformedPolicyDocumentException');
  await tab.agreeTo('Discard');
  await tab.sees('make the request meet the condition', decision);
  await editor.fill(saved.replace('"invoices"', '["invoices", "orders"]'));
  await tab.sees('Allowed with your edit', decision);
  await expect(encrypt()).rejects.toThrow('AccessDeniedException');
  const save = await tab.commandOf('Save the policy');
  await tab.press('Save the policy');
  await tab.sees(/^Allowed$/, decision);
  expect(await encrypt()).toContain('CiphertextBlob');
  await run(save);
  writeFileSync(join(scene.folder, 'old.json'), saved);
  expect(await scene.run(`${explain} --key-policy old.json || true`)).toContain('DENIED');
  expect(await scene.run(`${explain}`)).toContain('ALLOWED');
});

test("a suggested statement keeps the condition of the role's policy", async () => {
  const Condition = { StringEquals: { 'aws:RequestedRegion': 'us-east-1' } };
  const Statement = [{ Effect: 'Allow', Action: 'kms:Decrypt', Resource: '*', Condition }];
  const role = { name: 'regional', policies: { own: { Version: '2012-10-17', Statement } } };
  const seed = { accounts: { '123456789012': { roles: [role] } } };
  writeFileSync(join(scene.folder, 'regional.json'), JSON.stringify(seed));
  await run('keyspan up --detach --seed regional.json');
  await tab.go('access?key=orders&action=kms:Encrypt&principal=role/regional');
  await tab.button('Allow it in the key policy instead').click();
  await tab.sees('Allowed with your edit', tab.panel('Decision'));
  const edited = await tab.panel('Key policy').getByRole('textbox').first().inputValue();
  expect(JSON.parse(edited).Statement.at(-1)).toMatchObject({ Action: 'kms:Encrypt', Condition });
  await tab.agreeTo('Discard');
});

test('Access points out a comparison that lacks a set operator', async () => {
  const Condition = { StringEquals: { 'kms:ResourceAliases': 'alias/orders' } };
  const Statement = [{ Effect: 'Allow', Action: 'kms:Decrypt', Resource: '*', Condition }];
  const role = { name: 'plain', policies: { own: { Version: '2012-10-17', Statement } } };
  const seed = { accounts: { '123456789012': { roles: [role] } } };
  writeFileSync(join(scene.folder, 'plain.json'), JSON.stringify(seed));
  await run('keyspan up --detach --seed plain.json');
  await tab.go('access?key=orders&action=kms:Decrypt&principal=role/plain');
  await tab.sees(/needs ForAnyValue or ForAllValues/, tab.panel('Decision'));
});

test('Access takes an alias without alias/', async () => {
  await tab.go('access?key=orders&action=KMS:Encrypt');
  await tab.sees(/^Allowed$/, tab.panel('Decision'));
  await tab.sees('Saved', tab.panel('Key policy'));
});

test('the audit log marks a request that AWS would refuse', async () => {
  await run('keyspan key create --user arn:aws:iam::123456789012:role/absent');
  await tab.go('audit');
  await tab.field('Text anywhere in a record').fill('awsWouldRefuse absent');
  await tab.sees(/^AWS would refuse$/, tab.panel('Records'));
  await tab.page
    .getByRole('button', { name: /\d CreateKey$/ })
    .first()
    .click();
  await tab.sees(/because a key policy names the missing role\/absent/);
  await tab.expectAccessible();
  await tab.button('Resume').click();
});

test('the audit log samples heavy traffic, and says so', async () => {
  await tab.go('audit?load=shown');
  await tab.sees('Live');
  await run('keyspan load start --rate 1000');
  await tab.sees(/^Sampling/);
  await tab.sees(/\d records skipped here/);
  await run('keyspan load stop');
  expect(await tab.page.getByRole('button', { expanded: false }).count()).toBeLessThanOrEqual(100);
});
