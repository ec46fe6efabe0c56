// @module-tag linux
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { LIMITS } from '../../../src/core/limits.js';
import { findHome } from '../../../src/home/find-home.js';
import { findModuleLibrary } from '../../../src/core/pkcs11-libraries/module-profile.js';
import type { PlannedFailure } from '../../../src/protocol/keyspan/drill/drill.js';
import { startKeyspan, type Keyspan } from '../../../src/testing/testing.js';
import { finishRecord, startRecord } from '../../support/daemon/records.js';
import { ModulePrograms } from '../../support/pkcs11/p11-module.js';
import { prepareToken } from '../../support/pkcs11/softhsm-programs.js';

const THROTTLED = LIMITS.drill_throttled_calls;
const targets = [{ call: 'C_Digest', nth: 250 }];
const failure = { name: 'cloudhsm-throttles', targets } as const;
const programs = new ModulePrograms();
let keyspan: Keyspan;
let workload: string;
let env: NodeJS.ProcessEnv;

beforeAll(async () => {
  workload = await programs.program('workload', { isSanitized: false });
  keyspan = await startKeyspan({ softhsm: true, hsms: 1 });
  env = { ...process.env, ...keyspan.env, ...prepareToken(programs.folder) };
}, 120_000);
afterAll(async () => {
  await keyspan.stop();
  programs[Symbol.dispose]();
});

/** @returns what the drill has observed */
async function drill(
  { programs: chosen, ...plan }: { failure?: PlannedFailure; programs?: string[] },
  words: string,
) {
  const home = findHome(keyspan.home);
  await startRecord(home, { drill: plan, programs: chosen });
  const args = [...words.split(' '), findModuleLibrary()];
  const { stdout } = await promisify(execFile)(workload, args, { env });
  const { drill: observed } = await finishRecord(home);
  return { ...observed, stdout };
}

test('a drill hits exactly its call, and counts the calls that did not ask', async () => {
  const run = await drill({ failure }, 'mixed 80000 1 1');
  expect(run).toMatchObject({
    fired: { call: 'C_Digest', nth: 250 },
    calls: { C_Digest: 10_000 + THROTTLED, C_Encrypt: 10_000 },
    aftermath: { worksIn: 'same process', failedCalls: THROTTLED },
  });
  expect(run.later).toContainEqual({ call: 'C_Digest', sameSession: true, count: 9_751 });
});

test('it counts every call of several threads in several processes', async () => {
  const { calls, completed, stdout } = await drill({ failure }, 'cheap 36000 3 3');
  expect([calls['C_Digest'], completed['C_Digest']]).toEqual([18_000 + THROTTLED, 18_000]);
  expect(stdout).toContain(` ${THROTTLED} errors`);
});

test('it sees every error of a program that never recovers', async () => {
  const run = await drill({ failure: { ...failure, name: 'session-lost' } }, 'cheap 20000 1 1');
  expect(run).toMatchObject({
    hasContinued: false,
    aftermath: { successes: 0, failedCalls: 100 },
  });
});

test('a program that the drill leaves out is not counted', async () => {
  const { calls } = await drill({ failure, programs: ['other'] }, 'cheap 20000 1 1');
  expect(calls).toEqual({});
});

test("the command's own faults still strike", async () => {
  await keyspan.fault({ call: 'C_Digest', error: 'CKR_DEVICE_ERROR', times: 5 });
  expect((await drill({}, 'cheap 200 1 1')).stdout).toContain(' 5 errors');
});
