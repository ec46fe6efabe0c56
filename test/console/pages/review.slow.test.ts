// @module-tag long
// @module-tag chrome
// What the console says about a cluster and about its restored copy.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { TagResourceCommand } from '@aws-sdk/client-cloudhsm-v2';
import type { Browser, Locator } from 'playwright-core';
import { afterAll, afterEach, beforeAll, expect, onTestFinished, test } from 'vitest';
import { launchChromium } from '../../../scripts/testing/chromium.mjs';
import { findCluster, KeyspanClient } from '../../../src/client/client.js';
import { callOperator } from '../../../src/installation/operator-client.js';
import { AWS_RULES } from '../../../src/protocol/rules/aws-rules.js';
import { CLI_PROMPT, isUnchecked } from '../../../src/protocol/review-terms.js';
import { CloudHsmAccount, REGION } from '../../support/aws/cloudhsm-account.js';
import { CA, OpensslAuthorities } from '../../support/cryptography/openssl-authorities.js';
import { ConsolePage } from '../../support/daemon/console-page.js';
import { eventually } from '../../support/daemon/daemon-fixture.js';
import { testedFile } from '../../support/daemon/tested-copy.js';
import { outputIn } from '../../support/programs/installed-project.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const ADMIN = { username: 'admin', role: 'admin', password: 'changeme-please' } as const;
const CAROL = { username: 'carol', role: 'crypto-user', password: 'first-of-carol' } as const;

let account: CloudHsmAccount;
let browser: Browser;
let tab: ConsolePage;
let original = '';
let backup = '';
let ca = '';
/** it lacks carol, and enforces mutual TLS */
let restored = '';

async function enforceMtls(cluster: string): Promise<void> {
  const { home } = account.daemon;
  using authorities = new OpensslAuthorities();
  const root = authorities.certify('clients', { extensions: CA, key: 'P-256' });
  const certificate = authorities.certify('app', { issuer: 'clients', key: 'P-256' }) + root;
  const login = await callOperator(home, 'UserLogin', { cluster, ...ADMIN });
  await callOperator(home, 'MtlsRegisterTrustAnchor', {
    session: login.session,
    certificate: root,
  });
  await using client = await KeyspanClient.connect({
    endpoints: (await findCluster({ home: home.root, clusterId: cluster }))?.endpoints ?? [],
    ca,
    credentials: { accessKeyId: 'test', secretAccessKey: 'test' },
    mtls: { certificate, privateKey: authorities.privateKey('app') },
  });
  const { session } = (await client.call('UserLogin', ADMIN)).result;
  await client.call('MtlsSetEnforcement', { session, level: 'cluster' });
}

beforeAll(async () => {
  account = await CloudHsmAccount.open();
  const { home } = account.daemon;
  original =
    (await account.create({ TagList: [{ Key: 'Name', Value: 'payments' }] })).ClusterId ?? '';
  await account.createHsm(original);
  ca = await account.initialize(original);
  await account.activate(original, ADMIN.password);
  backup = (await callOperator(home, 'BackupCreate', { cluster: original })).id;
  const { session } = await callOperator(home, 'UserLogin', { cluster: original, ...ADMIN });
  await callOperator(home, 'UserCreate', { session, ...CAROL });
  restored = (await account.create({ SourceBackupId: backup })).ClusterId ?? '';
  await eventually(
    async () => (await account.cluster(restored)).State === 'ACTIVE' || undefined,
    'the backup is restored',
  );
  await account.createHsm(restored);
  await account.active(restored, 1);
  await enforceMtls(restored);
  browser = await launchChromium();
  tab = await ConsolePage.open(browser, (await callOperator(home, 'ConsoleOpen', {})).url);
});
afterEach(() => expect(tab.problems.splice(0)).toEqual([]));
afterAll(() => Promise.all([browser?.close(), account?.[Symbol.asyncDispose]()]));

const readReview = (cluster: string) =>
  callOperator(account.daemon.home, 'ClusterReview', { cluster });
const listFindings = (panel: string): Locator => tab.panel(panel).locator('.findings > li');
const tabOf = (cluster: string): Locator =>
  tab.page.getByRole('navigation', { name: 'Clusters' }).getByRole('link', { name: cluster });

test('a review has its verdict first, and then each finding with its steps', async () => {
  const { findings, rules } = await readReview(original);
  await tab.go(`review?cluster=${original}`);
  const verdict = tab.page.locator('main .notice').first();
  await tab.sees(`0 faults and ${findings.length} pieces of advice`, verdict);
  await tab.sees(`${rules.filter(isUnchecked).length} rules could not be checked`, verdict);
  expect(await verdict.getByRole('listitem').allInnerTexts()).toEqual(
    findings.map(({ text }) => `Advice: ${text}`),
  );
  await tab.sees(`${original} --commands`, tab.panel('Not checked, or only in part'));
  await tab.sees(`KEYSPAN_HOME=${account.daemon.home.root};`, tab.panel('Findings'));
  for (const [at, { title, text, harm, fix, steps }] of findings.entries()) {
    const shown = listFindings('Findings').nth(at);
    expect(await shown.locator('h3').innerText()).toBe(title);
    const parts =
      steps.length > 0 ? { Seen: text, Why: harm, Fix: expect.any(String) } : { Seen: text };
    expect(await shown.locator('dt').allInnerTexts()).toEqual(Object.keys(parts));
    expect(await shown.locator('dd').allInnerTexts()).toEqual(Object.values(parts));
    if (steps.length === 0) continue;
    expect(await shown.locator('dd').last().innerText()).toContain(fix);
    expect(await shown.locator('ol').isVisible()).toBe(false);
    await shown.locator('summary').click();
    const shownSteps = await shown.locator('ol > li').allInnerTexts();
    expect(shownSteps.map((step) => step.startsWith('Cannot be undone'))).toEqual(
      steps.map(({ irreversible }) => irreversible),
    );
  }
  await tab.expectAccessible();
});

