import { expect, test, vi } from 'vitest';
import { WriteGate } from '../../src/cluster/write-gate.js';
import { KeyspanError } from '../../src/core/errors.js';
import { LIMITS } from '../../src/core/limits.js';

test('the gate opens when its backup hangs, and a late backup is never committed', async () => {
  Object.assign(LIMITS, { work_timeout_ms: 20 });
  const [gate, commit] = [new WriteGate(), vi.fn()];
  let finish = (): void => undefined;
  const backup = new Promise<void>((resolve) => (finish = resolve));
  const refusal = () => new KeyspanError('HsmWritesLimited');
  await expect(gate.whileClosed(refusal, { prepare: () => backup, commit })).rejects.toThrow(
    'deadline',
  );
  finish();
  await gate.pass(() => backup);
  expect(commit).not.toHaveBeenCalled();
});
