import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Browser, Locator } from 'playwright-core';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { launchChromium } from '../../scripts/chromium.mjs';
import { ConsolePage, getConsoleUrl } from '../support/daemon/console-page.js';
import { ConsoleScene, PASSWORDS } from '../support/daemon/console-scene.js';

/**
 * Views that no test below checks for accessibility, each with a text that it shows when loaded.
 */
const ROUTES = [
  ['access', 'Choose a key'],
  ['key-stores', 'No custom key stores'],
  ['keys?view=users', 'Log in as a crypto-user'],
] as const;

let scene: ConsoleScene;
let browser: Browser;
let url: string;
let tab: ConsolePage;

beforeAll(async () => {
  browser = await launchChromium();
  scene = await ConsoleScene.start();
  url = await getConsoleUrl(scene.installation);
  tab = await ConsolePage.open(browser, url);
});

afterEach(() => expect(tab.problems.splice(0)).toEqual([]));

afterAll(async () => {
  await browser?.close();
  await scene?.installation[Symbol.asyncDispose]();
});

const card = (hsm: string): Locator => tab.page.getByRole('article', { name: hsm });
const heading = (): Locator => tab.page.locator('.page-head');
const link = (name: string): Locator => tab.page.getByRole('link', { name, exact: true });
const listHsms = async (): Promise<string[]> =>
  (await scene.json('keyspan status --json')).cluster.hsms.map(({ id }) => id);

/** Runs the command that the page shows for a button, instead of pressing it. */
const runCommandOf = async (button: string): Promise<string> =>
  await scene.run(await tab.commandOf(button));

test.each(ROUTES)('%s is accessible', async (route, text) => {
  await tab.go(route);
  await tab.sees(text);
  await tab.expectAccessible();
});

describe('the cluster', () => {
  test('shows a failover after one click, and no request fails', async () => {
    const [first = ''] = await listHsms();
    await tab.go('cluster');
    await tab.press('Start the load and kill an HSM');
    const attempts = tab.panel('Failovers').locator('li').first().locator('li');
    await tab.sees('no answer', attempts.nth(0).filter({ hasText: first }));
    await tab.sees('served', attempts.nth(1).filter({ hasNotText: first }));
    expect(await attempts.locator('.bar').count()).toBe(2);
    await tab.sees('KILLED', card(first));
    await tab.sees('GenerateRandom', tab.panel('Requests'));
    await tab.expectAccessible();
    expect(await runCommandOf('Generate load')).toMatch(/[1-9]\d* requests succeeded and 0 failed/);
    const kill = { action: 'HsmKill', target: first, principal: 'operator', peer: '127.0.0.1' };
    expect(await scene.records('console.action')).toContainEqual(expect.objectContaining(kill));
    await tab.press(`Start ${first}`);
    await tab.sees('ACTIVE', card(first));
  });

  test('works by keyboard alone', async () => {
    const { keyboard } = tab.page;
    const [, hsm = ''] = await listHsms();
    await tab.page.reload();
    await tab.tabTo(tab.button('Skip to the content'));
    await heading().waitFor();
    await keyboard.press('Enter');
    await tab.tabTo(tab.page.getByRole('switch'));
    await keyboard.press('Space');
    await tab.page.getByRole('switch', { checked: true }).waitFor();
    await tab.tabTo(tab.button(`Pause ${hsm}`));
    await keyboard.press('c');
    await expect
      .poll(() => tab.page.evaluate('navigator.clipboard.readText()'))
      .toBe(`keyspan hsm pause ${hsm}`);
    await keyboard.press('Enter');
    await tab.sees('PAUSED', card(hsm));
    await tab.sees('no answer', tab.page.locator('.attempt').filter({ hasText: hsm }));
    // the same button now resumes it
    await tab
      .button(`Resume ${hsm}`)
      .and(tab.page.locator(':focus[aria-disabled=false]'))
      .waitFor();
    await keyboard.press('Enter');
    await tab.sees('ACTIVE', card(hsm));
    await tab.tabTo(tab.button(`Wipe ${hsm}`));
    await keyboard.press('Enter');
    await tab.sees(`keyspan hsm wipe ${hsm}`, tab.page.getByRole('dialog'));
    await tab.expectAccessible();
    await keyboard.press('Escape');
    await tab.button(`Wipe ${hsm}`).and(tab.page.locator(':focus')).waitFor();
    await scene.run('keyspan load stop');

    await tab.tabTo(link('Keys'));
    await keyboard.press('Enter');
    await tab.page.locator('h1:focus').waitFor();
    await tab.tabTo(tab.button('New key'));
    await keyboard.press('Enter');
    await tab.tabTo(tab.field('Alias'));
    await keyboard.type('typed\n');
    await tab.tabTo(tab.button('Encrypt'));
    await keyboard.press('Enter');
    await tab.sees('Done');
    await tab.tabTo(tab.button('Decrypt'));
    await keyboard.press('Enter');
    await tab.sees('Decrypted: Hello, Keyspan');
    expect(await listHsms()).toContain(hsm);
  });

  test('shows commands that pause, kill, wipe and add HSMs', async () => {
    const [hsm = '', other = ''] = await listHsms();
    await tab.go('cluster');
    for (const [verb, state] of Object.entries({
      Pause: 'PAUSED',
      Resume: 'ACTIVE',
      Kill: 'KILLED',
      Start: 'ACTIVE',
    })) {
      await runCommandOf(`${verb} ${hsm}`);
      await tab.sees(state, card(hsm));
    }
    await runCommandOf(`Wipe ${hsm}`);
    await card(hsm).waitFor({ state: 'detached' });
    await tab.button(`Wipe ${other}`).click();
    await tab.page.getByRole('dialog').getByRole('button', { name: 'Wipe' }).click();
    await tab.sees('Done');
    expect(await listHsms()).toHaveLength(3);
    expect(await listHsms()).not.toContain(other);
  });
});

