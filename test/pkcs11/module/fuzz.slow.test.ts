import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { fuzzFrames, fuzzSeed } from '../../support/faults/mutation.js';
import { MODULE_SOURCES, ModulePrograms, RunningProgram } from '../../support/pkcs11/p11-module.js';

const programs = new ModulePrograms();
afterAll(() => programs[Symbol.dispose]());

const CALLS = 2 * fuzzFrames();

test('no call or reply makes the module access memory out of bounds', async () => {
  const module = await programs.sanitizedModule(['-DDIRECT_AFTER=1']);
  const own = ['tables.c', 'bytes.c'].map((name) => join(MODULE_SOURCES, name));
  const fuzz = await programs.program('fuzz', { files: ['liar', ...own] });
  const seed = String(fuzzSeed());
  const socket = join(programs.folder, 'liar.sock');
  const words = [fuzz, module, socket, String(CALLS), seed];
  const { code, output } = await new RunningProgram(words, {}).ended;
  const [counts = ''] = /^\d+ \d+ \d+ \d+\n$/.exec(output) ?? [];
  expect({ code, output, seed }).toEqual({ code: 0, output: counts, seed });
  const [answers = 0, right = 0, broken = 0, direct = 0] = counts.split(' ').map(Number);
  expect(answers).toBeGreaterThan(CALLS);
  // many calls succeed, and many replies are corrupt
  expect(right).toBeGreaterThan(CALLS / 10);
  expect(broken).toBeGreaterThan(CALLS / 10);
  // some calls go directly to a fake HSM
  expect(direct).toBeGreaterThan(CALLS / 1_000);
});
