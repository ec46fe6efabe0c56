import { expect, test, vi } from 'vitest';
import { KeyspanError } from '../../../src/core/errors.js';
import { forwardCommit } from '../../../src/machines/hsms/follower-partitions.js';

const COMMIT = { written: { serial: 's', files: ['f'], info: {} }, obsolete: [] } as never;

/** A leader that has each file sealed, and is then lost `losses` times. */
function forward(losses: number) {
  const call = vi.fn(async (_name, _call, _commit, seal) => {
    const keyId = `id-${call.mock.calls.length}`;
    await seal({ file: 'f', keyId });
    if (call.mock.calls.length <= losses) throw new KeyspanError('KeyspanConnection');
    return [keyId];
  });
  const commit = (seal) => forwardCommit({ attempt: call } as never, COMMIT, seal);
  return { commit, sent: () => call.mock.calls.map(([, , { earlier }]) => earlier) };
}

test('the next leader is told which entries the lost one may have committed', async () => {
  const { commit, sent } = forward(2);
  expect(await commit(vi.fn().mockResolvedValue({}))).toEqual(['id-3']);
  expect(sent()).toEqual([[], ['id-1'], ['id-2']]);
});

test('only a lost HSM is reported as a lost connection', async () => {
  const lost = new KeyspanError('KeyspanConnection');
  await expect(forward(0).commit(vi.fn().mockRejectedValue(lost))).rejects.toBe(lost);
  await expect(forward(99).commit(vi.fn().mockResolvedValue({}))).rejects.toMatchObject({
    code: 'VaultTimeout',
  });
});
