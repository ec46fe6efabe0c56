// @module-tag long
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

test('the heading is green only while all HSMs of the cluster are active', async () => {
  const { tab, run, listHsms, heading } = suite;
  const [first = '', ...others] = await listHsms();
  const expectBadge = (tone: string, words: string) =>
    expect
      .poll(() => heading().locator(`.mark.${tone}`).allInnerTexts(), { timeout: 10_000 })
      .toEqual([words]);
  await tab.go('cluster');
  await run([first, ...others].map((id) => `keyspan hsm start ${id}`).join('\n'));
  await expectBadge('ok', 'ACTIVE');
  await run(`keyspan hsm kill ${first}`);
  await expectBadge('warn', 'ACTIVE, but degraded');
  await run(others.map((id) => `keyspan hsm kill ${id}`).join('\n'));
  await expectBadge('bad', 'ACTIVE, but unavailable');
  const id = (await run('keyspan cluster create --initialize --hsms 1 2> /dev/null')).trim();
  await tab.go(`initialization?cluster=${id}`);
  await expectBadge('ok', 'ACTIVE');
  await run(`keyspan hsm kill a --cluster ${id}`);
  await expectBadge('bad', 'ACTIVE, but unavailable');
  await tab.sees('The cluster is ACTIVE, but unavailable.', tab.page.locator('.notice.bad'));
});
