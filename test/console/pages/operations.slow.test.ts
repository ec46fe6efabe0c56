// In CI, keys.slow.test.ts and access.slow.test.ts cover the console's forms.
// @module-tag long
// @module-tag chrome
// @module-tag aws-cli
// The jobs of someone who prototypes a key store, and of an operator. The test follows one cluster
// through its life. `scripts/test --follower` runs it on a follower's console.
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import type { Browser, Locator, Route } from 'playwright-core';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { launchChromium } from '../../../scripts/testing/chromium.mjs';
import { findCluster, KeyspanClient } from '../../../src/client/client.js';
import { packageFile } from '../../../src/core/package-file.js';
import { QuorumClient } from '../../support/cluster/quorum-client.js';
import { CA, OpensslAuthorities } from '../../support/cryptography/openssl-authorities.js';
import { ConsolePage } from '../../support/daemon/console-page.js';
import { TokenSigner } from '../../support/hsm/token-signer.js';
import { ADMIN_PASSWORD, KeyStoreScene } from '../../support/kms/key-store-scene.js';
import { refused } from '../../support/refusal.js';
import { MANY_STEPS, step } from '../../support/step.js';

const ADMIN = { username: 'admin', role: 'admin', password: ADMIN_PASSWORD } as const;
const CAROL = { username: 'carol', role: 'crypto-user', password: 'first-of-carol' } as const;
const PASSWORDS = { ADMIN_PASSWORD, KMSUSER_PASSWORD: 'known-to-kms', PASSWORD: 'next-of-carol' };
const secrets = [...Object.values(PASSWORDS), CAROL.password];

let scene: KeyStoreScene;
let browser: Browser;
let tab: ConsolePage;
let ciphertext: Uint8Array;

beforeAll(async () => {
  [browser, scene] = await Promise.all([
    launchChromium(),
    KeyStoreScene.open({
      cluster: true,
      hsms: 1,
      xksPort: 0,
      settings: { keyStoreTimeoutMs: 10_000 },
    }),
  ]);
  tab = await ConsolePage.open(browser, (await scene.operate('ConsoleOpen')).url);
});

/** A step that must cause no error in the browser. */
const job = (title: string, work: () => unknown): Promise<void> =>
  step(title, async () => {
    await work();
    expect(tab.problems.splice(0)).toEqual([]);
  });

afterAll(async () => {
  await browser?.close();
  await scene?.[Symbol.asyncDispose]();
});

const heading = (): Locator => tab.page.locator('.page-head');
const row = (name: string): Locator => tab.page.getByRole('row', { name: new RegExp(`^${name}`) });
const follow = (name: string): Promise<void> =>
  tab.page.getByRole('link', { name, exact: true }).click();
const listHsms = async (): Promise<string[]> =>
  ((await scene.account.cluster(scene.cluster)).Hsms ?? []).map(({ HsmId = '' }) => HsmId);
const getHsmState = async (id: string): Promise<string | undefined> =>
  (await scene.operate('Status')).clusters.flatMap(({ hsms }) => hsms).find((hsm) => hsm.id === id)
    ?.state;
const whyBlocked = (button: string): Promise<string | null> =>
  tab.button(button).and(tab.page.locator('[aria-disabled=true]')).getAttribute('title');

/** Fills in fields, and checks that no command on the page gives a secret away. */
async function fill(values: Record<string, string>, within = tab.page.locator('main')) {
  for (const [label, value] of Object.entries(values)) {
    await within.getByLabel(label, { exact: true }).fill(value);
  }
  const html = await tab.page.content();
  expect(secrets.filter((secret) => html.includes(secret))).toEqual([]);
}

async function confirm(button: string): Promise<void> {
  await tab.button(button).click();
  await tab.page.getByRole('dialog').getByRole('button').last().click();
}

/** Runs the command that the page shows for a button, instead of pressing it. */
async function runCommandOf(button: string, variables: object = {}): Promise<void> {
  const program = packageFile('dist/cli/keyspan.cjs');
  const script = `keyspan() { "${program}" "$@"; }\n${await tab.commandOf(button)}`;
  const own = { KEYSPAN_HOME: scene.account.daemon.home.root, AWS_EC2_METADATA_DISABLED: 'true' };
  const env = { ...process.env, ...PASSWORDS, ...variables, ...own };
  await promisify(execFile)('bash', ['-euo', 'pipefail', '-c', script], { env });
}

async function createKey(alias: string, more: Record<string, string> = {}): Promise<void> {
  await tab.button('New key').click();
  await fill({ Alias: alias, ...more });
  await tab.button('Create the key').click();
  await tab.sees(`alias/${alias}`, heading());
}

