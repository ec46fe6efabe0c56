// @module-tag long
// @module-tag chrome
import type { Browser } from 'playwright-core';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { launchChromium } from '../../../scripts/testing/chromium.mjs';
import { ConsolePage } from '../../support/daemon/console-page.js';
import { customerKey, S3Scene, withKms } from '../../support/aws/s3-scene.js';

let scene: S3Scene;
let browser: Browser;
let tab: ConsolePage;

beforeAll(async () => {
  scene = await S3Scene.open({ hsms: 2 });
  browser = await launchChromium();
  tab = await ConsolePage.open(browser, (await scene.operate('ConsoleOpen')).url);
});

afterEach(() => expect(tab.problems.splice(0)).toEqual([]));

afterAll(async () => {
  await browser?.close();
  await scene?.[Symbol.asyncDispose]();
});

test("an object's chain leads to the HSMs that hold its key", async () => {
  const follow = (name: string) => tab.page.getByRole('link', { name, exact: true }).click();
  const titles = () => tab.page.locator('.key-chain h2').allTextContents();
  await tab.go('objects');
  await tab.sees('No buckets yet');

  const [Bucket, KeyId] = [await scene.bucket({ allowsSseC: true }), await scene.key()];
  const [Key, Body] = ['<img src=x onerror=alert(1)>&é\u202e', 'dear bob'];
  await scene.s3.putObject({ Bucket, Key, Body, ...withKms(KeyId), BucketKeyEnabled: true });
  await scene.s3.putObject({ Bucket, Key: 'own', Body, ...customerKey() });
  await tab.comeBack();
  await tab.sees('SSE-C', tab.panel('Objects'));
  await tab.expectAccessible();

  await follow(Key.replace('\u202e', String.raw`\u202e`));
  await tab.sees('Held', tab.panel('HSMs'));
  expect(await titles()).toEqual(['Object', 'Data key', 'Bucket key', 'KMS key', 'HSMs']);
  for (const { id } of await scene.daemon.hsms()) await tab.sees(id, tab.panel('HSMs'));
  await tab.sees(`aws:s3:arn=arn:aws:s3:::${Bucket}`, tab.panel('KMS key'));
  await scene.kms.disableKey({ KeyId });
  await tab.comeBack();
  await tab.sees('Nobody can read the object', tab.panel('KMS key'));
  await tab.expectAccessible();

  await follow(`All objects of ${Bucket}`);
  await follow('own');
  await expect.poll(titles).toEqual(['Object', 'Data key', "Customer's key"]);
});

test("a bucket is sorted and filtered as a whole, and shows its keys' aliases", async () => {
  const [Bucket, KeyId] = [await scene.bucket(), await scene.key()];
  await scene.kms.createAlias({ AliasName: 'alias/letters', TargetKeyId: KeyId });
  const put = (Key: string, Body: string, more = {}) =>
    scene.s3.putObject({ Bucket, Key, Body, ...more });
  await put('z-largest', 'dear bob', withKms(KeyId));
  await Promise.all(Array.from({ length: 50 }, (_, at) => put(`filler-${at}`, 'x')));
  await scene.operate('ClockAdvance', { byMs: 2_000 });
  await put('y-newest', 'x');
  const first = () => tab.page.locator('tbody td').first().innerText();
  await tab.go(`objects?bucket=${Bucket}`);
  await expect.poll(first).toBe('y-newest');
  await tab.button('Next').click();
  await tab.sees('Rows 51 to 52');
  await tab.go(`objects?bucket=${Bucket}&sort=-Size`);
  await expect.poll(first).toBe('z-largest');
  await tab.field('Filter Objects').fill('alias/letters');
  await tab.sees(/^1 object$/);
  await tab.sees('alias/letters', tab.page.locator('tbody'));
  await tab.go('objects?bucket=absent');
  await tab.sees('There is no bucket absent');
});

test.each([
  ['objects?bucket=absent&object=a', 'There is no object s3://absent/a'],
  ['keys?key=alias/absent', 'There is no key alias/absent'],
  ['keys?key=arn:wrong', 'There is no key arn:wrong'],
])('%s names what is unknown, without an exception', async (address, message) => {
  await tab.go(address);
  await tab.sees(message);
  expect(await tab.page.getByText('Exception').count()).toBe(0);
});

test('Access explains a denied S3 request, and the KMS call behind one', async () => {
  const [Bucket, KeyId] = [await scene.bucket(), await scene.key()];
  const Resource = `arn:aws:s3:::${Bucket}/secret`;
  const Statement = { Effect: 'Deny', Principal: '*', Action: 's3:GetObject', Resource };
  await scene.s3.putObject({ Bucket, Key: 'secret', Body: 'x', ...withKms(KeyId) });
  await scene.s3.putBucketPolicy({ Bucket, Policy: JSON.stringify({ Statement }) });
  await expect(scene.s3.getObject({ Bucket, Key: 'secret' })).rejects.toThrow('explicit deny');
  await tab.go('audit?errors=only&text=GetObject');
  await tab.page.getByRole('button', { name: /\d GetObject$/ }).click();
  await tab.page.getByRole('link', { name: 'Explain and fix it' }).click();
  const decision = tab.panel('Decision');
  await tab.sees(/^Denied$/, decision);
  await tab.sees('Bucket policy', decision);
  await tab.sees('S3 calls kms:Decrypt', decision);
  await tab.sees('Saved', tab.panel('Key policy'));
  await tab.sees(`--action s3:GetObject --resource ${Resource}`, tab.page.locator('.command'));
  await tab.expectAccessible();
  await tab.field('Action').fill('s3:DeleteObject');
  await tab.sees(/^Allowed$/, decision);
});