describe('keys', () => {
  const rows = (): Locator => tab.page.locator('tbody tr');

  test('are listed a page at a time, and found by id, alias or ARN', async () => {
    await tab.go('keys');
    await tab.sees('Rows 1 to 50');
    expect(await rows().count()).toBe(50);
    await tab.button('Next').click();
    await link('alias/abroad').waitFor();
    await tab.expectAccessible();
    const { id } = await scene.json('keyspan key show release --json');
    const { arn } = await scene.json('keyspan key show orders --json');
    for (const [search, alias] of [
      [id, 'release'],
      ['alias/filler-49', 'filler-49'],
      [arn, 'orders'],
    ]) {
      await tab.field('Search').fill(search);
      await expect.poll(() => rows().getByRole('link').allInnerTexts()).toEqual([`alias/${alias}`]);
    }
  });

  test('show their materials, and which HSMs hold each', async () => {
    const [, , down = ''] = await listHsms();
    await tab.go('keys?key=alias/orders');
    await tab.sees('role/billing', tab.panel('Grants'));
    await scene.run(`keyspan hsm kill ${down}`);
    await tab.press('Rotate now');
    const materials = tab.panel('Key materials').locator('tbody tr');
    await expect
      .poll(() => materials.allTextContents())
      .toEqual([
        expect.stringMatching(/Current.*HeldHeldUnknown, KILLED$/),
        expect.stringMatching(/Not current.*HeldHeldUnknown, KILLED$/),
      ]);
    await tab.expectAccessible();
    await scene.run(`keyspan hsm start ${down}`);
    await expect.poll(() => materials.getByText('Held').count()).toBe(6);
  });

  test('sign and verify, and a changed message is refused', async () => {
    await tab.go('keys?key=alias/release');
    await tab.press('Sign');
    await tab.press('Verify');
    await tab.sees('Valid');
    expect(JSON.parse(await runCommandOf('Verify')).SignatureValid).toBe(true);
    await tab.field('Message').fill('another message');
    await tab.button('Verify').click();
    await tab.sees('KMSInvalidSignatureException', tab.page.getByRole('alert'));
    expect(await tab.page.getByText('Valid', { exact: true }).count()).toBe(0);
  });

  test('of another account and region show commands that run', async () => {
    await tab.go('keys?search=abroad');
    await link('alias/abroad').click();
    await tab.field('Encryption context').fill('to=bob');
    await tab
      .field('CiphertextBlob, in base64')
      .fill(JSON.parse(await runCommandOf('Encrypt')).CiphertextBlob);
    await tab.press('Decrypt');
    await tab.sees('Decrypted: Hello, Keyspan');
    expect(await runCommandOf('Generate load')).toContain('30 Encrypt requests');
    await scene.run('keyspan load stop');
    await runCommandOf('Rotate now');
    await runCommandOf('Schedule deletion');
    await tab.press('Cancel deletion');
    await runCommandOf('Enable');
    await tab.press('Disable');
    await tab.sees('Disabled', heading());
    expect(await tab.panel('Key materials').locator('tbody tr').count()).toBe(2);
  });

  test('are destroyed when the clock is advanced to their date', async () => {
    await scene.run('keyspan key delete filler-0 --days 7');
    await tab.go('clock');
    await tab.button('Advance to this: Key is destroyed, alias/filler-0').click();
    await tab.page.getByRole('dialog').getByRole('button', { name: 'Advance' }).click();
    await link('alias/filler-0').waitFor({ state: 'detached' });
    await tab.sees('7d ahead');
    await expect(scene.run('keyspan key show filler-0')).rejects.toThrow('NotFoundException');
    await runCommandOf('Advance the clock');
    await tab.sees('37d ahead');
    await tab.sees('Daily backup');
    await tab.expectAccessible();
    await runCommandOf('Reset');
    await tab.sees('None');
  });
});

