import { expect, onTestFinished, test } from 'vitest';
import { launchChromium } from '../../scripts/chromium.mjs';
import { ConsolePage } from '../support/daemon/console-page.js';
import { customerKey, S3Scene, withKms } from '../support/aws/s3-scene.js';

test("an object's chain leads to the HSMs that hold its key", async () => {
  await using scene = await S3Scene.open({ hsms: 2 });
  const browser = await launchChromium();
  onTestFinished(() => browser.close());
  const tab = await ConsolePage.open(browser, (await scene.operate('ConsoleOpen')).url);
  const follow = (name: string) => tab.page.getByRole('link', { name, exact: true }).click();
  const titles = () => tab.page.locator('.key-chain h2').allTextContents();
  await tab.go('objects');
  await tab.sees('No buckets yet');

  const [Bucket, KeyId] = [await scene.bucket({ allowsSseC: true }), await scene.key()];
  const [Key, Body] = ['<img src=x onerror=alert(1)>&é', 'dear bob'];
  await scene.s3.putObject({ Bucket, Key, Body, ...withKms(KeyId), BucketKeyEnabled: true });
  await scene.s3.putObject({ Bucket, Key: 'own', Body, ...customerKey() });
  await tab.sees('SSE-C', tab.panel('Objects'));
  await tab.expectAccessible();

  await follow(Key);
  await tab.sees('Held', tab.panel('HSMs'));
  expect(await titles()).toEqual(['Object', 'Data key', 'Bucket key', 'KMS key', 'HSMs']);
  for (const { id } of await scene.daemon.hsms()) await tab.sees(id, tab.panel('HSMs'));
  await tab.sees(`aws:s3:arn=arn:aws:s3:::${Bucket}`, tab.panel('KMS key'));
  await scene.kms.disableKey({ KeyId });
  await tab.sees('Nobody can read the object', tab.panel('KMS key'));
  await tab.expectAccessible();

  await follow(`All objects of ${Bucket}`);
  await follow('own');
  await expect.poll(titles).toEqual(['Object', 'Data key', "Customer's key"]);
  expect(tab.problems).toEqual([]);
});
