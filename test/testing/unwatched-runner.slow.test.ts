// @module-tag python
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { expect, onTestFinished, test } from 'vitest';
import { findModuleLibrary } from '../../src/core/pkcs11-libraries/module-profile.js';
import { startKeyspan } from '../../src/testing/testing.js';
import { PYTHON } from '../support/faults/python-application.js';

const LOAD = `import ctypes, sys
ctypes.CDLL("${findModuleLibrary()}"); print(flush=True); sys.stdin.read()`;

test("a test's end warns if its runner has loaded the library past Keyspan", async () => {
  await using keyspan = await startKeyspan({ hsms: 1, softhsm: true });
  const listWarnings = async (variables: object): Promise<string[]> => {
    const runner = spawn(PYTHON, ['-c', LOAD], { env: { ...process.env, ...variables } });
    onTestFinished(() => void runner.kill());
    await once(runner.stdout, 'data');
    const warnings: string[] = [];
    const warn = (warning: string) => warnings.push(warning);
    await (await keyspan.beginTestOf({ pid: runner.pid, warn }, 'one')).stop();
    return warnings;
  };
  expect(await listWarnings({})).toEqual([expect.stringContaining('is not watched')]);
  expect(await listWarnings(keyspan.env)).toEqual([]);
});
