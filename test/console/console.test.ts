import type { Browser } from 'playwright-core';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { launchChromium } from '../../scripts/chromium.mjs';
import { ConsolePage, getConsoleUrl } from '../support/console-page.js';
import { Installation } from '../support/installation.js';

let installation: Installation;
let browser: Browser;
let tab: ConsolePage;

beforeAll(async () => {
  [installation, browser] = await Promise.all([Installation.up('--port', '0'), launchChromium()]);
  tab = await ConsolePage.open(browser, await getConsoleUrl(installation));
});

afterEach(() => expect(tab.problems.splice(0)).toEqual([]));

afterAll(async () => {
  await browser?.close();
  await installation?.[Symbol.asyncDispose]();
});

test('one button shows a failover', async () => {
  await tab.button('Start the load and kill an HSM').click();
  await tab.sees('no answer', tab.panel('Failovers'));
  await tab.sees('served', tab.panel('Failovers'));
});