test('a denial is found in the audit log, understood and fixed', async () => {
  const request =
    '{"KeyId": "alias/orders", "Plaintext": "aGk=", "EncryptionContext": {"table": "orders"}}';
  const encrypt = (): Promise<string> =>
    scene.run(`keyspan call Encrypt '${request}' --as role/billing`);
  await tab.go('audit');
  await tab.field('Only errors and denials').check();
  await tab.field('Filter').fill('BILLING encrypt');
  await tab.sees('No record matches');
  await expect(encrypt()).rejects.toThrow('AccessDeniedException');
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
  await editor.fill(saved.replace('"invoices"', '["invoices", "orders"]'));
  await tab.sees('Allowed with your edit', decision);
  await tab.button('Discard').click();
  await tab.button('Allow it in the key policy instead').click();
  await tab.sees('Allowed with your edit', decision);
  await expect(encrypt()).rejects.toThrow('AccessDeniedException');
  const save = await tab.commandOf('Save the policy');
  await tab.press('Save the policy');
  await tab.sees(/^Allowed$/, decision);
  expect(await encrypt()).toContain('CiphertextBlob');
  await scene.run(save);
  writeFileSync(join(scene.folder, 'old.json'), saved);
  expect(await scene.run(`${explain} --key-policy old.json || true`)).toContain('DENIED');
  expect(await scene.run(`${explain}`)).toContain('ALLOWED');
});

test('the audit log samples heavy traffic, and says so', async () => {
  await tab.go('audit?load=shown');
  await tab.sees('Live');
  await scene.run('keyspan load start --rate 1000');
  await tab.sees(/^Sampling/);
  await tab.sees(/\d records skipped here/);
  await scene.run('keyspan load stop');
  expect(await tab.page.getByRole('button', { expanded: false }).count()).toBeLessThanOrEqual(100);
});

