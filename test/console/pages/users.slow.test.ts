// @module-tag chrome
// @module-tag long
import { expect, test } from 'vitest';
import { ConsoleSuite } from '../../support/daemon/console-suite.js';

const suite = new ConsoleSuite();
const { run } = suite;
const ADD = 'Add it to the other HSMs';
const REFUSED = { stdout: expect.stringContaining('with another password') };
let adminPassword = '';
let absent = '';

const asAdmin = (words: string): Promise<string> =>
  run(`CLOUDHSM_ROLE=admin CLOUDHSM_PIN='admin:${adminPassword}' cloudhsm-cli user ${words}`);
const withCarol = (verb: string, password: string): Promise<string> =>
  asAdmin(`${verb} --username carol --role crypto-user --password ${password}`);
const findCarol = async () =>
  (await suite.scene.json('keyspan user list --json')).find((user) => user.username === 'carol');

async function startAbsent(): Promise<void> {
  await run(`keyspan hsm start ${absent}`);
  const readState = async (): Promise<string> =>
    (await suite.scene.json('keyspan status --json')).cluster.hsms[1].state;
  await expect.poll(readState, { timeout: 60_000 }).toBe('ACTIVE');
}

async function submit(title: string, fields: Record<string, string>): Promise<void> {
  const panel = suite.tab.panel(title);
  for (const [label, text] of Object.entries({
    ...fields,
    'Password of the admin': adminPassword,
  })) {
    await panel.getByLabel(label, { exact: true }).fill(text);
  }
  await panel.locator('button[type=submit]').click();
}

test('a repair with another password is refused', async () => {
  const { tab, scene } = suite;
  adminPassword = (await scene.json('keyspan credentials --json')).admin.password;
  [, absent = ''] = await suite.listHsms();
  await run(`keyspan hsm kill ${absent}`);
  await withCarol('create', 'first-password');
  await startAbsent();
  await expect(withCarol('create', 'other-password')).rejects.toMatchObject(REFUSED);
  await tab.go('users?user=carol');
  await submit(ADD, { Password: 'other-password' });
  await tab.sees('with another password', tab.panel(ADD).locator('.field'));
  expect(await findCarol()).toMatchObject({ 'cluster-coverage': 'inconsistent' });
  await submit(ADD, { Password: 'first-password' });
  await tab.sees('They agree');
});

test('a missed password is named, and creating the user again does not hide it', async () => {
  await run(`keyspan hsm kill ${absent}`);
  await submit('Password', { 'New password': 'second-password' });
  await suite.tab.sees(`${absent} is out of service, and has missed a change to carol`);
  await suite.tab.expectAccessible();
  await startAbsent();
  await expect(withCarol('create', 'second-password')).rejects.toMatchObject(REFUSED);
  expect(await findCarol()).toMatchObject({ 'missed-by': [absent] });
  await withCarol('change-password', 'second-password');
});

test('a missed deletion is named', async () => {
  await run(`keyspan hsm kill ${absent}`);
  await submit('Deletion', { 'Name of the user': 'carol' });
  await suite.tab.panel('Users').waitFor();
  await suite.tab.sees(`${absent} is out of service, and has missed the deletion of carol`);
  await startAbsent();
});

test("a form forgets the admin's password only when it has replaced that", async () => {
  const { tab } = suite;
  const field = tab.panel('Password').getByLabel('Password of the admin', { exact: true });
  await asAdmin('create --username erin --role admin --password erin-password');
  for (const [user, kept] of [
    ['erin', adminPassword],
    ['admin', ''],
  ]) {
    await tab.go(`users?user=${user}`);
    await tab.sees(`--username ${user}`, tab.panel('Password'));
    await submit('Password', { 'New password': 'another-password' });
    await expect.poll(() => tab.field('New password').inputValue(), { timeout: 30_000 }).toBe('');
    expect.soft(await field.inputValue()).toBe(kept);
  }
  adminPassword = 'another-password';
  await asAdmin('delete --username erin --role admin');
});

test('a locked only admin is offered a backup, and no form', async () => {
  const { tab, scene } = suite;
  const backup = await scene.json('keyspan backup create --json');
  const rightPassword = adminPassword;
  adminPassword = 'a-wrong-guess';
  for (let guess = 0; guess < 5; guess += 1) {
    await expect(withCarol('create', 'first-password')).rejects.toThrow('Command failed');
  }
  await tab.go('users?user=admin');
  await tab.sees('locked every admin');
  await suite.link('a backup').waitFor();
  expect(await tab.page.locator('main form').count()).toBe(0);
  expect(await tab.page.getByText('A new password').count()).toBe(0);
  await tab.expectAccessible();
  const { id } = await scene.json(`keyspan cluster create --from-backup ${backup.id} --json`);
  adminPassword = rightPassword;
  await asAdmin(`create --username dave --role admin --password dave-password --cluster-id ${id}`);
});
