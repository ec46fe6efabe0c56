// @module-tag long
// @module-tag chrome
import { ModifyClusterCommand } from '@aws-sdk/client-cloudhsm-v2';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { launchChromium } from '../../../scripts/testing/chromium.mjs';
import { CloudHsmAccount } from '../../support/aws/cloudhsm-account.js';
import { keyspan } from '../../support/daemon/command.js';
import { ConsolePage } from '../../support/daemon/console-page.js';

let account: CloudHsmAccount;
let cluster = '';

async function print(...words: string[]): Promise<string> {
  return (await keyspan([...words, '--home', account.daemon.home.root])).stdout.toString();
}

beforeAll(async () => {
  account = await CloudHsmAccount.open({ settings: { allowHsm1: true } });
  cluster = (await account.create({ HsmType: 'hsm1.medium' })).ClusterId ?? '';
  await account.createHsm(cluster);
  await account.initialize(cluster);
  await account.activate(cluster, 'changeme-please');
  await account.daemon.down();
  await account.up({ timeScale: 1 });
  await account.active(cluster, 1);
  await account.client.send(
    new ModifyClusterCommand({ ClusterId: cluster, HsmType: 'hsm2m.medium' }),
  );
});
afterAll(() => account?.[Symbol.asyncDispose]());

test('the doctor counts a migrating cluster as a slot', async () => {
  expect(await print('pkcs11', 'doctor')).toContain(`${cluster} is a slot`);
});

test('the console offers what a migrating cluster allows', async () => {
  await using browser = await launchChromium();
  const tab = await ConsolePage.open(browser, (await print('console', '--url')).trim());
  await tab.go('users');
  await tab.sees('app_user');
  await tab.go('keys?view=users');
  await tab.panel('Log in as a crypto-user').waitFor();
  await tab.go('backups');
  await tab.button('New backup').click();
  await tab.button('Take the backup').waitFor();
  await tab.go('cluster');
  for (const name of [/^Add HSM/, /^Remove hsm-/, /^Delete/]) {
    expect(await tab.page.getByRole('button', { name }).isDisabled()).toBe(true);
  }
});