test('the console serves a developer and an operator', MANY_STEPS, async () => {
  await job('creates one on a cluster, connects it and creates a key in it', async () => {
    await scene.asAdmin('UserDelete', { username: 'kmsuser', role: 'crypto-user' });
    await scene.operate('KmsCall', { action: 'CreateKey', params: {} });
    await tab.go('key-stores');
    await tab.button('New key store').click();
    await fill({
      Name: '<b>ours</b>',
      'Password of the admin': 'mistyped',
      'Password of kmsuser': PASSWORDS.KMSUSER_PASSWORD,
    });
    await tab.button('Create the key store').click();
    await tab.panel('New key store').getByRole('alert').waitFor();
    await tab.expectAccessible();
    await fill({ 'Password of the admin': ADMIN_PASSWORD });
    await tab.button('Create the key store').click();
    await tab.page.locator('h1:focus').getByText('<b>ours</b>').waitFor();
    const address = tab.page.url();
    await confirm('Delete <b>ours</b>');
    await tab.sees('No custom key stores');
    await tab.page.goto(address);
    await tab.sees('Key store not found', heading());
    await tab.expectAccessible();
    await follow('All key stores');
    await scene.asAdmin('UserDelete', { username: 'kmsuser', role: 'crypto-user' });

    await tab.button('New key store').click();
    await fill({
      Name: 'x'.repeat(257),
      'Password of the admin': ADMIN_PASSWORD,
      'Password of kmsuser': PASSWORDS.KMSUSER_PASSWORD,
    });
    await tab.button('Create the key store').click();
    await tab.sees('customKeyStoreName', tab.page.getByRole('alert'));
    const { users } = await scene.operate('UserList', { cluster: scene.cluster });
    expect(users.map(({ username }) => username)).not.toContain('kmsuser');
    await fill({ Name: '<b>ours</b>' });
    await runCommandOf('Create the key store');
    await tab.comeBack();
    await follow('<b>ours</b>');
    await tab.press('Connect <b>ours</b>');
    await createKey('letters');
    ciphertext = await scene.encrypt('alias/letters');
    expect(await whyBlocked('Rotate now')).toContain('key store');
    await tab.page.goBack();
    await tab.sees('1 key', tab.panel('Keys'));
    await tab.sees('Enabled', row('alias/letters'));
    expect(await whyBlocked('Delete <b>ours</b>')).toContain('still has keys');
  });

  await job('sees on the first page that it has failed, and repairs it', async () => {
    await tab.press('Disconnect <b>ours</b>');
    await scene.resetPassword('changed-by-someone');
    await tab.button('Connect <b>ours</b>').click();
    await tab.sees(/^Failed$/, tab.page.locator('.command-line'));
    await tab.go('');
    await tab.sees('The key store <b>ours</b> has FAILED with INVALID_CREDENTIALS');
    await tab.sees(/key-store connect cks-\w+ --reset-password/);
    await tab.expectAccessible();
    await follow('Repair <b>ours</b>');
    await tab.sees('Unavailable', row('alias/letters'));
    await fill({
      'Password of the admin': ADMIN_PASSWORD,
      'New password of kmsuser': PASSWORDS.KMSUSER_PASSWORD,
    });
    await tab.expectAccessible();
    await tab.press('Repair and reconnect');
    await tab.sees(/^CONNECTED$/, heading());
    expect(await scene.decrypt(ciphertext)).toBe('dear bob');
  });

  await job('is told why the keys of a connected store fail', async () => {
    const user = { username: 'kmsuser', role: 'crypto-user', password: 'changed-by-someone' };
    await scene.asAdmin('UserChangePassword', user);
    for (const route of ['', 'keys', 'keys?key=alias/letters', 'key-stores']) {
      await tab.go(route);
      await tab.sees("refuses KMS's login as kmsuser");
    }
    await tab.expectAccessible();
    await follow('Open the key store');
    await tab.sees(/key-store connect cks-\w+ --reset-password/);
    await tab.press('Disconnect <b>ours</b>');
    await tab.button('Connect <b>ours</b>').click();
    await fill({
      'Password of the admin': ADMIN_PASSWORD,
      'New password of kmsuser': PASSWORDS.KMSUSER_PASSWORD,
    });
    await tab.press('Repair and reconnect');
    await tab.sees(/^CONNECTED$/, heading());
  });

  await job('does the same with an external key manager', async () => {
    const { cryptoUser } = await scene.operate('Credentials');
    const login = { ...cryptoUser, role: 'crypto-user' };
    const { session } = await scene.operate('UserLogin', login);
    const attributes = { encrypt: true, decrypt: true };
    const spec = { type: 'aes', length: 32 };
    await scene.operate('KeyGenerate', { session, spec, key: { label: 'orders', attributes } });
    const issue = async () => {
      const file = await scene.operate('XksCredentialCreate', { path: '/shop/kms/xks/v1' });
      secrets.push(file.XksProxyAuthenticationCredential.RawSecretAccessKey);
      await upload(JSON.stringify(file));
      const { AccessKeyId, RawSecretAccessKey } = file.XksProxyAuthenticationCredential;
      await expect.poll(() => tab.field('Access key id').inputValue()).toBe(AccessKeyId);
      await fill({});
      return { accessKeyId: AccessKeyId, XKS_SECRET: RawSecretAccessKey };
    };
    const upload = (text: string): Promise<void> =>
      tab
        .field('Fill in the rest from a file')
        .setInputFiles({ name: 'xks.json', mimeType: 'text/plain', buffer: Buffer.from(text) });

    await tab.go('key-stores');
    await tab.button('New key store').click();
    await tab.field('Kind').selectOption('external');
    await fill({ Name: 'theirs' });
    await upload('{"XksProxyUriPath": 1}');
    await tab.sees('The file must be JSON', tab.page.getByRole('alert'));
    await tab.expectAccessible();
    const { accessKeyId, XKS_SECRET } = await issue();
    await runCommandOf('Create the key store', { XKS_SECRET });
    await follow('theirs');
    await scene.operate('XksCredentialDelete', { accessKeyId });
    await tab.button('Connect theirs').click();
    await tab.sees('FAILED', heading());
    expect(await tab.panel('Repair').textContent()).not.toContain('kmsuser');
    // a wrong secret leaves the store disconnected, and the form in place
    const unused = await issue();
    await scene.operate('XksCredentialDelete', { accessKeyId: unused.accessKeyId });
    await fill({ 'Secret access key': 'w'.repeat(43) });
    await tab.button('Repair and reconnect').click();
    await tab.sees('DISCONNECTED', heading());
    await tab.panel('Repair').getByRole('alert').waitFor();
    const replaced = await issue();
    await tab.press('Repair and reconnect');
    await createKey('orders', { 'Id of the external key': 'orders' });

    await tab.go('key-stores');
    await follow('theirs');
    await tab.button('New credential').waitFor();
    await tab.expectAccessible();
    const findStore = async () =>
      (await scene.operate('Status')).keyStores?.find(({ name }) => name === 'theirs');
    const wrong = { AccessKeyId: 'A'.repeat(20), RawSecretAccessKey: 'A'.repeat(43) };
    const params = {
      CustomKeyStoreId: (await findStore())?.id,
      XksProxyAuthenticationCredential: wrong,
    };
    await expect(
      scene.operate('KmsCall', { action: 'UpdateCustomKeyStore', params }),
    ).rejects.toThrow(refused('XksProxyIncorrectAuthenticationCredentialException'));
    expect((await findStore())?.health?.state).toBe('ACTIVE');
    await tab.button('New credential').click();
    await issue();
    await tab.expectAccessible();
    await tab.press('Set the credential');
    await scene.operate('XksCredentialDelete', { accessKeyId: replaced.accessKeyId });

    await tab.press('Disconnect theirs');
    await tab.go('keys?key=alias/orders');
    await tab.press('Disable');
    await tab.sees('The key will be Disabled when its key store is connected.');
    await tab.press('Enable');
    await tab.go('key-stores');
    await tab.press('Connect theirs');
    await tab.sees(/^CONNECTED$/, row('theirs'));
    expect(await scene.decrypt(await scene.encrypt('alias/orders'))).toBe('dear bob');
  });

  const asAdmin = { 'Password of the admin': ADMIN_PASSWORD };

  await job('sees which HSM missed a new user, and repairs that', async () => {
    const [, stopped = ''] = await listHsms();
    // an HSM that was too slow for an earlier change gets all users at its next start, carol too
    await expect.poll(() => getHsmState(stopped)).toBe('ACTIVE');
    await scene.operate('HsmStop', { id: stopped });
    await tab.go(`users?cluster=${scene.cluster}`);
    await tab.button('New user').click();
    await fill({ Name: 'carol', Password: CAROL.password, ...asAdmin });
    await tab.press('Create the user');
    await scene.operate('HsmStart', { id: stopped });
    await tab.sees('Disagree', row('carol'));
    await tab.sees(stopped, row('Unlocked crypto-user').getByRole('listitem').last());
    await tab.sees('No such user');
    await tab.expectAccessible();
    await follow('carol');
    await fill({ Password: CAROL.password, ...asAdmin }, tab.panel('Add it to the other HSMs'));
    await tab.expectAccessible();
    await tab.press('Create the user');
    await tab.sees('They agree');
  });

  await job('unlocks a user, and deletes it', async () => {
    for (let guess = 0; guess < 6; guess += 1) {
      await expect(scene.login({ ...CAROL, password: 'a-wrong-guess' })).rejects.toThrow(
        refused(guess < 5 ? 'HsmCredentialsRefused' : 'HsmUserLocked'),
      );
    }
    await tab.page.reload();
    await tab.sees(/^Locked$/, heading());
    await runCommandOf('Set the password');
    await scene.operate('UserLogout', {
      session: await scene.login({ ...CAROL, password: PASSWORDS.PASSWORD }),
    });
    expect(await whyBlocked('Delete the user')).toBe('Type carol to confirm.');
    await fill({ 'Name of the user': 'carol', ...asAdmin }, tab.panel('Deletion'));

    // the page learns that the user is gone before the button's action has ended
    const held = new Promise<Route>(
      (resolve) => void tab.page.route('**/AsAdmin', resolve, { times: 1 }),
    );
    await tab.button('Delete the user').click();
    const deletion = await held;
    const response = await deletion.fetch();
    await tab.comeBack();
    await tab.panel('Deletion').waitFor({ state: 'detached' });
    expect(await tab.page.getByText('not found').count()).toBe(0);
    await deletion.fulfill({ response });
    await tab.sees('3 users');
    await tab.page.goBack();
    await tab.sees('There is no HSM user carol');
    await follow(`All users of ${scene.cluster}`);
  });

  await job(
    'is warned that a key store depends on kmsuser, and finds users by their state',
    async () => {
      await tab.field('Filter Users').fill('unlocked kms');
      await follow('kmsuser');
      await tab.sees('The key store <b>ours</b> logs in as this user');
    },
  );

  await job('takes a backup, deletes it, and undoes that', async () => {
    await tab.go('backups?id=backup-absent');
    await tab.sees('Backup not found', heading());
    await follow('All backups');
    await tab.button('New backup').click();
    await tab.field('Cluster').selectOption(scene.cluster);
    const taken = tab.page.waitForResponse('**/api/BackupCreate');
    await tab.press('Take the backup');
    const { id } = await (await taken).json();
    await tab.sees(scene.cluster, row(id));
    await tab.expectAccessible();
    await follow(id);
    // an AWS CLI that ignores AWS_ENDPOINT_URL would send a bare `aws` command to AWS
    expect(await tab.commandOf('Delete')).toMatch(/^keyspan aws /);
    await confirm('Delete');
    await tab.sees('PENDING_DELETION', heading());
    await tab.press('Undo the deletion');
    await tab.panel('Restore').waitFor();
    await tab.expectAccessible();
  });

  await job("removes an HSM and its cluster, and restores the key store's keys", async () => {
    const [first = ''] = await listHsms();
    await tab.go('key-stores');
    await tab.press('Disconnect <b>ours</b>');
    // it fails for another reason first, whose repair the deletion makes impossible
    const { keyStores = [] } = await scene.operate('Status');
    const CustomKeyStoreId = keyStores.find(({ cluster }) => cluster)?.id;
    const params = { CustomKeyStoreId, KeyStorePassword: PASSWORDS.KMSUSER_PASSWORD };
    await scene.operate('KmsCall', { action: 'UpdateCustomKeyStore', params });
    await tab.button('Connect <b>ours</b>').click();
    await tab.sees('FAILED with INVALID_CREDENTIALS');
    await scene.resetPassword(PASSWORDS.KMSUSER_PASSWORD);
    await tab.go(`cluster?id=${scene.cluster}`);
    await confirm(`Remove ${first}`);
    await tab.page.getByRole('article', { name: first }).waitFor({ state: 'detached' });
    await confirm('Delete cluster');
    await tab.sees('which holds the keys of KMS');
    const [own] = await scene.account.daemon.hsms();
    expect(await whyBlocked(`Remove ${own?.id}`)).toContain('last HSM');
    expect(await tab.button('Delete cluster').count()).toBe(0);

    // the default cluster must not take its place, or the forms would act on that one
    const others = [
      'users?user=admin&cluster',
      'initialization?cluster',
      'keys?view=users&cluster',
    ];
    for (const route of ['cluster?id', ...others]) {
      await tab.go(`${route}=${scene.cluster}`);
      await tab.sees('Cluster not found', heading());
    }

    await tab.go('key-stores');
    await tab.sees('The cluster was deleted');
    await follow('Repair <b>ours</b>');
    const repair = tab.page.url();
    await follow(`Restore a backup of ${scene.cluster}`);
    await tab.page
      .getByRole('link', { name: /^Restore / })
      .first()
      .click();
    await tab.button('Create a cluster from it').click();
    await tab.sees('2 of 2');
    scene.cluster = new URL(tab.page.url()).hash.split('=')[1] ?? '';
    await tab.page.goto(repair);
    // KMS would refuse a cluster with one zone only after the disconnect
    const [{ HsmId: id } = {}] = await scene.account.active(scene.cluster, 2);
    await scene.operate('HsmStop', { id });
    await tab.button('Repair and reconnect').click();
    await tab.sees('2 Availability Zones');
    expect(await scene.state(CustomKeyStoreId ?? '')).toMatch(/^FAILED/);
    await scene.operate('HsmStart', { id });
    await scene.account.active(scene.cluster, 2);
    await tab.press('Repair and reconnect');
    await tab.sees(/^CONNECTED$/, heading());
    expect(await scene.decrypt(ciphertext)).toBe('dear bob');
  });

  await job('sees second factors and quorums, which no button gets around', async () => {
    const desk = new QuorumClient(scene.account.daemon);
    const [one, two] = [new TokenSigner(), new TokenSigner()];
    onTestFinished(() => [one, two].forEach((signer) => signer[Symbol.dispose]()));
    const deputy = { ...ADMIN, username: 'deputy' };
    await scene.asAdmin('UserCreate', deputy);
    const [session, other] = [await scene.login(ADMIN), await scene.login(deputy)];
    await desk.register(session, one);
    const tokens = desk.signEach(await desk.tokens(other, 'registration'), two);
    const factor = { username: 'deputy', role: 'admin', publicKey: two.pem, tokens };
    await desk.ask('UserChangeMfa', { session: other, ...factor, changeQuorum: true });
    await desk.ask('QuorumSetValue', { session, service: 'user', value: 2 });

    await tab.go(`users?cluster=${scene.cluster}`);
    await tab.sees('2 admins', row('user '));
    expect(await row('admin').textContent()).toContain('NoneRegistered');
    expect(await row('deputy').textContent()).toContain('RegisteredRegistered');
    await tab.button('New user').click();
    expect(await whyBlocked('Create the user')).toContain('needs 2 approvals');
  });

  await job('sees that mutual TLS is enforced, which shuts the key store out', async () => {
    using authorities = new OpensslAuthorities();
    const root = authorities.certify('clients', { extensions: CA, key: 'P-256' });
    const certificate = authorities.certify('app', { issuer: 'clients', key: 'P-256' }) + root;
    await scene.asAdmin('MtlsRegisterTrustAnchor', { certificate: root });
    const home = scene.account.daemon.home.root;
    const client = await KeyspanClient.connect({
      endpoints: (await findCluster({ home, clusterId: scene.cluster }))?.endpoints ?? [],
      ca: scene.trustAnchor,
      credentials: { accessKeyId: 'test', secretAccessKey: 'test' },
      mtls: { certificate, privateKey: authorities.privateKey('app') },
    });
    onTestFinished(() => client.close());
    const { session } = (await client.call('UserLogin', ADMIN)).result;
    await client.call('MtlsSetEnforcement', { session, level: 'cluster' });

    await tab.go(`cluster?id=${scene.cluster}`);
    await follow('Mutual TLS enforced');
    await tab.sees('deputy', tab.panel('Users'));
    await tab.sees('CN=clients', tab.panel('Mutual TLS'));
    await tab.expectAccessible();
    await tab.go('key-stores');
    await tab.sees('Shut out by mutual TLS', row('<b>ours</b>'));
    await tab.go(`keys?view=users&cluster=${scene.cluster}`);
    expect(await tab.field('Cluster').inputValue()).toBe(scene.cluster);
  });

  await job('the buttons are audited, and no password is logged', async () => {
    const { daemon } = scene.account;
    const written = (await daemon.auditLog()) + daemon.log();
    expect(written).toMatch(/"console\.action".*"UserDelete".*"carol"/);
    expect(secrets.filter((secret) => written.includes(secret))).toEqual([]);
  });
});
