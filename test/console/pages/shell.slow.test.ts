// @module-tag chrome
import { beforeAll, describe, expect, test } from 'vitest';
import { findHome } from '../../../src/home/find-home.js';
import { callOperator } from '../../../src/installation/operator-client.js';
import { ConsolePage } from '../../support/daemon/console-page.js';
import { ConsoleSuite } from '../../support/daemon/console-suite.js';

const suite = new ConsoleSuite();
const { link, run } = suite;
let tab: ConsolePage;

beforeAll(() => void ({ tab } = suite));

/** 1.25 times what the console loaded when all its pages were in one file. */
const FIRST_PAGE_MAX_BYTES = 163_178;

test('the first page loads only what it needs', async () => {
  await tab.sees('Active HSMs');
  const files: [url: string, bytes: number][] = await tab.page.evaluate(`performance.getEntries()
    .filter(({ name, decodedBodySize }) => decodedBodySize && !name.includes('/api/'))
    .map(({ name, decodedBodySize }) => [name, decodedBodySize])`);
  const names = files.map(([url]) => url).join(' ');
  expect(names).toMatch(/cluster-page/);
  expect(names).not.toMatch(/keys-page/);
  expect(files.reduce((sum, [, bytes]) => sum + bytes, 0)).toBeLessThan(FIRST_PAGE_MAX_BYTES);
});

test('a page whose code cannot be loaded says so, and a reload brings it', async () => {
  await tab.page.route('**/clock-page-*.js', (route) => route.abort(), { times: 1 });
  await link('Clock').click();
  await tab.sees('This page could not be loaded', tab.page.getByRole('alert'));
  await tab.button('Reload').click();
  await tab.sees('Due next');
});

test('on a phone, the pages are behind a button', async () => {
  const laptop = tab.page.viewportSize() as { width: number; height: number };
  await tab.page.setViewportSize({ width: 390, height: 844 });
  await link('Access').waitFor({ state: 'hidden' });
  await tab.button('Menu').click();
  await link('Access').click();
  await tab.page.locator('h1:focus').getByText('Access').waitFor();
  expect(await link('Access').count()).toBe(0);
  await tab.page.setViewportSize(laptop);
});

test.each([
  ['access', 'Choose a key'],
  ['keys?view=users', 'Log in as a crypto-user'],
])('%s is accessible before anything is entered', async (route, text) => {
  await tab.go(route);
  await tab.sees(text);
  await tab.expectAccessible();
});

describe('signing in', () => {
  test('removes the secret from the address, and sets no cookie', async () => {
    expect(tab.page.url()).not.toContain('secret');
    expect(await tab.page.context().cookies()).toEqual([]);
  });

  test('is asked for without the secret, and with a wrong one', async () => {
    const stranger = await ConsolePage.open(suite.browser, new URL(suite.url).origin);
    await stranger.sees('Sign in from the command line');
    await stranger.expectAccessible();
    const refused = stranger.page.waitForResponse('**/api/live');
    await stranger.page.goto(suite.url.replace(/=.*/, '=wrong'));
    expect((await refused).status()).toBe(401);
    await stranger.sees('Sign in from the command line');
    await stranger.page.goto(suite.url);
    await stranger.sees('Active HSMs');
    expect(stranger.problems).toEqual([]);
    await stranger.page.close();
  });

  test('works once with a ticket, and then survives a reload', async () => {
    const home = findHome(suite.scene.installation.home);
    const { ticketUrl = '' } = await callOperator(home, 'ConsoleOpen', { withTicket: true });
    const first = await ConsolePage.open(suite.browser, ticketUrl);
    await first.sees('Active HSMs');
    expect(first.page.url()).not.toMatch(/ticket|secret/);
    await first.page.reload();
    await first.sees('Active HSMs');
    const second = await ConsolePage.open(suite.browser, ticketUrl);
    await second.sees('It works only once', second.page.getByRole('alert'));
    await second.expectAccessible();
    await first.page.goto(ticketUrl);
    await first.go('clock');
    await first.sees('Due next');
    expect([...first.problems, ...second.problems]).toEqual([]);
    await Promise.all([first.page.close(), second.page.close()]);
  });

  test('survives a restart of the daemon under an open page', async () => {
    await tab.go('keys?search=release');
    await link('alias/release').waitFor();
    await run('keyspan down');
    await tab.sees('The daemon does not answer.');
    expect(await link('alias/release').count()).toBe(1);
    await run('keyspan up --detach --port 0 && keyspan key create --alias release-2');
    await link('alias/release-2').click();
    await tab.press('Encrypt');
    expect(await tab.page.getByText('The daemon does not answer.').count()).toBe(0);
  });
});
