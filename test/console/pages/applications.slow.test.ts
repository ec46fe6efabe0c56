// @module-tag long
// @module-tag chrome
// The job of a SoftHSM2 user: create a token, connect a program, and find out why a call fails.
import { symlinkSync } from 'node:fs';
import { join } from 'node:path';
import type { Browser, Locator, Route } from 'playwright-core';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { launchChromium } from '../../../scripts/testing/chromium.mjs';
import { LIMITS } from '../../../src/core/limits.js';
import { packageFile } from '../../../src/core/package-file.js';
import { CKA, CKM } from '../../../src/core/pkcs11.js';
import { P11_CALLS } from '../../../src/protocol/p11/calls.js';
import { ConsolePage } from '../../support/daemon/console-page.js';
import { eventually } from '../../support/daemon/daemon-fixture.js';
import { quickKeyspan } from '../../support/daemon/quick-command.js';
import type { OpenedSession } from '../../support/pkcs11/p11-fixture.js';
import { createAes, SoftHsmFixture } from '../../support/pkcs11/softhsm-fixture.js';
import { OfflineShell } from '../../support/programs/offline-shell.js';
import { readCheck, startCheck } from '../../support/daemon/records.js';

const [SECRET_KEY, SEEDED_PIN, PIN] = ['the-secret-key', 'the-seeded-pin', 'the-user-pin'];
const KEY_BYTES = 'sixteen-key-byte';

let fixture: SoftHsmFixture;
let browser: Browser;
let tab: ConsolePage;
/** the bodies of the API's responses */
const received: Promise<string>[] = [];

beforeAll(async () => {
  const env = { KEYSPAN_ACCESS_KEY_ID: 'AKIDCONSOLE', KEYSPAN_SECRET_ACCESS_KEY: SECRET_KEY };
  [fixture, browser] = await Promise.all([
    SoftHsmFixture.start({ hsms: 1, port: 0, env }),
    launchChromium(),
  ]);
  await fixture.operate('TokenSeed', { tokens: [{ label: "bob's token", pin: SEEDED_PIN }] });
  tab = await ConsolePage.open(browser, (await fixture.operate('ConsoleOpen')).url);
  tab.page.on('requestfinished', (request) => {
    const body = request.response().then((response) => response?.text() ?? '');
    // the last ones fail when the page closes, and no test awaits them
    body.catch(() => undefined);
    received.push(body);
  });
});

afterEach(() => expect(tab.problems.splice(0)).toEqual([]));

afterAll(async () => {
  await browser?.close();
  await fixture?.[Symbol.asyncDispose]();
});

const link = (name: string | RegExp): Locator =>
  tab.page.locator('main').getByRole('link', { name, exact: true });
const readReceived = async (): Promise<string> => (await Promise.all(received.splice(0))).join('');

/** Presses the last button that copies this, and reads the clipboard. */
async function copy(what: string, within: Locator): Promise<string> {
  await tab.page.evaluate('navigator.clipboard.writeText("")');
  await within.locator('button.copy').filter({ hasText: what }).last().click();
  const read = () => tab.page.evaluate<string>('navigator.clipboard.readText()');
  await expect.poll(read).not.toBe('');
  return await read();
}

/** A shell with Debian's programs and none of Keyspan's variables. */
async function openShell(): Promise<OfflineShell> {
  const shell = await OfflineShell.open({ prefix: '/usr', home: fixture.daemon.home.root });
  // with the last two, a program can import the package keyspan
  for (const name of ['node_modules', 'package.json', 'dist'])
    symlinkSync(packageFile(name), join(shell.folder, name));
  return shell;
}
const PROGRAM = packageFile('dist/cli/keyspan.cjs');
const KEYSPAN = `keyspan() { '${process.execPath}' '${PROGRAM}' "$@"; }`;

