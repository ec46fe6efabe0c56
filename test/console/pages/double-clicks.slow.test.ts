// @module-tag chrome
// @module-tag long
import { setTimeout as sleep } from 'node:timers/promises';
import type { Locator } from 'playwright-core';
import { beforeAll, expect, onTestFinished, test } from 'vitest';
import { CONSOLE_VIEWS } from '../../../src/protocol/console/api.js';
import { SEQUENCES } from '../../../src/protocol/console/sequences.js';
import { OPERATOR_ACTIONS } from '../../../src/protocol/keyspan/operator.js';
import type { ConsolePage } from '../../support/daemon/console-page.js';
import { ConsoleSuite } from '../../support/daemon/console-suite.js';
import { MANY_STEPS } from '../../support/step.js';

const suite = new ConsoleSuite();
let tab: ConsolePage;

beforeAll(() => void ({ tab } = suite));

const CHANGES = Object.entries({ ...OPERATOR_ACTIONS, ...CONSOLE_VIEWS })
  .filter(([, declared]) => 'console' in declared && declared.console === 'button')
  .map(([name]) => name)
  .concat(Object.keys(SEQUENCES));

/** Two clicks that the system takes for a double click, and two that it does not. */
async function clickTwice(button: Locator, isDouble: boolean): Promise<void> {
  if (isDouble) return await button.dblclick({ delay: 50 });
  await button.hover();
  const { mouse } = tab.page;
  // sent together, because a busy machine would put more than a moment between them
  await Promise.all([mouse.down(), mouse.up(), mouse.down(), mouse.up()]);
}

test('no button of any page acts twice', MANY_STEPS, async () => {
  const { page } = tab;
  const [backup] = await suite.scene.json('keyspan backup list --json');
  const sent: string[] = [];
  // a change that fails at once leaves its button ready for the second click
  await page.route(new RegExp(`/api/(${CHANGES.join('|')})$`), (route) => {
    sent.push(route.request().url());
    return route.fulfill({ status: 409, json: { error: { code: 'Held', message: 'Held.' } } });
  });
  onTestFinished(() => page.unrouteAll());
  const views = [...(await tab.listPages()), 'keys?key=alias/orders', `backups?id=${backup.id}`];
  let pressed = 0;
  for (const view of views) {
    await tab.go(view);
    await page.locator('h1').waitFor();
    await sleep(500);
    // the Review page begins with a review
    sent.length = 0;
    const buttons = page.locator('main button[aria-description][data-looks-usable]:visible');
    const seen = new Set<string | null>();
    for (const button of await buttons.all()) {
      const name = await button.textContent();
      if (seen.has(name)) continue;
      seen.add(name);
      await button.click({ trial: true });
      const element = await button.elementHandle();
      await clickTwice(button, pressed % 2 === 0);
      await sleep(150);
      // a question may have to ask the daemon first
      await page.waitForFunction(
        (one) => !one?.isConnected || one.hasAttribute('data-looks-usable'),
        element,
      );
      const dialog = page.locator('dialog');
      const isAsking = await dialog.isVisible();
      expect(isAsking ? sent : [], `${name} on ${view}, before the answer`).toEqual([]);
      if (isAsking) {
        await dialog.locator('.danger').dblclick({ delay: 50 });
        await sleep(150);
      }
      expect(sent.length, `${name} on ${view}`).toBeLessThanOrEqual(1);
      pressed += sent.splice(0).length;
    }
  }
  expect(pressed).toBeGreaterThan(15);
});

test('the second click does not act on what has moved under the pointer', async () => {
  await suite.run('keyspan key tag orders a=1 b=2');
  await tab.go('keys?key=alias/orders');
  await tab.field('Setting').selectOption('Tags');
  // this is slower than any pause of the page, but the system still calls it a double click
  await tab.agreeTo('Remove a=1');
  await tab.button('Remove a=1').waitFor({ state: 'detached' });
  await tab.button('Remove b=2').click({ trial: true });
  await tab.page.mouse.down({ clickCount: 2 });
  await tab.page.mouse.up({ clickCount: 2 });
  await tab.button('Disable').dblclick({ delay: 100 });
  await tab.button('Enable').click({ trial: true });
  expect(await suite.scene.json('keyspan key show orders --json')).toMatchObject({
    state: 'Disabled',
    tags: { b: '2' },
  });
});