describe('hostile text stays text', () => {
  const HOSTILE = `<img src=x onerror=alert(1)>'"$(touch pwned)\`touch pwned\`\\\u202e\u001b[2J`;
  const TAG = '<img src=x onerror=alert(1)>';

  async function expectShownAsText(within: Locator): Promise<void> {
    await tab.sees(TAG, within);
    expect(await tab.page.locator('main img').count()).toBe(0);
  }

  test('in a key, its tags and policy, the audit log, and commands', async () => {
    await tab.go('keys');
    await tab.button('New key').click();
    await tab.field('Alias').fill('hostile');
    await tab.field('Description').fill(HOSTILE);
    expect(await tab.commandOf('Create the key')).not.toMatch(/[\p{Cc}\u202e]/u);
    await runCommandOf('Create the key');
    const { id, description, policy } = await scene.json('keyspan key show hostile --json');
    expect(description).toBe(HOSTILE);
    const call = async (action: string, params: object): Promise<void> => {
      const called = await scene.installation.keyspan(
        'call',
        action,
        JSON.stringify({ KeyId: id, ...params }),
      );
      expect(called.code, called.stderr).toBe(0);
    };
    await call('TagResource', { Tags: [{ TagKey: 'javascript:alert', TagValue: '//x' }] });
    await call('PutKeyPolicy', { Policy: policy.replace('Enable IAM User Permissions', TAG) });
    await tab.field('Search').fill('onerror');
    await expectShownAsText(tab.panel('KMS keys'));
    await link('alias/hostile').click();
    await expectShownAsText(tab.panel('Overview'));
    await expectShownAsText(tab.panel('Key policy'));
    await tab.sees('javascript:alert = //x');
    await tab.field('Encryption context').fill(`name=${HOSTILE}`);
    await tab
      .field('CiphertextBlob, in base64')
      .fill(JSON.parse(await runCommandOf('Encrypt')).CiphertextBlob);
    await tab.press('Decrypt');
    await link('Test and edit it').click();
    await expectShownAsText(tab.panel('Decision'));
    await tab.go('audit?text=onerror+Decrypt');
    await tab.page.getByRole('button', { name: /\d Decrypt$/ }).click();
    await expectShownAsText(tab.panel('Records'));
    await tab.go(`keys?key=${encodeURIComponent(TAG)}`);
    await expectShownAsText(tab.page.getByRole('alert'));
    await scene.run('test ! -e pwned');
  });

  test("in the label of an HSM user's key, which is shown after a login", async () => {
    const { username, password } = scene.cryptoUser;
    await tab.go('keys?view=users');
    await tab.field('User').fill(username);
    await tab.field('Password').fill('wrong-password');
    await tab.button('Log in').click();
    await tab.page.getByRole('alert').waitFor();
    await tab.field('Password').fill(password);
    const list = await tab.commandOf('Log in');
    expect(list).not.toContain(password);
    const pair =
      `ec --curve secp256r1 --private-label '${TAG}' --private-attributes sign=true ` +
      '--public-label public --public-attributes verify=true';
    await scene.run(list.replace('list --verbose', `generate-asymmetric-pair ${pair}`));
    expect(await scene.run(list)).toContain(TAG);
    await tab.press('Log in');
    await expectShownAsText(tab.panel(`Keys of ${username}`));
    await link(TAG).click();
    await expectShownAsText(heading());
    await tab.sees(username, tab.panel('Owners and attributes'));
    await expect.poll(() => tab.panel('Copies on HSMs').getByText('Held').count()).toBe(3);
    await tab.expectAccessible();
    expect(await runCommandOf('Sign')).toContain('"signature"');
    await tab.press('Sign');
    const signature = await tab.field('Signature, in base64').inputValue();
    await link(`All keys of ${username}`).click();
    await link('public').click();
    await tab.field('Signature, in base64').fill(signature);
    await tab.press('Verify');
    await tab.sees(/^Valid$/);
    await runCommandOf('Verify');
    expect(readFileSync(join(scene.installation.home, 'audit/audit.jsonl'), 'utf8')).not.toContain(
      password,
    );
  });
});