test('the lines on the Connect page work, and secrets are sent only on request', async () => {
  const { endpoints, account } = await fixture.daemon.status();
  const created = await fixture.operate('KmsCall', { action: 'CreateKey', params: {} });
  const [keyId = account] = /[\da-f-]{36}/.exec(JSON.stringify(created)) ?? [];
  const { cryptoUser, admin } = await fixture.operate('Credentials');
  const { token } = await fixture.operate('TokenDefault');
  await createAes(await fixture.open(token?.slot ?? 0, SEEDED_PIN), 1, { [CKA.LABEL]: 'hidden' });
  await tab.go('connect');
  await tab.sees('AKIDCONSOLE');
  const fromKeyspan = await copy('the command', tab.panel('1. Set up your shell'));
  const secrets = [SECRET_KEY, SEEDED_PIN, cryptoUser?.password ?? ''];
  const before = await readReceived();
  expect(before).toContain('AKIDCONSOLE');
  for (const secret of secrets) expect(before).not.toContain(secret);

  await tab.press('Show the secrets');
  for (const secret of secrets) await tab.sees(secret, tab.page.locator('.details'));
  expect(await readReceived()).not.toContain(admin?.password);
  const byHand = await copy('the command', tab.panel('1. Set up your shell'));
  const shell = await openShell();
  const panel = tab.panel('2. Run your client');
  for (const [client, file, endpoint, output] of [
    ['AWS CLI', undefined, endpoints.aws, keyId],
    ['pkcs11-tool', undefined, endpoints.pkcs11, 'hidden'],
    ['JavaScript', 'list-keys.mjs', endpoints.aws, keyId],
    ['WebSocket', 'websocket.mjs', 'KEYSPAN_ENDPOINTS', keyId],
    ['boto3', 'list_keys.py', endpoints.aws, keyId],
  ] as const) {
    await link(client).click();
    await tab.sees(client, panel.locator('[aria-current]'));
    const [command, text] = [await copy('the command', panel), file && (await copy(file, panel))];
    expect(text ?? command).toContain(endpoint);
    if (file && text) shell.write(file, text);
    const setup = /pkcs11|WebSocket/.test(client) ? fromKeyspan : byHand;
    const script = `${KEYSPAN}\nunset KEYSPAN_HOME\n${setup}\n${command}`;
    expect(await shell.run(script, { NO_PROXY: '127.0.0.1' }), client).toContain(output);
  }
  await tab.expectAccessible();
  await tab.button('Hide the secrets').click();
  await tab.button('Show the secrets').waitFor();
  for (const secret of secrets) expect(await tab.page.content()).not.toContain(secret);
  await tab.go('audit?text=console.action');
  await tab.sees('ConnectionSecrets');
});

