// @module-tag long
// @module-tag chrome
import { expect, onTestFinished, test } from 'vitest';
import { launchChromium } from '../../../scripts/testing/chromium.mjs';
import { S3Scene } from '../../support/aws/s3-scene.js';
import { ConsolePage } from '../../support/daemon/console-page.js';

test('the report shows a finding and the used policy, until a new record begins', async () => {
  await using scene = await S3Scene.open({ hsms: 1 });
  const browser = await launchChromium();
  onTestFinished(() => browser.close());
  const tab = await ConsolePage.open(browser, (await scene.operate('ConsoleOpen')).url);
  await tab.go('report');
  const GranteePrincipal = 'arn:aws:iam::123456789012:role/nobody';
  await scene.kms.createGrant({
    KeyId: await scene.key(),
    GranteePrincipal,
    Operations: ['Decrypt'],
  });
  await tab.comeBack();
  await tab.sees(/missing role\/nobody/, tab.panel('Findings'));
  await tab.sees(/"kms:CreateGrant"/, tab.panel('The policy that root has used'));
  await tab.sees('allows every key', tab.panel('The policy that root has used'));
  await tab.button('Copy the policy').click();
  await expect
    .poll(() => tab.page.evaluate('navigator.clipboard.readText()'), { timeout: 60_000 })
    .toContain('kms:CreateGrant');
  await tab.expectAccessible();
  await tab.button('Begin a new record').click();
  await tab.page.getByRole('dialog').getByRole('button', { name: 'Begin a new record' }).click();
  await tab.sees('No application has been seen yet');
  await expect(scene.kms.describeKey({ KeyId: 'alias/none' })).rejects.toThrow('not found');
  await tab.comeBack();
  await tab.sees('Every AWS request failed');
  expect(tab.problems).toEqual([]);
});

test('with --record-calls, the report shows wasteful habits', async () => {
  await using scene = await S3Scene.open({ hsms: 1, recordCalls: true });
  const KeyId = await scene.key();
  const { CiphertextBlob } = await scene.kms.generateDataKey({ KeyId, KeySpec: 'AES_256' });
  for (let round = 0; round < 60; round += 1) await scene.kms.decrypt({ CiphertextBlob });
  const browser = await launchChromium();
  onTestFinished(() => browser.close());
  const tab = await ConsolePage.open(browser, (await scene.operate('ConsoleOpen')).url);
  await tab.go('report');
  await tab.sees(/repeats Decrypt/, tab.panel('Wasteful'));
  await tab.expectAccessible();
});
