// @module-tag chrome
// @module-tag long
import { expect, test } from 'vitest';
import { ConsoleSuite } from '../../support/daemon/console-suite.js';

const suite = new ConsoleSuite(3);
const { run } = suite;

const dialog = () => suite.tab.page.getByRole('dialog');
const outcome = () => suite.tab.page.getByRole('status').filter({ hasText: 'The clock was moved' });
const agree = (verb: string) => dialog().getByRole('button', { name: verb }).click();
const takeBackup = async (): Promise<string> =>
  (await suite.scene.json('keyspan backup create --json')).id;
const listBackups = async (): Promise<string[]> =>
  (await suite.scene.json('keyspan backup list --json')).map(({ id }) => id);

async function advance(days: string): Promise<void> {
  await suite.tab.field('Amount').fill(days);
  await suite.tab.button('Advance the clock').click();
}

test('a huge amount gets a message beside its field', async () => {
  const { tab } = suite;
  await tab.go('clock');
  await advance('99999999999999999999999');
  await tab.sees('at most 18,262 days', tab.page.locator('.field').getByRole('alert'));
  expect((await suite.scene.json('keyspan clock show --json')).offsetMs).toBe(0);
});

test('a move that destroys nothing asks nothing', async () => {
  await advance('1');
  await suite.tab.sees('Nothing was destroyed', outcome());
  await suite.tab.button('Reset').click();
  await suite.tab.sees(/^None$/);
});

test('a reset that moves the clock forward lists its losses', async () => {
  const { tab } = suite;
  await run('keyspan clock advance --force -- -10d; keyspan key delete filler-0 --days 7');
  await tab.sees(/behind$/);
  await tab.button('Reset').click();
  await tab.sees('alias/filler-0', dialog());
  await agree('Reset');
  await tab.sees('alias/filler-0', outcome());
});

test('the clock stays if more would go than was listed', async () => {
  const { tab } = suite;
  await run('keyspan key delete filler-1 --days 7');
  await advance('8');
  await tab.sees('alias/filler-1', dialog());
  await run('keyspan key delete filler-2 --days 7');
  await agree('Advance');
  await tab.sees('what it would destroy has just changed');
  expect((await suite.scene.json('keyspan clock show --json')).offsetMs).toBe(0);
});

test('the clock stays if someone else has moved it since the question', async () => {
  await advance('8');
  await suite.tab.sees('alias/filler-2', dialog());
  await run('keyspan clock advance 1d');
  await agree('Advance');
  await suite.tab.sees('someone else has just moved it');
  await run('keyspan clock reset --force');
  expect(await run('keyspan key show filler-2')).toContain('PendingDeletion');
});

test('a backup shows its end, and can be kept', async () => {
  const { tab } = suite;
  const [kept, deleted] = [await takeBackup(), await takeBackup()];
  await tab.go(`backups?id=${kept}`);
  await tab.sees(/\d UTC/, tab.panel('Retention'));
  await tab.press('Keep it');
  await tab.sees(/^Never$/, tab.panel('Retention'));
  await tab.expectAccessible();
  await tab.go(`backups?id=${deleted}`);
  await tab.button('Delete').click();
  await agree('Delete');
  await tab.sees('Purge', tab.panel('Retention'));
  await tab.go('clock');
  await tab.button(`Advance to this: Deleted backup is purged, ${deleted}`).click();
  await tab.sees(deleted, dialog());
  await dialog().getByRole('button', { name: 'Cancel' }).click();
});

test('the commands that keep a backup do the same', { tags: 'aws-cli' }, async () => {
  await suite.tab.go(`backups?id=${await takeBackup()}`);
  await suite.runCommandOf('Keep it');
  await suite.runCommandOf('Let it expire');
  await suite.tab.sees('Not set');
});

test('the backups that are listed are the ones that go', async () => {
  const { tab } = suite;
  const expiring = await takeBackup();
  await tab.go('clock');
  await tab.button(`Advance to this: Backup expires, ${expiring}`).waitFor();
  const before = await listBackups();
  await advance('130');
  await tab.sees(expiring, dialog());
  await tab.expectAccessible();
  const listed = await dialog()
    .getByText(/^backup-/)
    .allTextContents();
  const totals = `2 keys and ${listed.length} backups`;
  expect
    .soft(await dialog().getByRole('heading').innerText())
    .toBe(`Advance the clock by 130d, and destroy ${totals}?`);
  await agree('Advance');
  await tab.sees('alias/filler-2', outcome());
  expect.soft(await outcome().innerText()).toContain(`That has destroyed ${totals}:`);
  expect(
    await outcome()
      .getByText(/^backup-/)
      .allTextContents(),
  ).toEqual(listed);
  await tab.expectAccessible();
  const listGone = async (): Promise<string[]> => {
    const left = await listBackups();
    return before.filter((id) => !left.includes(id)).sort();
  };
  await expect.poll(listGone, { timeout: 30_000 }).toEqual(listed.toSorted());
  expect(listed).toHaveLength(before.length - 1);
});

test('after a reset, the backup that was taken last is the latest', async () => {
  const { tab, scene } = suite;
  await takeBackup();
  await run('keyspan clock reset --force');
  const latest = await takeBackup();
  expect((await listBackups()).at(-1)).toBe(latest);
  for (const target of ['--save evidence', 'evidence']) {
    const { summary } = await scene.json(`keyspan cluster review ${target} --json || true`);
    expect(summary['latest backup']).toContain(latest);
  }
  await tab.go('review');
  await tab.sees(latest);
  await tab.go('backups');
  await suite.link(latest).waitFor();
  const first = tab.page.locator('tbody tr').first();
  expect(await first.textContent()).toContain(latest);
  await tab.expectAccessible();
  await tab.page.setViewportSize({ width: 360, height: 800 });
  await tab.sees(/^\d{4}-\d\d-\d\d /, first);
  await tab.sees('Expires on', first);
});
