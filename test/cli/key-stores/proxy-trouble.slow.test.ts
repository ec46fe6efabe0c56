// What the commands, the audit log, the metrics and the console say about an XKS proxy.
// @module-tag long
// @module-tag chrome
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { launchChromium } from '../../../scripts/testing/chromium.mjs';
import type { KeySummary } from '../../../src/protocol/keyspan/key-actions.js';
import { S3Scene, withKms } from '../../support/aws/s3-scene.js';
import { ConsolePage } from '../../support/daemon/console-page.js';
import { quickKeyspan } from '../../support/daemon/quick-command.js';
import { MANY_STEPS, step } from '../../support/step.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';
import { sendJson, XksProxy } from '../../support/xks/xks-proxy.js';

const SECRET = 'a plaintext that no trace may show';

test('Keyspan explains each trouble with a proxy', MANY_STEPS, async () => {
  await using proxy = await XksProxy.start();
  // a busy test machine needs more than the 250 ms that AWS gives a proxy
  const env = { KEYSPAN_KEY_STORE_TIMEOUT_MS: '5000', KEYSPAN_METRICS_PORT: '0' };
  await using scene = await S3Scene.open({ hsms: 1, env });
  const folder = temporaryDirectory();
  const { XksProxyUriPath, XksProxyAuthenticationCredential } = proxy.keyStoreParams;
  const credential = { XksProxyUriPath, XksProxyAuthenticationCredential };
  writeFileSync(join(folder, 'xks.json'), JSON.stringify(credential));
  writeFileSync(join(folder, 'ca.pem'), proxy.ca);
  const run = async (words: string): Promise<string> => {
    const home = scene.daemon.home.root;
    const { stdout, stderr } = await quickKeyspan(words.split(' '), { home });
    return stdout.toString() + stderr;
  };
  const create = `key-store create theirs --xks ${proxy.endpoint} --credential ${folder}/xks.json`;
  const createKey = 'key create --key-store theirs --xks-key external-1';
  const encrypt = () => scene.kms.encrypt({ KeyId, Plaintext: Buffer.from(SECRET) });
  let KeyId = '';

  await step('--ca trusts a certificate for one store', async () => {
    expect(await run(create)).toMatch(/certificate is not trusted.*--ca/);
    expect(await run(`${create} --ca ${folder}/ca.pem`)).toMatch(/^cks-/);
    const other = create.replace('theirs', 'other').replace('localhost', '127.0.0.1');
    expect(await run(other)).toContain('certificate is not trusted');
  });

  await step('the hint names a wrong key spec', async () => {
    proxy.switches.add('has the key spec RSA_0');
    expect(await run(createKey)).toMatch(/XksKeyInvalidConfiguration[^]*keySpec is RSA_0/);
    proxy.switches.clear();
    KeyId = (await run(createKey)).trim();
    expect(await run(`key show ${KeyId}`)).toMatch(/external key +external-1/);
  });

  await step('the trace and the audit log give the reason, and no data', async () => {
    await encrypt();
    proxy.switches.add('appends the tag');
    await expect(encrypt()).rejects.toMatchObject({ name: 'KMSInvalidStateException' });
    proxy.switches.clear();
    const reason = 'the ciphertext and the plaintext differ in length';
    const trace = await run('key-store trace theirs --no-follow -n 2');
    expect(trace).toMatch(/Encrypt external-1 \(34 bytes\) for Encrypt by root -> 200 in/);
    expect(trace).toContain(`Failed: ${reason}`);
    const json = await run('key-store trace theirs --no-follow --errors --json');
    expect(json.trim().split('\n')).toHaveLength(2);
    expect(json).not.toMatch(/a plaintext that|YSBwbGFpbnRleHQ|FYtE5EFA/);
    const readLast = async () =>
      JSON.parse(await run('audit tail --event Encrypt -n 1 --json')).additionalEventData;
    await expect.poll(readLast).toMatchObject({
      customKeyStoreId: expect.stringMatching(/^cks-/),
      xksKeyId: 'external-1',
      reason: expect.stringContaining(reason),
    });
    await expect.poll(() => run('logs')).toContain(reason);
  });

  await step("AWS's metrics for a proxy", async () => {
    const { endpoints } = await scene.daemon.status();
    const metrics = await (await fetch(endpoints.metrics ?? '')).text();
    for (const pattern of [
      /xks_proxy_latency_seconds_count\{.*operation="Encrypt".* 2$/m,
      /xks_proxy_errors_total\{.*"Encrypt".*"Malformed".*"false".* 1$/m,
      /xks_key_managers\{.*"ACTIVE".* 1$/m,
      /xks_certificate_days_to_expire\{.* 365\d$/m,
      /xks_credential_age_days\{.* 0$/m,
    ]) {
      expect(metrics).toMatch(pattern);
    }
  });

  await step('the CA is kept over a restart', async () => {
    await scene.daemon.down();
    await scene.start();
    await expect.poll(() => encrypt().then(Boolean, String)).toBe(true);
  });

  const Bucket = await scene.bucket();
  await scene.s3.putObject({ Bucket, Key: 'letter', Body: SECRET, ...withKms(KeyId) });
  const browser = await launchChromium();
  onTestFinished(() => browser.close());
  const tab = await ConsolePage.open(browser, (await scene.operate('ConsoleOpen')).url);
  const follow = (name: string) =>
    tab.page.getByRole('link', { name, exact: true }).first().click();
  await tab.page.setViewportSize({ width: 1_280, height: 900 });

  await step("the console draws both layers, and the store's exchanges", async () => {
    await tab.go('objects');
    await follow('letter');
    await tab.sees('external-1', tab.panel('External key'));
    await tab.sees('Active', tab.panel('External key'));
    await follow('theirs');
    await tab.sees('GenerateDataKey', tab.panel('Latest requests to the proxy'));
    await tab.sees('median', tab.panel('XKS proxy'));
    await tab.sees('external-1', tab.panel('Keys'));
    await tab.expectAccessible();
    const isCutOff = `[...document.querySelectorAll('table')].some(
      (table) => table.scrollWidth > table.parentElement.clientWidth)`;
    expect(await tab.page.evaluate(isCutOff)).toBe(false);
  });

  await step('a connected proxy that fails is unhealthy everywhere', async () => {
    const body = { errorName: 'InternalException', errorMessage: '<b>no HSM</b>' };
    proxy.fault = (response) => sendJson(response, 500, body);
    const trouble = 'unhealthy: the proxy answered InternalException: <b>no HSM</b>';
    await expect.poll(() => run('status')).toContain(trouble);
    expect(await run('key-store show theirs')).toContain(trouble);
    const keys: KeySummary[] = JSON.parse(await run('key list --json'));
    const external = keys.find(({ externalKey }) => externalKey === 'external-1')?.id ?? '';
    expect(await run(`key show ${external}`)).toContain(trouble);
    const shown = JSON.parse(await run(`key show ${external} --json`));
    expect(shown).toMatchObject({ state: 'Enabled', trouble: { cause: 'proxy-unavailable' } });
    const countBadMarks = (text: string) =>
      tab.page.locator('.mark.bad', { hasText: text }).count();
    await tab.go('key-stores');
    await tab.sees(trouble);
    await expect.poll(() => countBadMarks('CONNECTED')).toBe(1);
    await tab.go('keys');
    await expect.poll(() => countBadMarks('Enabled')).toBeGreaterThan(0);
    await tab.go(`keys?key=${external}`);
    await tab.sees(trouble);
    await expect.poll(() => countBadMarks('Enabled')).toBe(1);
    await tab.go('objects');
    await follow('letter');
    await tab.sees(trouble, tab.panel('External key'));
    await tab.sees('Nobody can read the object', tab.panel('External key'));
    proxy.fault = undefined;
    proxy.health = ['ACTIVE', 'DEGRADED'];
    await expect.poll(() => run('status')).toContain('degraded: key manager ekm-1 is DEGRADED');
    expect(tab.problems).toEqual([]);
  });
});
