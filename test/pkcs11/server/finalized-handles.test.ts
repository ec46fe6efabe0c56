import { expect, test } from 'vitest';
import { LIMITS } from '../../../src/core/limits.js';
import { FinalizedProcesses } from '../../../src/pkcs11/server/finalized-handles.js';

const HANDLE = 2 ** 40;

const connection = (run: number, pid: number) => ({
  run: { id: run, isFirstConnection: false },
  program: { program: 'app', pid },
});

test("a handle stays fresh over the module's own reconnections, until the next C_Finalize", () => {
  const processes = new FinalizedProcesses();
  processes.add(connection(1, 10));
  processes.find(connection(1, 10))?.add(HANDLE);
  expect(processes.find(connection(1, 10))?.lacks(HANDLE)).toBe(false);
  processes.add(connection(1, 10));
  expect(processes.find(connection(1, 10))?.lacks(HANDLE)).toBe(true);
});

test('C_Finalize concerns neither a forked relative nor another run with the same pid', () => {
  const processes = new FinalizedProcesses();
  processes.add(connection(1, 10));
  expect(processes.find(connection(1, 11))).toBeUndefined();
  expect(processes.find(connection(2, 10))).toBeUndefined();
});

test('no handle is suspected once there are too many to remember', () => {
  const processes = new FinalizedProcesses();
  processes.add(connection(1, 10));
  const fresh = processes.find(connection(1, 10));
  for (let i = 1; i <= LIMITS.p11_check_keys_max + 1; i += 1) fresh?.add(HANDLE + i);
  expect([fresh?.lacks(HANDLE), fresh?.lacks(HANDLE + 1)]).toEqual([false, false]);
});
