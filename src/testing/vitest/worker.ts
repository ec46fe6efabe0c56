// The kit's state in a worker. Vitest may evaluate setup-file.ts and fixtures.ts again for each
// file of tests, but Node.js loads this module once, so that is where the two meet.
import { readlinkSync } from 'node:fs';
import { basename } from 'node:path';
import { isMainThread, threadId } from 'node:worker_threads';
import type { RunnerTestFile } from 'vitest';
import { KeyspanError } from '../../core/errors.js';
import { tryOr } from '../../core/fallback.js';
import { formatWorkerTag } from '../../protocol/keyspan/test-actions.js';
import { explainEndedDaemon } from '../ended-daemon.js';
import { Keyspan, type TestAccount } from '../keyspan.js';
import { createSetUpMarker } from '../set-up-marker.js';
import type { Runner } from '../test-scope.js';
import { leaveOutTests } from './chosen-tests.js';
import type { FailedStart, Handover } from './handover.js';
import { HookPhases, type SuiteHooks } from './hook-phases.js';
import { isConcurrent } from './tasks.js';
import { TestFile, type HookContext } from './test-file.js';
import { setVariables, trustExtraCas } from './variables.js';
import { findOriginalHome } from '../../home/find-home.js';

export { HANDOVER } from './handover.js';
export { NO_TIMEOUT } from './test-file.js';

const NO_PLUGIN =
  "Keyspan's fixtures need its plugin. In vitest.config.ts, import { keyspan } from " +
  "'keyspan/vitest/config', and add plugins: [keyspan()].";
const CONCURRENT_ACCOUNT =
  'keyspanAccount changes process.env, which concurrent tests share. Call keyspan.account() ' +
  'instead, and give its aws to your client.';

/** All workers of one project share an installation, even with `separate`. */
const OWN_PROJECT =
  'To avoid the wait, move this file to a vitest project of its own, ' +
  'with keyspan({ separate: true }).';

let handover: Handover | undefined;
let file: TestFile | undefined;
let phases: HookPhases | undefined;

/** Points the worker's clients at the installation, before a file of tests is imported. */
export function prepareWorker(given: Handover | FailedStart): void {
  if ('failure' in given) throw new KeyspanError('KeyspanConfig', given.failure);
  handover = given;
  setVariables(given);
  trustExtraCas(given);
  // AWS's SDKs put this into their user agent. A process is known by its connections
  if (!isMainThread) process.env['AWS_SDK_UA_APP_ID'] ??= formatWorkerTag(describeRunner());
}

/** Connects to the installation. The result's `stop` only closes its clients. */
export async function connect(): Promise<Keyspan> {
  if (!handover) throw new KeyspanError('KeyspanUsage', NO_PLUGIN);
  try {
    return (await Keyspan.at(findOriginalHome(handover.home))).withVariables(handover.env);
  } catch (error) {
    throw explainEndedDaemon(error);
  }
}

export async function beginFile(task: RunnerTestFile, hooks: SuiteHooks): Promise<void> {
  await endFile();
  leaveOutTests(task);
  const installation = await connect();
  file = new TestFile(task, installation, describeRunner(), {
    isParallel: handover?.hasSeveralWorkers,
  });
  await file.begin();
  const mark = createSetUpMarker(installation.home, describeRunner());
  if (!mark) return;
  phases = new HookPhases(mark);
  await phases.begin(task, hooks);
}

export async function endFile(): Promise<void> {
  const ending = file;
  file = undefined;
  await ending?.end();
  await phases?.end();
  phases = undefined;
}

export async function beginTest(context: HookContext): Promise<Keyspan> {
  if (!file) throw new KeyspanError('KeyspanUsage', NO_PLUGIN);
  return await file.beginTest(context);
}

/** Creates an empty account, which the worker's variables name while `use` runs. */
export async function useAccount(
  { keyspan, task }: { keyspan: Keyspan } & Pick<HookContext, 'task'>,
  use: (account: TestAccount) => Promise<void>,
): Promise<void> {
  if (isConcurrent(task)) throw new KeyspanError('KeyspanUsage', CONCURRENT_ACCOUNT);
  const account = await keyspan.account();
  await keyspan.setDefaultAccount(account.id);
  const restore = setVariables({ env: account.env, unset: ['AWS_SESSION_TOKEN'] });
  try {
    await use(account);
  } finally {
    restore();
  }
  // the test may have stopped the installation
  await keyspan.setDefaultAccount(undefined).catch(() => undefined);
}

function describeRunner(): Runner {
  const { pid } = process;
  if (isMainThread) return { pid, wayOut: OWN_PROJECT };
  // Linux lists a thread like a process, so the daemon can tell when vitest has terminated it
  const owner = tryOr(() => Number(basename(readlinkSync('/proc/thread-self'))), pid);
  return { pid, thread: threadId, owner, wayOut: OWN_PROJECT };
}
