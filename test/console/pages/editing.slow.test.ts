// What is typed is not lost, and what is shown is about the text on the screen.
// @module-tag chrome
import { beforeAll, describe, expect, test } from 'vitest';
import type { ConsolePage } from '../../support/daemon/console-page.js';
import { ConsoleSuite } from '../../support/daemon/console-suite.js';

const suite = new ConsoleSuite();
const { run } = suite;
let tab: ConsolePage;

beforeAll(() => void ({ tab } = suite));

const readStorage = (): Promise<string> =>
  tab.page.evaluate('JSON.stringify([sessionStorage, localStorage])');

/** The message that is attached to a field as its error. */
const problemOf = (label: string) =>
  expect.poll(
    async () => {
      const id = await tab.field(label).getAttribute('aria-describedby');
      return id && (await tab.page.locator(`[id="${id}"]`).textContent());
    },
    { timeout: 20_000 },
  );

describe('a key policy', () => {
  const LABEL = 'Edit it, and the decision follows before you save';
  const open = async (principal = ''): Promise<string> => {
    await tab.go(`access?key=orders&action=kms:Decrypt&principal=${principal}`);
    await tab.sees(/^Saved$/);
    return await tab.field(LABEL).inputValue();
  };

  test.each([
    ['"kms:Encrypt",', '"kms:Encrypt"', /line \d+, column \d+: a comma is missing/],
    ['"kms:Encrypt"', '“kms:Encrypt”', /line \d+, column \d+: these are typographic quotes/],
    ['"invoices"', '"“invoices”"', /line \d+, column \d+: KMS takes only characters/],
  ])('with %s as %s has no decision, and says where the mistake is', async (from, to, error) => {
    await tab.field(LABEL).fill((await open()).replace(from, to));
    await problemOf(LABEL).toMatch(error);
    await tab.sees('There is no decision', tab.panel('Decision'));
    expect(await tab.page.getByRole('alert').count()).toBe(1);
    await tab.button('Discard').click();
  });

  test('gets remarks on a missing role and a mistyped action', async () => {
    const saved = await open();
    await tab
      .field(LABEL)
      .fill(saved.replace('role/billing', 'role/ap').replace('Encrypt"', 'Decrpyt"'));
    await tab.sees('names the missing role/ap');
    await tab.sees('Did you mean kms:Decrypt?');
    await tab.button('Discard').click();
  });

  test('is offered a statement that names the role, and not a session', async () => {
    await open('role/billing');
    await tab.button('Allow it in the key policy instead').click();
    await tab.sees('Allowed with your edit');
    const { Statement } = JSON.parse(await tab.field(LABEL).inputValue());
    expect(Statement.at(-1).Principal).toEqual({ AWS: 'arn:aws:iam::123456789012:role/billing' });
    await tab.button('Discard').click();
  });

  test("survives a reload, and never overwrites someone else's change unasked", async () => {
    const saved = await open();
    const [mine, theirs] = ['Mine', 'Theirs'].map((sid) => saved.replace('Invoices', sid));
    await tab.field(LABEL).fill(mine!);
    await tab.go('keys');
    await tab.page.reload();
    const params = JSON.stringify({
      KeyId: '00000000-6c0e-4a7d-9b35-e81f02c4d6a0',
      Policy: theirs,
    });
    await run(`keyspan call PutKeyPolicy '${params}'`);
    await tab.go('access?key=orders');
    await tab.sees('Someone has changed the policy');
    expect(await tab.field(LABEL).inputValue()).toBe(mine);
    await tab.expectAccessible();
    await tab.button('Save the policy').click();
    await tab.sees('nothing was saved');
    expect(await run('keyspan key show orders --json')).toContain('Theirs');
    await tab.button('Let mine replace it').click();
    await tab.press('Save the policy');
    expect(await run('keyspan key show orders --json')).toContain('Mine');
  });
});