test("the page's commands set up AWS's client for the cluster", async () => {
  await tab.go(`review?cluster=${original}`);
  await tab.panel('Findings').waitFor();
  const commands = await tab.page.locator('.review-instructions .command code').allTextContents();
  const folder = temporaryDirectory();
  writeFileSync(join(folder, 'ca.crt'), ca);
  const script = [
    `keyspan() { ${process.execPath} ${testedFile('dist/cli/keyspan.cjs')} "$@"; }`,
    ...commands,
    'command -v configure-cli',
    `CLOUDHSM_PIN=carol:${CAROL.password} cloudhsm-cli user list`,
  ];
  const variables = { CUSTOMER_CA: 'ca.crt' };
  expect(await outputIn(folder, ['bash', '-ec', script.join('\n')], variables)).toContain('carol');
});

test('a command for cloudhsm-cli is copied without its prompt', async () => {
  const { findings } = await readReview(original);
  const commands = findings.flatMap(({ steps }) => steps).flatMap((step) => step.commands);
  const at = commands.findIndex((command) => command.startsWith(CLI_PROMPT));
  await tab.go(`review?cluster=${original}`);
  await tab.panel('Findings').waitFor();
  const folded = tab.panel('Findings').locator('details:not([open]) > summary');
  while ((await folded.count()) > 0) await folded.first().click();
  await listFindings('Findings').getByRole('button').nth(at).click();
  await expect
    .poll(() => tab.page.evaluate('navigator.clipboard.readText()'), { timeout: 60_000 })
    .toBe(commands[at]?.slice(CLI_PROMPT.length));
});

test('the rules that passed are listed on request, and not by the names of faults', async () => {
  const passed = (await readReview(original)).rules.filter(({ result }) => result === 'passed');
  await tab.go(`review?cluster=${original}`);
  const rules = tab.panel('Rules without findings');
  await rules.waitFor();
  expect(await rules.getByRole('listitem').count()).toBe(0);
  await rules.getByText(`${passed.length} passed`).click();
  const lines = await rules.getByRole('listitem').allInnerTexts();
  expect(lines).toEqual(passed.map(({ expectation }) => `${expectation}.`));
});

test('a review that fails says so, and can be repeated', async () => {
  await tab.go(`review?cluster=${original}`);
  await tab.panel('Findings').waitFor();
  onTestFinished(() => tab.page.unrouteAll());
  await tab.page.route('**/api/ClusterReview', (route) => route.abort(), { times: 1 });
  await tab.page.reload();
  await tab.page.getByRole('alert').waitFor();
  await tab.press('Review the cluster');
  await tab.panel('Findings').waitFor();
  expect(await tab.page.getByRole('alert').count()).toBe(0);
});

test('clusters are told apart by name, region and origin', async () => {
  const name = 'x'.repeat(256);
  const TagList = [{ Key: 'Name', Value: name }];
  await account.client.send(new TagResourceCommand({ ResourceId: restored, TagList }));
  for (const page of ['cluster', 'review', 'initialization', 'users']) {
    await tab.go(page);
    for (const text of ['payments', REGION, 'created by you'])
      await tab.sees(text, tabOf(original));
    for (const text of [/^x+…x+$/, `restored from ${backup}`])
      await tab.sees(text, tabOf(restored));
  }
  await tab.go(`cluster?id=${restored}`);
  await tab.sees(name);
  await tab.expectAccessible();
  await tab.go('keys?view=users');
  await tab
    .field('Cluster')
    .selectOption({ label: `payments (${original}, ${REGION}, created by you)` });
});

test('mutual TLS hides no users, and the forms say why they cannot log in', async () => {
  await tab.go(`users?cluster=${restored}`);
  await tab.panel('Quorums').waitFor();
  await tab.panel('Users').getByRole('link', { name: 'admin' }).click();
  expect(await tab.button('Set the password').getAttribute('title')).toContain('mutual TLS');
  await tab.go(`keys?view=users&cluster=${restored}`);
  expect(await tab.button('Log in').getAttribute('title')).toContain('mutual TLS');
});

test('the report has the notes about backups, and says what was checked', async () => {
  await tab.go('report');
  const note = listFindings('Notes').filter({ hasText: 'backup-misses-changes' }).first();
  await tab.sees(AWS_RULES['backup-misses-changes'].advice, note);
  expect(await note.locator('dt').allInnerTexts()).toEqual(['Seen', 'Why', 'Fix']);
  await tab.sees('cloudhsm:CreateCluster (2)', tab.panel('Coverage'));
  await tab.expectAccessible();
});
