// @module-tag chrome
// @module-tag long
import { beforeAll, expect, test } from 'vitest';
import { ConsoleSuite } from '../../support/daemon/console-suite.js';

const suite = new ConsoleSuite();
const RESTORE = 'Create a cluster from it';
/** A cluster's HSMs take a while to start. */
const PATIENCE = { timeout: 60_000 };
let backup = '';

beforeAll(async () => {
  backup = (await suite.scene.json('keyspan backup create --json')).id;
});

/** The states of the HSMs of each restored cluster. */
async function listRestored(): Promise<string[][]> {
  const { clusters = [] } = await suite.scene.json('keyspan status --json');
  return clusters.map(({ hsms }) => hsms.map(({ state }) => state));
}

async function startRestore(hsms: number): Promise<void> {
  const { tab } = suite;
  await tab.go(`backups?id=${backup}`);
  await tab.field('HSMs').selectOption(String(hsms));
  await Promise.all([tab.page.waitForRequest('**/ClusterRestore'), tab.button(RESTORE).click()]);
}

test('a reload does not stop the restore halfway', async () => {
  await startRestore(2);
  await expect.poll(listRestored, PATIENCE).toHaveLength(1);
  await suite.tab.page.reload();
  await expect.poll(listRestored, PATIENCE).toEqual([['ACTIVE', 'ACTIVE']]);
});

test('the console stays on the page that was opened meanwhile', async () => {
  const { tab } = suite;
  await startRestore(1);
  const answered = tab.page.waitForResponse('**/ClusterRestore');
  await suite.link('Clock').click();
  await answered;
  await tab.sees(/^Done$/);
  expect(tab.page.url()).toMatch(/#\/clock$/);
});

test('at the quota of HSMs, no cluster is left', async () => {
  const { tab, scene } = suite;
  const { clusters } = await scene.json('keyspan status --json');
  // leaves room for one HSM of the two
  const spare = 11 - clusters.flatMap(({ hsms }) => hsms).length;
  for (let at = 0; at < spare; at += 1)
    await scene.run(`keyspan hsm add --cluster ${clusters[0].id}`);
  await startRestore(2);
  await tab.sees('was deleted again', tab.panel('Restore'));
  expect(await listRestored()).toHaveLength(2);
});
