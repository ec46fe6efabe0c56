// @module-tag chrome
import type { Locator } from 'playwright-core';
import { beforeAll, describe, expect, test } from 'vitest';
import type { ConsolePage } from '../../support/daemon/console-page.js';
import { findHome } from '../../../src/home/find-home.js';
import { readAuditLog } from '../../support/daemon/daemon-fixture.js';
import type { ConsoleScene } from '../../support/daemon/console-scene.js';
import { ConsoleSuite } from '../../support/daemon/console-suite.js';

const suite = new ConsoleSuite();
const { heading, link, run, runCommandOf } = suite;
let scene: ConsoleScene;
let tab: ConsolePage;

beforeAll(() => void ({ scene, tab } = suite));

describe('hostile text stays text', () => {
  const HOSTILE = `<img src=x onerror=alert(1)>'"$(touch pwned)\`touch pwned\`\\\u202e\u001b[2J`;
  const TAG = '<img src=x onerror=alert(1)>';

  async function expectShownAsText(within: Locator): Promise<void> {
    await tab.sees(TAG, within);
    expect(await tab.page.locator('main img').count()).toBe(0);
    await tab.expectNothingHidden();
  }

  test('in a key, its tags and policy, the audit log, and commands', async () => {
    await tab.go('keys');
    await tab.button('New key').click();
    await tab.field('Alias').fill('hostile');
    await tab.field('Description').fill(HOSTILE);
    expect(await tab.commandOf('Create the key')).not.toMatch(/[\p{Cc}\u202e]/u);
    await tab.sees('Has hidden characters', tab.panel('New key'));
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
    await call('PutKeyPolicy', {
      Policy: policy.replace('Enable IAM User Permissions', `${TAG}\u00ad`),
    });
    await tab.field('Search').fill(String.raw`\u202e\u001b`);
    await tab.sees(/^1 (of|key|match)/, tab.panel('KMS keys'));
    await expectShownAsText(tab.panel('KMS keys'));
    await tab.sees(String.raw`\u202e\u001b[2J`, tab.panel('KMS keys'));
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
    await tab.button('Copy the record').click();
    await tab.sees('Copied');
    const copied: string = await tab.page.evaluate('navigator.clipboard.readText()');
    expect(copied).not.toContain('\u202e');
    expect(JSON.parse(copied).requestParameters.encryptionContext).toEqual({ name: HOSTILE });
    await tab.go(`keys?key=${encodeURIComponent(HOSTILE)}`);
    await tab.sees('Key not found');
    await expectShownAsText(tab.page.locator('main'));
    await run('test ! -e pwned');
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
      `ec --curve secp256r1 --private-label '${TAG}\u200b' --private-attributes sign=true ` +
      '--public-label public --public-attributes verify=true';
    await run(list.replace('list --verbose', `generate-asymmetric-pair ${pair}`));
    expect(await scene.run(list)).toContain(TAG);
    await tab.press('Log in');
    await expectShownAsText(tab.panel(`Keys of ${username}`));
    await link(String.raw`${TAG}\u200b`).click();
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
    expect(await readAuditLog(findHome(scene.installation.home))).not.toContain(password);
  });

  test('on every page, also if it comes from the address', async () => {
    const names = 'id key search text filter prefix principal context cluster user token label';
    const query = new URLSearchParams(names.split(' ').map((name) => [name, 'a\u2066b\u200d']));
    for (const page of await tab.listPages()) {
      for (const route of [page, `${page}?${query.toString()}`]) {
        await tab.go(route);
        await tab.page.locator('main :is(.panel, .notice)').first().waitFor();
        await tab.expectNothingHidden();
      }
    }
  });
});
