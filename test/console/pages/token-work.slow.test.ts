// @module-tag long
// @module-tag chrome
// The pages Tokens, Connect and Trace, as someone uses them who has only copied their commands.
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import type { Browser, Locator } from 'playwright-core';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { launchChromium } from '../../../scripts/testing/chromium.mjs';
import { CKA } from '../../../src/core/pkcs11.js';
import { ConsolePage } from '../../support/daemon/console-page.js';
import { createAes, SoftHsmFixture } from '../../support/pkcs11/softhsm-fixture.js';

const [PIN, NEW_PIN] = ['the-first-pin', 'the-second-pin'];

let fixture: SoftHsmFixture;
let browser: Browser;
let tab: ConsolePage;
let token: { serial: string; slot: number };

beforeAll(async () => {
  [fixture, browser] = await Promise.all([
    SoftHsmFixture.start({ hsms: 1, port: 0 }),
    launchChromium(),
  ]);
  await fixture.operate('TokenSeed', { tokens: [{ label: 'app', pin: PIN }] });
  [token] = (await fixture.operate('TokenList')).tokens;
  await createAes(await fixture.open(token.slot, PIN), 1, { [CKA.LABEL]: 'salaries' });
  tab = await ConsolePage.open(browser, (await fixture.operate('ConsoleOpen')).url);
});

afterEach(() => expect(tab.problems.splice(0)).toEqual([]));

afterAll(async () => {
  await browser?.close();
  await fixture?.[Symbol.asyncDispose]();
});

const link = (name: string | RegExp): Locator =>
  tab.page.locator('main').getByRole('link', { name, exact: true });
const readCommand = (panel: string): Promise<string> =>
  tab.panel(panel).locator('.command code').innerText();

/** Runs a program with none of Keyspan's variables, and without `keyspan` on the PATH. */
const run = (program: string, words: readonly string[]) =>
  promisify(execFile)(program, words, { env: { PATH: '/usr/bin:/bin' } });

async function openToken(): Promise<void> {
  await tab.go('tokens');
  await link('app').click();
}

test('step 1 of Connect works without keyspan on the PATH', async () => {
  await tab.go('connect');
  const command = await readCommand('1. Set up your shell');
  const { stdout } = await run('bash', ['-c', `${command}; echo "$KEYSPAN_P11_PIN"`]);
  expect(stdout).toContain(PIN);
  await tab.expectAccessible();
});

test('the command under "Use it" asks for the PIN', async () => {
  await openToken();
  const command = await readCommand('Use it');
  // pkcs11-tool asks only on a terminal, which `script` provides
  const running = run('script', ['-qec', command, '/dev/null']);
  running.child.stdout?.on('data', (text: string) => {
    if (text.includes('enter User PIN')) running.child.stdin?.write(`${PIN}\n`);
  });
  expect((await running).stdout).toContain('salaries');
});

test("a token shows a key's attributes, and asks again for a PIN that has changed", async () => {
  await openToken();
  await tab.field('User PIN').fill(PIN);
  await tab.press('Show private objects');
  await tab.button('salaries').click();
  await tab.sees('CKA_ENCRYPT', tab.page.locator('.details > div', { hasText: /^True/ }));
  await tab.sees('CKA_LOCAL', tab.page.locator('.details > div', { hasText: /^False/ }));
  // another client's request must not make the page read the token again, which closes the row
  await fixture.operate('KmsCall', { action: 'GenerateRandom', params: { NumberOfBytes: 1 } });
  await tab.expectAccessible();
  expect(await tab.button('salaries').getAttribute('aria-expanded')).toBe('true');
  const { serial } = token;
  await fixture.operate('TokenChangePin', { serial, role: 'user', pin: PIN, newPin: NEW_PIN });
  await tab.button('Refresh').click();
  await tab.sees("The token's PIN has changed");
  await tab.field('User PIN').fill(NEW_PIN);
  await tab.press('Show private objects');
  await tab.button('salaries').waitFor();
});

test('a token shows the key that has replaced another', async () => {
  const user = await fixture.open(token.slot, NEW_PIN);
  const old = await createAes(user, 2, { [CKA.LABEL]: 'old' });
  await tab.button('old').waitFor();
  // the page must not see the moment at which the token has one object less
  const { promise: released, resolve: release } = Promise.withResolvers<void>();
  await tab.page.route('**/api/Token*', (route) => released.then(() => route.continue()));
  await user.client.destroy(user.session, old);
  await createAes(user, 3, { [CKA.LABEL]: 'new' });
  release();
  await tab.page.unrouteAll({ behavior: 'wait' });
  await tab.button('new').waitFor({ timeout: 15_000 });
  expect(await tab.button('old').count()).toBe(0);
});

test('the refusals have a sensitive value that a program needed, and no listing', async () => {
  const listing = `${await readCommand('Use it')} --pin ${NEW_PIN}`;
  const reading = listing.replace('--list-objects', '--read-object --type secrkey --label hidden');
  const user = await fixture.open(token.slot, NEW_PIN);
  await createAes(user, 4, { [CKA.LABEL]: 'hidden', [CKA.SENSITIVE]: true });
  await tab.go('trace?view=calls');
  await tab.sees(/^Live$/);
  await run('bash', ['-c', listing]);
  await tab.sees('C_Finalize', tab.panel('Calls'));
  await link(/^Refusals/).click();
  const refusals = tab.page.locator('td.call-result', { hasText: 'CKR_ATTRIBUTE_SENSITIVE' });
  await tab.panel('Refusals').waitFor();
  expect(await refusals.count()).toBe(0);
  await expect(run('bash', ['-c', reading])).rejects.toThrow('CKA_VALUE');
  await expect.poll(() => refusals.count(), { timeout: 15_000 }).toBe(1);
});

test('a cleared trace stays cleared', async () => {
  await expect(fixture.open(token.slot, 'wrong')).rejects.toThrow('PIN_INCORRECT');
  await tab.go('trace?view=refusals');
  await tab.sees('CKR_PIN_INCORRECT');
  await tab.button('Clear').click();
  await tab.sees('No call was refused');
  await tab.page.reload();
  await tab.sees(/^Live$/);
  await link('Refusals (0)').waitFor();
});

test('the trace goes on while its user fetches a command from Connect', async () => {
  await tab.go('trace?view=calls');
  await link('Try it with pkcs11-tool').click();
  await tab.panel('2. Run your client').waitFor();
  await fixture.openNew();
  await tab.page.goBack();
  await tab.sees('C_Login', tab.panel('Calls'));
  await tab.expectAccessible();
});

test('the trace and the audit log are offline once the daemon has stopped', async () => {
  await tab.go('audit');
  await tab.sees(/^Live$/, tab.page.locator('.page-head'));
  await tab.go('trace');
  await tab.sees(/^Live$/, tab.page.locator('.page-head'));
  await fixture.daemon.down();
  await tab.sees('Offline', tab.page.locator('.page-head'));
  await tab.go('audit');
  await tab.sees('Offline', tab.page.locator('.page-head'));
});
