// @module-tag long
// @module-tag chrome
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { CloudHSMV2 } from '@aws-sdk/client-cloudhsm-v2';
import type { Locator } from 'playwright-core';
import { beforeAll, describe, expect, test } from 'vitest';
import type { ConsolePage } from '../../support/daemon/console-page.js';
import { PASSWORDS, type ConsoleScene } from '../../support/daemon/console-scene.js';
import { ConsoleSuite } from '../../support/daemon/console-suite.js';

const suite = new ConsoleSuite();
const { heading, link, listHsms, run, runCommandOf } = suite;
let scene: ConsoleScene;
let tab: ConsolePage;

beforeAll(() => void ({ scene, tab } = suite));

const card = (hsm: string): Locator => tab.page.getByRole('article', { name: hsm });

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
    await tab.button(`Start ${first}`).hover();
    await tab.sees(`keyspan hsm start ${first}`, tab.page.locator('.command-line'));
    await tab.press(`Start ${first}`);
    await tab.sees('ACTIVE', card(first));
  });

  test('is reviewed on request', async () => {
    await tab.go('cluster');
    await tab.press('Review the cluster');
    await tab.sees('The review found 0 faults', tab.panel('Review'));
    await tab.expectAccessible();
    await link('Open the full review').click();
    await tab.sees('Create a second admin', tab.panel('Findings'));
    await tab.page.goBack();
    await tab.sees('The review found 0 faults', tab.panel('Review'));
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
    await run('keyspan load stop');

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
    await tab.sees('ACTIVE', card(hsm));
    expect(await card(hsm).locator('.danger').count()).toBe(0);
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

describe('initialization', () => {
  const step = (title: string): Locator =>
    tab.page.getByRole('listitem').filter({ has: tab.page.getByRole('heading', { name: title }) });
  const shownCluster = (): string => /cluster=([\w-]+)/.exec(tab.page.url())?.[1] ?? '';

  test('the buttons take a cluster to ACTIVE', async () => {
    await tab.go('initialization');
    await tab.button('Create the cluster').click();
    await tab.button('Create the HSM').click();
    await tab.press('Verify the certificates');
    expect(await step('Verify the HSM').getByText('Passed').count()).toBe(4);
    await tab.sees(/CN=HSM:hsm-\w+:PARTN:1/, step('Verify the HSM'));
    await tab.expectAccessible();
    await runCommandOf('Sign the CSR');
    const cluster = shownCluster();
    await run(`openssl verify -CAfile customerCA.crt ${cluster}_CustomerHsmCertificate.crt`);
    await run(`openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=own -keyout own.key -out own.crt
      openssl x509 -in ${cluster}_CustomerHsmCertificate.crt -noout -pubkey > hsm.pub
      openssl x509 -new -subj /CN=HSM:short -force_pubkey hsm.pub -days 30 -out short.crt \
        -CA own.crt -CAkey own.key`);
    const read = (name: string): string => readFileSync(join(scene.folder, name), 'utf8');
    await tab.page.getByText('Paste the two certificates').click();
    const marks = { 'customerCA.crt': 'Failed', 'short.crt': 'Advice' };
    for (const [file, mark] of Object.entries(marks)) {
      await tab.field('Cluster certificate').fill(read(file));
      await tab.field("Trust anchor, your CA's certificate").fill(read('own.crt'));
      await tab.button('Use these certificates').click();
      await tab.sees(mark, step('Sign the CSR'));
      expect(await step('Sign the CSR').getByText('Passed').count()).toBe(0);
      expect(await step('Sign the CSR').getAttribute('class')).toBe(
        mark === 'Failed' ? null : 'is-done',
      );
    }
    await tab.button('Use other certificates').click();
    await expect.poll(() => tab.field('Cluster certificate').inputValue()).toBe(read('short.crt'));
    const [download] = await Promise.all([
      tab.page.waitForEvent('download'),
      tab.press('Download the CSR'),
    ]);
    expect(readFileSync(await download.path(), 'utf8')).toContain('BEGIN CERTIFICATE REQUEST');
    await tab.press('Sign the CSR');
    await tab.page.reload();
    await tab.sees('Passed', step('Sign the CSR'));
    await tab.button('Initialize the cluster').click();
    await tab.page.getByLabel('Password for the admin').fill(PASSWORDS.ADMIN_PASSWORD);
    await tab.field('The same password again').fill('mistyped-password');
    await tab.sees('The passwords differ.');
    await tab.field('The same password again').fill(PASSWORDS.ADMIN_PASSWORD);
    await tab.press('Activate the cluster');
    await link('add an HSM in a second zone').click();
    await tab.sees(`${cluster}, us-east-1, created by you`);
    await tab.press('Add HSM');
  });

  test('an HSM that has replaced a verified one is not verified', async () => {
    await tab.go('initialization');
    await tab.button('Create the cluster').click();
    await tab.button('Create the HSM').click();
    await tab.press('Verify the certificates');
    await tab.press('Sign the CSR');
    await tab.button('Initialize the cluster').waitFor();
    const ClusterId = shownCluster();
    const variables = await scene.json('keyspan env --json');
    const { AWS_ACCESS_KEY_ID: accessKeyId, AWS_SECRET_ACCESS_KEY: secretAccessKey } = variables;
    const { endpoints, region, clusters } = await scene.json('keyspan status --json');
    const credentials = { accessKeyId, secretAccessKey };
    const cloudhsm = new CloudHSMV2({ endpoint: endpoints.aws, region, credentials });
    const [hsm] = clusters.find(({ id }) => id === ClusterId).hsms;
    await cloudhsm.deleteHsm({ ClusterId, HsmId: hsm.id });
    await tab.button('Create the HSM').click();
    await tab.page
      .locator('[aria-current=step]')
      .getByText(/^(Verify|Sign|Initialize) the/)
      .first()
      .waitFor();
    expect(await step('Verify the HSM').getAttribute('aria-current')).toBe('step');
    expect(await tab.page.getByText(`CN=HSM:${hsm.id}`).count()).toBe(0);
    await run(`keyspan cluster delete ${ClusterId} --yes`);
  });

  test('the commands do the same, and the page follows them', { tags: 'aws-cli' }, async () => {
    await tab.go('initialization');
    expect(await tab.commandOf('Create the cluster')).toContain(' --mode FIPS ');
    const { ClusterId: cluster } = JSON.parse(await runCommandOf('Create the cluster')).Cluster;
    await tab.page.getByRole('link', { name: cluster }).first().click();
    await runCommandOf('Create the HSM');
    expect((await runCommandOf('Verify the certificates')).match(/: OK$/gm)).toHaveLength(2);
    const readCommand = async (title: string): Promise<string> => {
      await step(title).getByText('Command', { exact: true }).click();
      return (await step(title).locator('.command code').textContent()) ?? '';
    };
    // the commands need no earlier file, and a second run keeps the CA's key
    const sign = await readCommand('Sign the CSR');
    await run(`rm ${cluster}_ClusterCsr.csr; ${sign}\ncp ${cluster}-ca.key first.key`);
    await run(`${sign}\ncmp ${cluster}-ca.key first.key`);
    await run(await readCommand('Initialize the cluster'));
    await run(
      `openssl verify -x509_strict -CAfile ${cluster}-ca.crt ${cluster}_CustomerHsmCertificate.crt`,
    );
    await runCommandOf('Activate the cluster');
    await tab.sees('CN=operator', step('Sign the CSR'));
    await link('add an HSM in a second zone').click();
    await runCommandOf('Add one to us-east-1b');
  });
});
