// Both modules run in other people's processes, where a data race or a stray write is their crash.
// @module-tag long
// @module-tag linux
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { findHome } from '../../../src/home/find-home.js';
import { findModuleLibrary } from '../../../src/core/pkcs11-libraries/module-profile.js';
import { ARTIFACTS } from '../../../src/native-files/artifacts.js';
import { startKeyspan, type Keyspan } from '../../../src/testing/testing.js';
import { ModulePrograms, RunningProgram } from '../../support/pkcs11/p11-module.js';
import { prepareToken } from '../../support/pkcs11/softhsm-programs.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';
import { readCheck, startCheck } from '../../support/daemon/records.js';

const programs = new ModulePrograms();
let own: Keyspan;
let watching: Keyspan;

beforeAll(async () => {
  [own, watching] = await Promise.all([
    startKeyspan({ hsms: 1, faults: false }),
    startKeyspan({ hsms: 1, softhsm: true }),
  ]);
});
afterAll(async () => {
  await Promise.all([own.stop(), watching.stop()]);
  programs[Symbol.dispose]();
});

async function expectClean(words: readonly string[], env: Record<string, string>): Promise<string> {
  // older sanitizers cannot start with the address randomization of newer kernels
  const { code, output } = await new RunningProgram(['setarch', '-R', ...words], env).ended;
  expect(output).not.toContain('Sanitizer');
  expect(code, output).toBe(0);
  return output;
}

describe.each(['address', 'thread'])('the %s sanitizer finds nothing', (sanitizer) => {
  test.each(['threads', 'initialize', 'operations'])(
    "in Keyspan's module: %s",
    async (scenario) => {
      const driver = await programs.program('driver', { sanitizer });
      const module = await programs.withSanitizer(ARTIFACTS.module, sanitizer);
      await expectClean([driver, module, scenario, own.pkcs11.pin, '1000'], own.env);
    },
  );

  async function watch(habit: string): Promise<void> {
    const habits = await programs.program('habits', { sanitizer });
    const module = await programs.withSanitizer(ARTIFACTS.softHsmModule, sanitizer);
    const output = await expectClean([habits, habit, findModuleLibrary()], {
      ...watching.env,
      ...prepareToken(temporaryDirectory()),
      KEYSPAN_SOFTHSM_MODULE: module,
      LD_DEBUG: 'files',
    });
    expect(output).toContain(`calling init: ${module}`);
  }

  test.each(['threads', 'descriptors', 'sessions', 'secrets'])(
    'in the watcher during a check: %s',
    async (habit) => {
      const home = findHome(watching.home);
      await startCheck(home);
      await watch(habit);
      expect((await readCheck(home)).calls).toBeGreaterThan(5);
    },
  );

  test('in the watcher while its threads meet faults', async () => {
    onTestFinished(() => watching.clearFaults());
    await watching.fault({
      call: 'C_Encrypt',
      error: 'CKR_SESSION_HANDLE_INVALID',
      nth: 50,
      times: 2,
    });
    await watch('threads');
    expect(await watching.faults()).toMatchObject([{ fired: 2 }]);
  });
});
