// @module-tag archive
// @module-tag chrome
import type { Locator } from 'playwright-core';
import { beforeAll, describe, expect, test } from 'vitest';
import type { ConsolePage } from '../../support/daemon/console-page.js';
import { ROOT, type ConsoleScene } from '../../support/daemon/console-scene.js';
import { ConsoleSuite } from '../../support/daemon/console-suite.js';

const suite = new ConsoleSuite(50);
const { heading, link, listHsms, run, runCommandOf } = suite;
let scene: ConsoleScene;
let tab: ConsolePage;

beforeAll(() => void ({ scene, tab } = suite));

describe('a key', () => {
  test("has its aliases, tags, description and rotation edited, by button or by the button's command", async () => {
    const show = () => scene.json('keyspan key show filler-7 --json');
    await tab.go('keys?key=alias/filler-7');
    await tab.field('New alias').fill('second');
    await tab.press('Add the alias');
    expect((await show()).aliases).toContain('alias/second');
    await runCommandOf('Remove alias/second');
    await tab.field('Setting').selectOption('Tags');
    await tab.field('Tag name').fill('-team');
    await tab.field('Tag value').fill('a b');
    await runCommandOf('Set the tag');
    expect((await show()).tags).toEqual({ '-team': 'a b' });
    await tab.button('Remove -team=a b').waitFor();
    await tab.field('Tag value').fill('mine*');
    await tab.sees('A tag can have only', tab.page.locator('.field').getByRole('alert'));
    await tab.field('Tag value').fill('mine');
    await tab.button('Set the tag').click();
    await tab.sees('Its value is now "a b"', tab.page.getByRole('dialog'));
    await tab.button('Cancel').click();
    await tab.expectAccessible();
    await tab.agreeTo('Remove -team=a b');
    await tab.button('Remove -team=a b').waitFor({ state: 'detached' });
    await tab.field('Setting').selectOption('Description');
    await tab.field('New description').fill('For letters');
    await tab.press('Save the description');
    await tab.field('Setting').selectOption('Rotation');
    await tab.field('Days between rotations').fill('100');
    await tab.press('Rotate automatically');
    await tab.press('Remove every 100 days');
    const { aliases, tags, description, rotation } = await show();
    expect([aliases, tags, description, rotation]).toEqual([
      ['alias/filler-7'],
      {},
      'For letters',
      undefined,
    ]);
  });
});

test('a fault is added, seen firing, and cleared', async () => {
  await tab.go('faults');
  await tab.field('Action').fill('kms:Decript');
  await tab.button('Add the fault').click();
  const alert = tab.page.getByRole('alert');
  await tab.sees('Did you mean', alert);
  expect(await alert.innerText()).not.toMatch(/Keyspan[A-Z]|FaultAdd/);
  await tab.field('Action').fill('kms:GenerateRandom');
  await tab.press('Add the fault');
  await tab.sees('Armed', tab.panel('Injected faults'));
  await expect(run('keyspan call GenerateRandom \'{"NumberOfBytes":1}\'')).resolves.toContain(
    'Plaintext',
  );
  await tab.sees('Used up', tab.panel('Injected faults'));
  await tab.field('Target').selectOption((await listHsms())[0] ?? '');
  await tab.field('Operation').fill('insert');
  await tab.field('Effect').selectOption('crash');
  await runCommandOf('Add the fault');
  await tab.sees('kills the process', tab.panel('Injected faults'));
  await tab.expectAccessible();
  await tab.press('Clear all');
  expect(await scene.json('keyspan fault list --json')).toEqual([]);
});

