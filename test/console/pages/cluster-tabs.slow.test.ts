// @module-tag chrome
import { expect, test } from 'vitest';
import { ConsoleSuite } from '../../support/daemon/console-suite.js';

const suite = new ConsoleSuite();

test("an idle cluster's tab shows nothing of another cluster's requests", async () => {
  const { tab, run, listHsms } = suite;
  const [first = ''] = await listHsms();
  await run('keyspan cluster create --mode non-fips');
  const readFigures = async (): Promise<string[]> => {
    const figures = await tab.page.locator('.figures dd').allInnerTexts();
    return figures.slice(1).map((text) => text.trim());
  };
  await tab.go('cluster');
  await tab.press('Start the load and kill an HSM');
  await tab.sees('no answer', tab.panel('Failovers').locator('li').first());
  // a failover must stay with its cluster when the HSMs that served it are gone
  await run(`keyspan hsm remove ${first}`);
  await run(`! keyspan call DescribeKey '{"KeyId": "alias/none"}'`);
  await tab.sees('Show the errors');
  await expect.poll(async () => (await readFigures())[0]).not.toBe('0');

  await tab.page.getByRole('navigation', { name: 'Clusters' }).getByRole('link').last().click();
  await expect.poll(readFigures, { timeout: 10_000 }).toEqual(['0', '–', '0', '0']);
  await tab.sees('See a failover');
  await tab.sees('No requests yet');
  await tab.sees('None since the console was opened.');
  expect(await tab.page.locator('.topology .source').innerText()).toBe('Clients');
});
