// @module-tag linux
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { findModuleLibrary } from '../../../src/core/pkcs11-libraries/module-profile.js';
import { startKeyspan, type Keyspan } from '../../../src/testing/testing.js';
import { ModulePrograms, RunningProgram } from '../../support/pkcs11/p11-module.js';

const programs = new ModulePrograms();
let keyspan: Keyspan;
let guest: string;

beforeAll(async () => {
  guest = await programs.program('guest', { isSanitized: false });
  keyspan = await startKeyspan({ hsms: 1, cloudhsm: true });
});
afterAll(async () => {
  await keyspan.stop();
  programs[Symbol.dispose]();
});

describe.each([
  ["Keyspan's module", () => programs.module()],
  [
    "the stand-in for AWS's library",
    async () => `${keyspan.env['KEYSPAN_CLOUDHSM_PREFIX']}/lib/libcloudhsm_pkcs11.so`,
  ],
])('%s', (_, findLibrary) => {
  test.each([
    ['leaves a reused descriptor open in C_Finalize', 'finalize'],
    ['leaves a reused descriptor open after fork', 'fork'],
    ['does not take the number of a closed standard stream', 'streams'],
    ['exports its own functions by name, also beside SoftHSM2', 'names'],
  ])('%s', async (_title, scenario) => {
    const words = [guest, scenario, await findLibrary(), findModuleLibrary()];
    expect(await new RunningProgram(words, keyspan.env).ended).toEqual({ code: 0, output: '' });
  });
});