describe('initialization and key stores', () => {
  const step = (title: string): Locator =>
    tab.page.getByRole('listitem').filter({ has: tab.page.getByRole('heading', { name: title }) });
  const shownCluster = (): string => /cluster=([\w-]+)/.exec(tab.page.url())?.[1] ?? '';

  async function fillPasswords(kmsuser: string): Promise<void> {
    await tab.field('Password of the admin').fill(PASSWORDS.ADMIN_PASSWORD);
    await tab.page.getByLabel('assword of kmsuser').fill(kmsuser);
  }

  test('the buttons take a cluster to ACTIVE, connect a key store, and repair it', async () => {
    await tab.go('initialization');
    await tab.button('Create the cluster').click();
    await tab.button('Create the HSM').click();
    await tab.press('Verify the certificates');
    expect(await step('Verify the HSM').getByText('Passed').count()).toBe(4);
    await tab.sees(/CN=HSM:hsm-\w+:PARTN:1/, step('Verify the HSM'));
    await tab.expectAccessible();
    await runCommandOf('Sign the CSR');
    const cluster = shownCluster();
    await scene.run(`openssl verify -CAfile customerCA.crt ${cluster}_CustomerHsmCertificate.crt`);
    // the trust anchor in place of the cluster's certificate
    await tab.page.getByText('Paste the two certificates').click();
    const anchor = readFileSync(join(scene.folder, 'customerCA.crt'), 'utf8');
    await tab.field('Cluster certificate').fill(anchor);
    await tab.field('Trust anchor (customerCA.crt)').fill(anchor);
    await tab.button('Use these certificates').click();
    await tab.sees('Failed', step('Sign the CSR'));
    await tab.button('Use other certificates').click();
    await tab.press('Sign the CSR');
    await tab.sees('Passed', step('Sign the CSR'));
    await tab.button('Initialize the cluster').click();
    await tab.page.getByLabel('Password for the admin').fill(PASSWORDS.ADMIN_PASSWORD);
    await tab.press('Activate the cluster');
    await link('add an HSM in a second zone').click();
    await tab.press('Add HSM');

    await tab.go('key-stores');
    await tab.field('Name').fill('<b>store</b>');
    await fillPasswords('first-password');
    await tab.press('Create the key store');
    const admin = `CLOUDHSM_ROLE=admin CLOUDHSM_PIN=admin:$ADMIN_PASSWORD cloudhsm-cli`;
    await scene.run(
      `${admin} user delete --username kmsuser --role crypto-user --cluster-id ${cluster}`,
    );
    await tab.press('Connect <b>store</b>');
    await tab.sees('USER_NOT_FOUND');
    await tab.expectAccessible();
    await fillPasswords('second-password');
    await tab.press('Repair and reconnect');
    await tab.sees(/^CONNECTED$/, tab.panel('<b>store</b>'));
  });

  test('the commands do the same, and the page follows them', async () => {
    await tab.go('initialization');
    const { ClusterId: cluster } = JSON.parse(await runCommandOf('Create the cluster')).Cluster;
    await link(cluster).click();
    await runCommandOf('Create the HSM');
    expect((await runCommandOf('Verify the certificates')).match(/: OK$/gm)).toHaveLength(2);
    for (const title of ['Sign the CSR', 'Initialize the cluster']) {
      await step(title).getByText('Command', { exact: true }).click();
      await scene.run((await step(title).locator('.command code').textContent()) ?? '');
    }
    await runCommandOf('Activate the cluster');
    await tab.sees('CN=operator', step('Sign the CSR'));
    await link('add an HSM in a second zone').click();
    await runCommandOf('Add one to us-east-1b');

    await tab.go('key-stores');
    await tab.sees('Password of the admin');
    await expect.poll(() => tab.button('Create the key store').isEnabled()).toBe(true);
    const create = await tab.commandOf('Create the key store');
    await scene.run(
      create.replace('store-password "$KMSUSER_PASSWORD"', 'store-password mistyped'),
    );
    await tab.press('Connect my-store');
    await tab.sees('INVALID_CREDENTIALS');
    await runCommandOf('Repair and reconnect');
    await tab.sees(/^CONNECTED$/, tab.panel('my-store'));
  });
});

describe('signing in', () => {
  test('removes the secret from the address, and sets no cookie', async () => {
    expect(tab.page.url()).not.toContain('secret');
    expect(await tab.page.context().cookies()).toEqual([]);
  });

  test('is asked for without the secret, and with a wrong one', async () => {
    const stranger = await ConsolePage.open(browser, new URL(url).origin);
    await stranger.sees('Sign in from the command line');
    await stranger.expectAccessible();
    const refused = stranger.page.waitForResponse('**/api/live');
    await stranger.page.goto(url.replace(/=.*/, '=wrong'));
    expect((await refused).status()).toBe(401);
    await stranger.sees('Sign in from the command line');
    await stranger.page.goto(url);
    await stranger.sees('Active HSMs');
    expect(stranger.problems).toEqual([]);
    await stranger.page.close();
  });

  test('survives a restart of the daemon under an open page', async () => {
    await tab.go('keys?search=release');
    await link('alias/release').waitFor();
    await scene.run('keyspan down');
    await tab.sees('The daemon does not answer.');
    expect(await link('alias/release').count()).toBe(1);
    await scene.run('keyspan up --detach --port 0 && keyspan key create --alias release-2');
    await link('alias/release-2').click();
    await tab.press('Encrypt');
    expect(await tab.page.getByText('The daemon does not answer.').count()).toBe(0);
  });
});