test("a result goes when its request is repeated, and Access names the key's state", async () => {
  await tab.go('keys?key=alias/release');
  await tab.press('Sign');
  await tab.press('Verify');
  await tab.field('Message').fill('another message');
  await tab.button('Verify').click();
  await problemOf('Signature, in base64').toContain('not made from that message');
  await tab.press('Sign');
  await tab.press('Verify');
  await tab.sees(/^Valid$/);
  await tab.press('Disable');
  await tab.button('Verify').click();
  await tab.sees('DisabledException');
  expect(await tab.page.getByText(/^Valid$/).count()).toBe(0);
  expect(await readStorage()).not.toContain('another message');
  await tab.go('access?key=release&action=kms:Sign');
  await tab.sees("Allowed, but refused for the key's state");
  await tab.sees('is disabled.', tab.panel('Decision'));
});

test('Access keeps its fields after a visit to another page through the navigation', async () => {
  const typed = { Principal: 'role/billing', Action: 'kms:Encrypt', Key: 'orders' };
  const navigate = async (name: string): Promise<void> => {
    await tab.page.locator('.sidebar').getByRole('link', { name, exact: true }).click();
    await tab.page.getByRole('heading', { level: 1, name, exact: true }).waitFor();
  };
  await tab.go('access');
  for (const [label, text] of Object.entries(typed)) await tab.field(label).fill(text);
  await navigate('Clock');
  await navigate('Access');
  const values = Object.keys(typed).map((label) => tab.field(label).inputValue());
  expect(await Promise.all(values)).toEqual(Object.values(typed));
});

test('a draft survives another page until it is sent, but a password does not', async () => {
  const openForm = async (): Promise<void> => {
    await tab.go('users');
    await tab.button('New user').click();
  };
  await openForm();
  await tab.field('Name').fill('a-b');
  await problemOf('Name').toContain('digits and _');
  await tab.field('Name').fill('dora');
  await tab.field('Role').selectOption('admin');
  await tab.field('Password').fill('typed-password');
  await tab.button('Show Password').click();
  expect(await tab.field('Password').getAttribute('type')).toBe('text');
  await tab.field('Password of the admin').fill('a-wrong-guess');
  await tab.button('Create the user').click();
  await problemOf('Password of the admin').toContain('lock the admin');
  expect(await readStorage()).not.toMatch(/typed-password|wrong-guess/);

  await tab.go('keys');
  await openForm();
  const values = ['Name', 'Role', 'Password'].map((label) => tab.field(label).inputValue());
  expect(await Promise.all(values)).toEqual(['dora', 'admin', '']);
  const { admin } = await suite.scene.json('keyspan credentials --json');
  await tab.field('Password').fill('typed-password');
  await tab.field('Password of the admin').fill(admin.password);
  await tab.press('Create the user');
  await openForm();
  expect(await tab.field('Name').inputValue()).toBe('');
});

test.each([
  ['Proxy endpoint', 'https://example.com/', 'no slash after it'],
  ['URI path', 'kms/xks/v1', 'begins with /'],
  ['Access key id', 'akid', 'A to Z, and 2 to 7'],
  ['Secret access key', `${'a'.repeat(43)} `, 'no spaces'],
])('the field %s says what it allows', async (label, text, message) => {
  await tab.go('keys');
  await tab.go('key-stores');
  await tab.button('New key store').click();
  await tab.field('Kind').selectOption('external');
  await tab.field(label).fill(text);
  await problemOf(label).toContain(message);
});

test('C copies the command that the bar shows', async () => {
  await tab.go('keys?key=alias/orders');
  await tab.button('Disable').focus();
  await tab.button('Rotate now').hover();
  await tab.page.mouse.move(0, 0);
  await tab.sees('keyspan key rotate', tab.page.locator('.command-line'));
  await tab.page.keyboard.press('c');
  await tab.sees('Copied');
  expect(await tab.page.evaluate('navigator.clipboard.readText()')).toContain('key rotate');
});

test('a new tab is signed in, and all tabs say when the console is closed', async () => {
  const context = await suite.browser.newContext();
  const first = await context.newPage();
  await first.goto(suite.url);
  const [second] = await Promise.all([
    context.waitForEvent('page'),
    first.getByRole('link', { name: 'Clock' }).click({ modifiers: ['ControlOrMeta'] }),
  ]);
  await second.getByRole('heading', { name: 'Clock', exact: true }).waitFor();
  await run('keyspan console --close');
  for (const page of [first, second]) await page.getByText('The console was closed').waitFor();
});