describe('keys', () => {
  const rows = (): Locator => tab.page.locator('tbody tr');
  const names = (): Promise<string[]> => rows().getByRole('link').allInnerTexts();
  const sorted = (): Locator => tab.page.locator('th[aria-sort]');

  test('are sorted as a whole, newest first, and the address keeps the order', async () => {
    await run('keyspan key create --alias newest');
    await tab.go('keys');
    await expect.poll(async () => (await names())[0]).toBe('alias/newest');
    expect(await sorted().getAttribute('aria-sort')).toBe('descending');
    await tab.button('Key').click();
    const fillers = Array.from({ length: 50 }, (_, at) => `alias/filler-${at}`);
    await expect.poll(names).toEqual(['alias/abroad', ...fillers.slice(0, 49)]);
    await tab.button('Next').click();
    await expect
      .poll(names)
      .toEqual([fillers[49], 'alias/newest', 'alias/orders', 'alias/release']);
    await tab.sees('Rows 51 to 54');
    await tab.expectAccessible();
    await tab.button('Key').click();
    await tab.sees('Rows 1 to 50');
    await tab.page.reload();
    await expect.poll(async () => (await names())[0]).toBe('alias/release');
    expect(await sorted().innerText()).toBe('Key');
  });

  test('are not created if the alias is taken, and the form says so', async () => {
    await tab.go('keys?search=orders');
    await tab.button('New key').click();
    await tab.field('Alias').fill('aws/s3');
    await tab.sees('must not begin with aws/', tab.panel('New key'));
    await tab.field('Alias').fill('orders');
    const count = async (): Promise<number> => (await scene.json('keyspan key list --json')).length;
    const before = await count();
    await tab.button('Create the key').click();
    await tab.sees('alias/orders already names', tab.panel('New key').getByRole('alert'));
    expect(await tab.page.getByRole('alert').count()).toBe(1);
    expect(await count()).toBe(before);
    // an error outlives its form
    await tab.button('New key').click();
    await tab.sees('alias/orders already names', tab.page.locator('.command-bar'));
  });

  test('show the constraints of their grants, in a list that can be sorted and filtered', async () => {
    const { arn } = await scene.json('keyspan key show filler-1 --json');
    for (const [Name, Constraints] of [
      ['g10', { EncryptionContextEquals: { table: 'invoices' } }],
      ['g9', { EncryptionContextSubset: { tenant: 'acme' } }],
    ] as const) {
      const grant = {
        KeyId: arn,
        GranteePrincipal: ROOT,
        Operations: ['Decrypt'],
        Name,
        Constraints,
      };
      await run(`keyspan call CreateGrant '${JSON.stringify(grant)}'`);
    }
    const grants = (): Promise<string[]> =>
      tab.panel('Grants').locator('tbody tr').allTextContents();
    const nine = 'rootDecryptif context includes tenant=acmeg9';
    const ten = 'rootDecryptif context is table=invoicesg10';
    await tab.go('keys?key=filler-1&grants.sort=Name');
    await expect.poll(grants).toEqual([nine, ten]);
    await tab.button('Name').click();
    await expect.poll(grants).toEqual([ten, nine]);
    await tab.field('Filter Grants').fill('ACME decrypt');
    await tab.sees('1 of 2 grants');
    expect(await grants()).toEqual([nine]);
    expect(tab.page.url()).toContain('grants.sort=-Name&grants.filter=ACME+decrypt');
  });

  test('are found by id, alias or ARN', async () => {
    await tab.go('keys?search=nothing');
    await tab.sees('No key matches');
    const { id } = await scene.json('keyspan key show release --json');
    const { arn } = await scene.json('keyspan key show orders --json');
    for (const [search, alias] of [
      [id, 'release'],
      ['alias/filler-49', 'filler-49'],
      [arn, 'orders'],
    ]) {
      await tab.field('Search').fill(search);
      await expect.poll(names).toEqual([`alias/${alias}`]);
    }
  });

  test('show their materials, and which HSMs hold each', async () => {
    const [, , down = ''] = await listHsms();
    await tab.go('keys?key=alias/orders');
    await tab.sees('role/billing', tab.panel('Grants'));
    await run(`keyspan hsm kill ${down}`);
    await tab.press('Rotate now');
    const materials = tab.panel('Key materials').locator('tbody tr');
    await expect
      .poll(() => materials.allTextContents())
      .toEqual([
        expect.stringMatching(/Current.*HeldHeldUnknown, KILLED$/),
        expect.stringMatching(/Not current.*HeldHeldUnknown, KILLED$/),
      ]);
    await tab.expectAccessible();
    await run(`keyspan hsm start ${down}`);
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
    await tab.sees('KMSInvalidSignatureException', tab.panel('Try it').getByRole('alert'));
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
    await run('keyspan load stop');
    await runCommandOf('Rotate now');
    await runCommandOf('Schedule deletion');
    await tab.press('Cancel deletion');
    await runCommandOf('Enable');
    await tab.press('Disable');
    await tab.sees('Disabled', heading());
    expect(await tab.panel('Key materials').locator('tbody tr').count()).toBe(2);
  });

  test('are destroyed when the clock is advanced to their date', async () => {
    await run('keyspan key delete filler-0 --days 7');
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