test('a SoftHSM2 user creates a token, sees why a call fails, and finds the objects', async () => {
  await tab.go('tokens');
  await tab.button('New token').click();
  await tab.field('Label').fill('payroll');
  await tab.field('User PIN').fill('123');
  await tab.button('Create the token').click();
  await tab.sees('A PIN has 4 to 255 bytes', tab.panel('New token'));
  await tab.sees("bob's token: 1 session, logged in as user", tab.panel('Connected applications'));
  await tab.expectAccessible();
  await tab.field('User PIN').fill(PIN);
  await tab.button('Create the token').click();
  await tab.sees('No objects');
  const list = await copy('the command', tab.panel('Use it'));
  const tool = list.replace('--list-objects', '--pin "$PIN"');
  const shell = await openShell();
  const run = (script: string) => shell.run(`${KEYSPAN}\n${script}`, { PIN });

  // a refusal from before the page was opened is what it shows first
  await run(`! ${tool} --keygen --key-type AES:20`);
  await tab.go('trace');
  await tab.sees('CKA_VALUE_LEN is 20; AES takes 16, 24 or 32');
  await link(/^Calls/).click();
  await tab.sees('Waiting for calls');
  shell.write('key', KEY_BYTES);
  await run(`${tool} --write-object key --type secrkey --key-type AES:16 --label salaries --private
    ${tool} --keypairgen --key-type rsa:1024 --label weak
    ! ${tool} --pin wrong-${PIN} --list-objects`);
  await tab.sees('CKR_PIN_INCORRECT');
  await tab.field('Filter Calls').fill('C_CreateObject');
  await tab.page.getByRole('button', { name: /C_CreateObject$/ }).click();
  await tab.sees(/"CKA_VALUE": \{\s+"bytes": 16/);
  await tab.expectAccessible();
  await link(/^CloudHSM check/).click();
  await tab.sees('RSA takes 2048 to 4096 bits', tab.panel('Findings'));
  const labels = tab.panel('Findings').getByRole('listitem').first().locator('dt');
  expect(await labels.allInnerTexts()).toEqual(['Seen', 'Why', 'Fix']);
  await tab.sees('the token label "payroll"', tab.panel('Token set-up'));
  await tab.expectAccessible();

  await tab.go('tokens');
  await link('payroll').click();
  await tab.sees('Public key', tab.panel('Objects'));
  expect(await tab.panel('Objects').textContent()).not.toContain('salaries');
  await tab.field('User PIN').fill(PIN);
  expect(await run(await tab.commandOf('Show private objects'))).toContain('salaries');
  await tab.press('Show private objects');
  await tab.sees('salaries', tab.panel('Objects'));
  await tab.expectAccessible();
  const sent = await readReceived();
  expect(sent).toContain('C_Login');
  for (const encoding of ['utf8', 'hex', 'base64url'] as const) {
    for (const secret of [PIN, KEY_BYTES]) {
      expect(sent).not.toContain(Buffer.from(secret).toString(encoding));
    }
  }

  await tab.button('Delete the token').click();
  await tab.page.getByRole('dialog').getByRole('button', { name: 'Delete the token' }).click();
  await link("bob's token").waitFor();
  expect((await fixture.operate('TokenList')).tokens).toMatchObject([{ label: "bob's token" }]);
});

test('a label may begin with a dash, and labels that differ in spaces look different', async () => {
  await tab.go('tokens');
  await tab.button('New token').click();
  await tab.field('Label').fill('-a\u00a0b');
  await (await openShell()).run(`${KEYSPAN}\n${await tab.commandOf('Create the token')}`, { PIN });
  await tab.comeBack();
  await tab.field('Filter Tokens').fill(String.raw`a\u00a0b`);
  await tab.sees('1 of 2 tokens');
  await link(String.raw`-a\u00a0b`).waitFor();
});

test('the trace skips what it cannot show, and ends when its page is left', async () => {
  const user: OpenedSession = await fixture.openNew();
  const key = await createAes(user, 1);
  const use = [user.session, P11_CALLS.C_EncryptInit.id, CKM.AES_ECB, key] as const;
  const askForDirectUse = () => user.client.call('C_DirectUse', [...use]).catch(() => undefined);
  await tab.go('trace?view=calls');
  await tab.sees('Waiting for calls');
  expect(await askForDirectUse()).toBeUndefined();

  // the page's next request is held back, so that one update has all of these calls
  const held = await new Promise<Route>(
    (resolve) => void tab.page.route('**/TraceWatch', resolve, { times: 1 }),
  );
  const length = LIMITS.console_trace_calls_max + 7;
  await Promise.all(Array.from({ length }, () => user.client.call('C_GetSlotList', [1, 0])));
  await held.continue();
  await link(`Calls (${LIMITS.console_trace_calls_max})`).waitFor();
  await tab.page.getByRole('button', { name: 'Time (UTC)' }).click();
  await tab.sees('7 earlier calls skipped');

  await tab.go('tokens');
  await eventually(askForDirectUse, 'applications may call the HSM directly again');
});

test('the count of errors leads to the refusals, whose names are shown in full', async () => {
  const errors = link('Show the errors');
  await tab.go('cluster');
  await tab.sees('Errors');
  const params = { CustomKeyStoreId: 'cks-1234567890abcdef0' };
  const call = fixture.operate('KmsCall', { action: 'DescribeCustomKeyStores', params });
  await expect(call).rejects.toMatchObject({ code: 'CustomKeyStoreNotFoundException' });
  await expect.poll(() => errors.getAttribute('href')).toContain('audit');
  await errors.click();
  const cell = tab.page.locator('td.audit-result', { hasText: 'CustomKeyStoreNotFoundException' });
  expect(await cell.evaluate((td) => td.scrollWidth - td.clientWidth)).toBe(0);
  await tab.sees('Failed PKCS #11 calls are in');

  await tab.go('cluster');
  const { token } = await fixture.operate('TokenDefault');
  await expect(fixture.open(token?.slot ?? 0, 'wrong')).rejects.toThrow('PIN_INCORRECT');
  await expect.poll(() => errors.getAttribute('href')).toContain('trace?view=refusals');
});

test("a token's objects appear once an HSM is back", async () => {
  const [{ id } = { id: '' }] = await fixture.daemon.hsms();
  await fixture.operate('HsmStop', { id });
  await tab.go('tokens');
  await tab.sees('No HSM available', tab.panel('Tokens'));
  const { stdout } = await quickKeyspan(['token', 'list'], { home: fixture.daemon.home.root });
  expect(stdout.toString()).toMatch(/^bob's token .* none available$/m);
  await link("bob's token").click();
  await tab.sees('No HSM available', tab.panel('Token'));
  await tab.sees('no HSM can serve the token');
  await fixture.operate('HsmStart', { id });
  await tab.panel('Objects').waitFor();
  await tab.sees(id, tab.panel('Token'));
});

test('clearing the findings does not clear those of `keyspan check`', async () => {
  await startCheck(fixture.daemon.home);
  await tab.go('trace?view=check');
  await tab.sees('calls checked');
  await fixture.openNew();
  await tab.sees('the token label "test"');
  await tab.button('Clear').click();
  await tab.sees('Nothing has been checked yet');
  expect((await readCheck(fixture.daemon.home)).findings).not.toEqual([]);
});
