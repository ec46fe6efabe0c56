import { readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { IntentJournal } from '../../../../src/aws/s3/files/intents.js';
import { ObjectFiles } from '../../../../src/aws/s3/files/object-files.js';
import { put } from '../../../../src/aws/s3/records/record-store.js';
import { MemoryStore, type StoreContent } from '../../../../src/store/memory.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';

const [FIRST, SECOND, SETTLED] = ['01'.repeat(16), '02'.repeat(16), '03'.repeat(16)];

const commit = (store: Pick<MemoryStore, 'commit'>) =>
  store.commit({ compares: [], writes: [put('s3/bucket/letters', {})] });

/** A daemon is killed with an open intent. Its store was copied at several moments. */
async function crash() {
  const folder = join(temporaryDirectory(), 'intents');
  const store = new MemoryStore();
  const journal = new IntentJournal(folder, store);
  const beforeRun = store.content;
  await (await journal.record([SETTLED])).settle([SETTLED]);
  const duringRun = store.content;
  await commit(journal.observe(store));
  await journal.record([FIRST, SECOND]);
  return { folder, beforeRun, duringRun, last: store.content };
}

async function restart(folder: string, content: StoreContent) {
  const store = new MemoryStore({ content });
  return { store, ...(await new IntentJournal(folder, store).takeOver(store.openedAt)) };
}

test('the last store takes over the open intents, through any number of starts', async () => {
  const { folder, last } = await crash();
  const first = await restart(folder, last);
  const second = await restart(folder, first.store.content);
  expect([first.files, second.files]).toEqual([
    [FIRST, SECOND],
    [FIRST, SECOND],
  ]);
  await second.intent.settle([FIRST]);
  expect(readdirSync(folder)).toHaveLength(1);
  await second.intent.settle([SECOND]);
  expect(readdirSync(folder)).toEqual([]);
});

test.each(['beforeRun', 'duringRun'] as const)(
  'a store copied %s takes over none',
  async (when) => {
    const crashed = await crash();
    expect((await restart(crashed.folder, crashed[when])).files).toEqual([]);
  },
);

test('an old store takes over none, even after its revision has caught up', async () => {
  const { folder, beforeRun, last } = await crash();
  const other = new MemoryStore({ content: beforeRun });
  while ((await commit(other)) <= last.revision);
  expect((await restart(folder, other.content)).files).toEqual([]);
});

test('no intent names a file that a restore has brought back', async () => {
  const [folder, store] = [temporaryDirectory(), new MemoryStore()];
  const journal = new IntentJournal(folder, store);
  const idle = { isBusy: () => false, requestSweep: () => undefined };
  const files = new ObjectFiles({ directory: temporaryDirectory(), journal, ...idle });
  await files.drop([FIRST, SECOND], () => commit(journal.observe(store)));
  await files.revive([...files.listSuspects()].filter(([name]) => name === FIRST));
  expect((await restart(folder, store.content)).files).toEqual([SECOND]);
});

test('a torn intent names no files, and an unwritable folder fails nothing', async () => {
  const { folder, last } = await crash();
  const path = join(folder, readdirSync(folder)[0]!);
  writeFileSync(path, '{"v":1,');
  const intent = await new IntentJournal(join(path, 'below'), new MemoryStore()).record([FIRST]);
  await expect(intent.settle([FIRST])).resolves.toBeUndefined();
  expect((await restart(folder, last)).files).toEqual([]);
});
