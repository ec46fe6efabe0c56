// What is typed is not lost, and what is shown is about the text on the screen.
// @module-tag chrome
// @module-tag long
import { beforeAll, describe, expect, test } from 'vitest';
import { findHome } from '../../../src/home/find-home.js';
import { callOperator } from '../../../src/installation/operator-client.js';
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

const valueOf = (label: string) =>
  expect.poll(() => tab.field(label).inputValue(), { timeout: 20_000 });

const dialogs = () => expect.poll(() => tab.page.getByRole('dialog').count(), { timeout: 20_000 });

/** Presses a button, and does something before its KMS request reaches the daemon. */
async function pressAndMeanwhile(button: string, act: () => Promise<unknown>): Promise<void> {
  await tab.page.route('**/api/KmsCall', (route) => act().then(() => route.continue()), {
    times: 1,
  });
  await tab.button(button).click();
  await tab.sees(/^(Done|Failed)$/, tab.page.locator('.command-line'));
}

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
    ['"StringEquals"', '"StringEqual"', /Statement 2 .*"StringEqual"/],
  ])('with %s as %s has no decision, and says where the mistake is', async (from, to, error) => {
    await tab.field(LABEL).fill((await open()).replace(from, to));
    await problemOf(LABEL).toMatch(error);
    await tab.sees('There is no decision', tab.panel('Decision'));
    expect(await tab.page.getByRole('alert').count()).toBe(1);
    await tab.agreeTo('Discard');
  });

  test('gets remarks on a missing role and a mistyped action', async () => {
    const saved = await open();
    await tab
      .field(LABEL)
      .fill(saved.replace('role/billing', 'role/ap').replace('Encrypt"', 'Decrpyt"'));
    await tab.sees('names the missing role/ap', tab.panel('Decision'));
    await tab.sees('Did you mean kms:Decrypt?');
    await tab.agreeTo('Discard');
  });

  test('is offered a statement that names the role, and not a session', async () => {
    await open('role/billing');
    await tab.button('Allow it in the key policy instead').click();
    await tab.sees('Allowed with your edit');
    const { Statement } = JSON.parse(await tab.field(LABEL).inputValue());
    expect(Statement.at(-1).Principal).toEqual({ AWS: 'arn:aws:iam::123456789012:role/billing' });
    await tab.agreeTo('Discard');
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

describe.each([
  ['policy', 'access?key=abroad-arn', 'Edit it, and the decision follows before you save'],
  ['description', 'keys?key=abroad-arn', 'New description'],
])('a %s that is being saved', (noun, route, label) => {
  const KeyId = 'arn:aws:kms:eu-west-1:444455556666:key/00000002-6c0e-4a7d-9b35-e81f02c4d6a0';
  const Statement = { Effect: 'Allow', Principal: '*', Action: 'kms:*', Resource: '*' };
  const write = (Id: string): string =>
    noun === 'policy' ? JSON.stringify({ Id, Statement }, null, 2) : Id;
  const readStored = async () => (await suite.scene.json(`keyspan key show ${KeyId} --json`))[noun];

  beforeAll(async () => {
    await tab.go(route.replace('abroad-arn', KeyId));
    if (noun === 'description') await tab.field('Setting').selectOption('Description');
  });

  test('keeps what is typed meanwhile', async () => {
    await tab.field(label).fill(write('sent'));
    await pressAndMeanwhile(`Save the ${noun}`, () => tab.field(label).fill(write('later')));
    expect(await readStored()).toBe(write('sent'));
    expect(await tab.field(label).inputValue()).toBe(write('later'));
    await tab.press(`Save the ${noun}`);
    expect(await readStored()).toBe(write('later'));
  });

  test('does not overwrite a change that arrives just before it', async () => {
    const [action, field] =
      noun === 'policy' ? ['PutKeyPolicy', 'Policy'] : ['UpdateKeyDescription', 'Description'];
    const params = JSON.stringify({ KeyId, [field]: write('theirs') });
    const caller = '--as arn:aws:iam::444455556666:root --region eu-west-1';
    await tab.field(label).fill(write('mine'));
    await pressAndMeanwhile(`Save the ${noun}`, () =>
      suite.scene.run(`keyspan call ${action} '${params}' ${caller}`),
    );
    expect(await readStored()).toBe(write('theirs'));
    await tab.sees(`Someone has changed the ${noun}`);
    expect(await tab.field(label).inputValue()).toBe(write('mine'));
    await tab.agreeTo('Take theirs');
    await valueOf(label).toBe(write('theirs'));
  });
});

test('a request that cannot compare a text is refused one', async () => {
  const request = { action: 'ListKeys', params: {}, replaces: '' };
  const sent = callOperator(findHome(suite.scene.installation.home), 'KmsCall', request);
  await expect(sent).rejects.toMatchObject({ code: 'KeyspanUsage' });
});

test('removing an alias and discarding a draft ask first', async () => {
  await run('keyspan key create --alias doomed');
  await tab.go('access?key=doomed');
  await tab.panel('Key policy').getByRole('textbox').first().fill('{"my": "draft"}');
  await tab.button('Discard').click();
  await dialogs().toBe(1);
  await tab.button('Cancel').click();
  await tab.sees('Edited, and not saved');
  await tab.go('keys?key=alias/doomed');
  await tab.button('Remove alias/doomed').click();
  await dialogs().toBe(1);
  await tab.button('Cancel').click();
  expect(await run('keyspan key list')).toContain('doomed');
  await tab.agreeTo('Remove alias/doomed');
  await tab.button('Remove alias/doomed').waitFor({ state: 'detached' });
});

test('an alias that has just moved to another key is not removed', async () => {
  const { id } = await suite.scene.json('keyspan key create --json');
  await run('keyspan key create --alias moving');
  await tab.go('keys?key=alias/moving');
  await tab.button('Remove alias/moving').click();
  const params = JSON.stringify({ AliasName: 'alias/moving', TargetKeyId: id });
  await pressAndMeanwhile('Remove', () => suite.scene.run(`keyspan call UpdateAlias '${params}'`));
  expect(await run(`keyspan key show ${id}`)).toContain('alias/moving');
});

test("a key's page follows the key, and a failed Encrypt keeps the earlier output", async () => {
  const { id } = await suite.scene.json('keyspan key create --json');
  await tab.go(`keys?key=${id}`);
  await tab.field('Setting').selectOption('Rotation');
  await tab.press('Encrypt');
  await tab.press('Decrypt');
  const earlier = await tab.field('CiphertextBlob, in base64').inputValue();
  await run(`keyspan key rotate ${id} --every 120; keyspan key disable ${id}`);
  await tab.button('Enable').waitFor();
  await tab.button('Encrypt').click();
  await tab.sees('DisabledException');
  expect.soft(await tab.field('CiphertextBlob, in base64').inputValue()).toBe(earlier);
  expect.soft(await tab.page.getByText('Decrypted:').count()).toBe(0);
  expect.soft(await tab.field('Days between rotations').inputValue()).toBe('120');
});

test('a chosen spec is restored, or else becomes empty', async () => {
  const openForm = async (): Promise<void> => {
    await tab.go('access');
    await tab.go('keys');
    await tab.button('New key').click();
  };
  await openForm();
  await tab.field('Usage').selectOption('mac');
  await valueOf('Spec').toBe('HMAC_256');
  await tab.field('Spec').selectOption('HMAC_512');
  await openForm();
  await valueOf('Spec').toBe('HMAC_512');
  await tab.field('Usage').selectOption('sign');
  await problemOf('Spec').toContain('HMAC_512 does not fit this usage');
  await valueOf('Spec').toBe('');
  await tab.field('Usage').selectOption('mac');
  await tab.press('Create the key');
  await tab.sees('HMAC_512', tab.panel('Overview'));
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

describe('with two admins', () => {
  beforeAll(async () => {
    const { admin } = await suite.scene.json('keyspan credentials --json');
    await run(`CLOUDHSM_ROLE=admin CLOUDHSM_PIN='admin:${admin.password}' cloudhsm-cli \\
    user create --username second --role admin --password second-password`);
  });

  test('a form gets no draft of another form, and names a colon in a password', async () => {
    const adminOf = (title: string) => tab.panel(title).getByLabel('Admin', { exact: true });
    await tab.go('users?user=second');
    await adminOf('Password').selectOption('second');
    await tab.page.reload();
    await expect.poll(() => adminOf('Password').inputValue(), { timeout: 20_000 }).toBe('second');
    expect.soft(await adminOf('Deletion').inputValue()).not.toBe('second');
    await tab.field('New password').fill('with:a-colon');
    await problemOf('New password').toContain('colon');
  });

  test('a locked admin leaves the choice empty, and no other admin gets the password', async () => {
    await tab.go('keys');
    await tab.go('users');
    await tab.button('New user').click();
    await valueOf('Admin').toBe('admin');
    await tab.field('Name').fill('erik');
    await tab.field('Password').fill('typed-password');
    await tab.field('Password of the admin').fill('a-wrong-guess');
    let attempts = 0;
    tab.page.on('request', (request) => (attempts += Number(request.url().endsWith('/AsAdmin'))));
    for (let guess = 0; guess < 5; guess += 1) {
      const answered = tab.page.waitForResponse('**/api/AsAdmin');
      await tab.button('Create the user').click();
      await answered;
    }
    await valueOf('Admin').toBe('');
    await problemOf('Admin').toContain('admin is locked');
    await tab.button('Create the user').click();
    await tab.expectAccessible();
    await tab.field('Admin').selectOption('second');
    await tab.field('Password of the admin').fill('second-password');
    await tab.press('Create the user');
    expect(attempts).toBe(6);
  });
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
