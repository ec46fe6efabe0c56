import { expect, test } from 'vitest';
import { useCommands } from '../../support/daemon/everyday.js';

const { run, text, json } = useCommands();

test('a snapshot is taken, listed, restored and deleted', async () => {
  const id = await text('snapshot take');
  expect(id).toMatch(/^snapshot-\w+$/);
  const second = await json('snapshot take');
  expect(second).toEqual({ id: expect.any(String), created: expect.any(String) });
  const [first, ...others] = await json('snapshot list');
  expect([first.id, others]).toEqual([id, [second]]);
  expect(await text('snapshot list')).toBe(
    `${id}  ${first.created}\n${second.id}  ${second.created}`,
  );

  await text('key create --alias later');
  expect(await text(`snapshot restore ${id}`)).toBe(`Restored ${id}.`);
  expect((await run('key show later')).code).not.toBe(0);
  expect(await json(`snapshot restore ${second.id}`)).toEqual(second);

  expect(await text(`snapshot delete ${id}`)).toBe(`Deleted ${id}.`);
  expect(await json(`snapshot delete ${second.id}`)).toMatchObject({ id: second.id });
  expect(await json('snapshot list')).toEqual([]);
});

test.each(['restore', 'delete', 'restore a b'])('%s requires exactly one id', async (line) => {
  expect((await run(`snapshot ${line}`)).code).toBe(252);
});

test('a snapshot can have a name, which no other may take', async () => {
  expect(await text('snapshot take clean')).toBe('clean');
  expect((await run('snapshot take clean')).stderr).toContain('keyspan snapshot delete clean');
  await text('key create --alias mess');
  await text('snapshot restore clean');
  expect((await run('key show mess')).code).not.toBe(0);
  await text('snapshot delete clean');
});
