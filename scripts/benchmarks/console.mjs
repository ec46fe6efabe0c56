// Measures what an open web console costs the daemon's clients, and how the page bears 10,000 keys
// and as many requests as the daemon can serve. Chromium runs on the same machine.
import { launchChromium } from '../testing/chromium.mjs';
import { median, middle } from './figures.mjs';
import { aliasName, startHomeWithKeys } from './kms.mjs';

const ROUNDS = 7;
const ROUND = { inflight: 64, milliseconds: 3_000 };
const KEYS = 10_000;
/** longer than the history that the Cluster page keeps, so that nothing grows by design */
const WARM_UP_MS = 65_000;
const PAGE_MS = 60_000;
const HEAP_GROWTH_MAX = 1.25;

async function openPage(browser, url) {
  const page = await browser.newPage({ viewport: { width: 1280, height: 800 } });
  await page.goto(url);
  await page.getByText('Active HSMs').waitFor();
  return page;
}

/** Compares `encrypt` while the Cluster page is open with `encrypt` while the console is closed. */
export async function openConsole({ cli, connect, newKey, rate }) {
  const [browser, client] = [await launchChromium(), await connect()];
  const KeyId = await newKey(client);
  const rounds = [];
  try {
    await rate(client, KeyId, ROUND);
    for (let round = 0; round < ROUNDS; round += 1) {
      const reference = await rate(client, KeyId, ROUND);
      const page = await openPage(browser, cli('console', '--url').trim());
      // the browser is still busy with loading the page
      await rate(client, KeyId, ROUND);
      const value = await rate(client, KeyId, ROUND);
      await page.close();
      cli('console', '--close');
      await rate(client, KeyId, { ...ROUND, milliseconds: 1_000 });
      rounds.push({ value, reference, ratio: value / reference });
    }
  } finally {
    await Promise.all([browser.close(), client.close()]);
  }
  return middle('console', 'operations/s', rounds);
}

/** Runs in the page: notes the longest time that a timer, and so any input, had to wait. */
const WATCH_DELAYS = `{
  globalThis.longestDelayMs = 0;
  let last = performance.now();
  setInterval(() => {
    longestDelayMs = Math.max(longestDelayMs, performance.now() - last - 50);
    last = performance.now();
  }, 50);
}`;

async function readHeapMb(page) {
  const session = await page.context().newCDPSession(page);
  await session.send('HeapProfiler.collectGarbage');
  const { usedSize, embedderHeapUsedSize = 0 } = await session.send('Runtime.getHeapUsage');
  await session.detach();
  return (usedSize + embedderHeapUsedSize) / 2 ** 20;
}

/** Shows one page under load, and compares its memory before and after. */
async function watchPage(page, route, load) {
  await page.evaluate(`location.hash = '#/${route}'`);
  await load(WARM_UP_MS);
  const reference = await readHeapMb(page);
  await page.evaluate('longestDelayMs = 0');
  const perSecond = await load(PAGE_MS);
  const delayMs = await page.evaluate('longestDelayMs');
  const value = await readHeapMb(page);
  const [name, ratio] = [`page ${route}`, value / reference];
  const line =
    `${name.padEnd(13)} ${reference.toFixed(2)} MB, a minute later ${value.toFixed(2)} MB; ` +
    `longest delay ${delayMs.toFixed(0)} ms at ${perSecond.toFixed(0)} requests/s`;
  const problems = ratio > HEAP_GROWTH_MAX ? [`The memory of ${name} grows.`] : [];
  const figure = { name, unit: 'MB', value, reference, ratio, delayMs, perSecond };
  return { ...figure, problems, lines: [line, ...problems] };
}

/** Runs in the page, because Playwright's own waiting checks too seldom. */
const waitForKey = (alias) => `new Promise(function check(resolve) {
  if (document.querySelector('tbody')?.textContent.startsWith('${alias}')) resolve();
  else setTimeout(check, 5, resolve);
})`;

/** The time from typing an alias until its key is listed, including the pause after typing. */
async function timeSearch(page) {
  const samples = [];
  for (let at = KEYS / 10; at < KEYS; at += KEYS / 10) {
    const begin = performance.now();
    await page.getByLabel('Search').fill(aliasName(at));
    await page.evaluate(waitForKey(aliasName(at)));
    samples.push(performance.now() - begin);
  }
  const [name, value] = ['page search', median(samples)];
  return { name, unit: 'ms', value, lines: [`${name.padEnd(13)} ${value.toFixed(0)} ms`] };
}

export async function busyConsole({ root, cli, connect, rate }) {
  const { home } = startHomeWithKeys(KEYS, { root, cli });
  const [browser, client] = [await launchChromium(), await connect(home)];
  const load = (milliseconds) => rate(client, aliasName(0), { ...ROUND, milliseconds });
  const figures = [];
  try {
    const page = await openPage(browser, cli(home, 'console', '--url').trim());
    await page.evaluate(WATCH_DELAYS);
    for (const route of ['cluster', 'audit', 'keys'])
      figures.push(await watchPage(page, route, load));
    figures.push(await timeSearch(page));
  } finally {
    await Promise.all([browser.close(), client.close()]);
    cli(home, 'down', '--delete');
  }
  return figures;
}
