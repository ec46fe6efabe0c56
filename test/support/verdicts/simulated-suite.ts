// A test runner and its suite, whose calls go straight to a drill's recorder.
import { randomUUID } from 'node:crypto';
import type { ApplicationCall } from '../../../src/core/faults/application-faults.js';
import { Coverage } from '../../../src/verdicts/drill/places/coverage.js';
import type { DrillPlan } from '../../../src/verdicts/drill/plan.js';
import { RowCollector } from '../../../src/verdicts/drill/row-collector.js';
import { runNormally } from '../../../src/verdicts/drill/runs.js';
import { scheduleRuns } from '../../../src/verdicts/drill/schedule.js';
import { DrillRun } from '../../../src/verdicts/recorder/drills/drill-run.js';
import { OutputLog } from '../../../src/verdicts/runner/output-log.js';

export interface Scene {
  /** Sends a request, and repeats it as an SDK does. A key without an alias is new in each run. */
  readonly send: (
    action: string,
    key: { alias: string } | { id: string },
    error?: string,
  ) => Promise<void>;
  /** Runs a test's fixture, or its tear-down. */
  readonly inHook: (hook: () => Promise<unknown>) => Promise<unknown>;
  /** what the tests of one worker share in one run */
  readonly state: Record<string, unknown>;
}

type Body = (scene: Scene) => Promise<unknown>;

export interface Suite {
  readonly tests: Readonly<Record<string, Body>>;
  /** runs before the first test, outside any */
  readonly setUp?: Body;
  /** so many processes take the tests in turn; by default one */
  readonly workers?: number;
  /** `silent`: it has no kit. `stubborn`: it runs all tests. `coverage`: it fails unless all run */
  readonly runner?: 'silent' | 'stubborn' | 'coverage';
}

const NOT_FOUND = 'NotFoundException';
const NO_RESPONSE = 'no response';
const RETRIED = new Set(['ThrottlingException', 'KMSInternalException']);

async function runSuite(suite: Suite, request, chosen: readonly string[] | undefined) {
  let current: string | undefined;
  let worker = 0;
  let isInHook = false;
  const findName = () => (suite.runner === 'silent' ? undefined : current);
  using run = new DrillRun(request.failure, {
    isByTest: request.isByTest,
    events: { faultEvent: () => undefined },
    includesSetUp: request.includesSetUp,
    tests: {
      findName,
      findRepeatable: findName,
      findHookPhase: () => (isInHook ? 'set-up' : undefined),
      listAttempts: () => [],
      plain: { list: () => [] },
      hasSeenAny: true,
    },
    claim: () => true,
    clusters: { all: [] },
    findKms: () => ({
      revision: 0,
      findResources: () => ({ keys: [] }),
      nameKey: ({ params }) => params,
    }),
  });
  const random = randomUUID();
  const perform = ({ name, requestId }: ApplicationCall, { identity }): void => {
    if (name === 'kms:CreateKey') run.keys.noteCreated('key', identity, requestId);
    else if (run.keys.hides('key', name.replace('kms:', ''), identity))
      throw Object.assign(new Error(NOT_FOUND), { code: NOT_FOUND });
  };
  const send: Scene['send'] = async (action, key, error) => {
    const params =
      'alias' in key ? { identity: key.alias, name: key.alias } : { identity: key.id + random };
    const call: ApplicationCall = {
      name: `kms:${action}`,
      kms: { params, region: '' },
      requestId: randomUUID(),
      program: `runner ${worker}`,
      programName: 'runner',
    };
    const step = run.begin(call);
    const { injection } = step;
    if (injection) call.fault = injection.origin;
    const code = injection ? (injection.action.code ?? NO_RESPONSE) : error;
    const failure = Object.assign(new Error(code), { code });
    const answer = step.observe(() => (code ? Promise.reject(failure) : perform(call, params)));
    await (RETRIED.has(code) ? answer.catch(() => send(action, key, error)) : answer);
  };
  const inHook: Scene['inHook'] = (hook) => {
    isInHook = true;
    return hook().finally(() => (isInHook = false));
  };
  const scenes = Array.from({ length: suite.workers ?? 1 }, () => ({ send, inHook, state: {} }));
  const log = new OutputLog();
  const all = Object.keys(suite.tests);
  const names = all.filter(
    (name) => suite.runner === 'stubborn' || (chosen?.includes(name) ?? true),
  );
  let code = suite.runner === 'coverage' && names.length < all.length ? 1 : 0;
  const fail = (error: Error): void => {
    log.add(Buffer.from(`${error.message}\n`));
    code = 1;
  };
  await suite.setUp?.(scenes[0]).catch(fail);
  for (current of names) {
    worker = all.indexOf(current) % scenes.length;
    await suite.tests[current](scenes[worker]).catch(fail);
  }
  const ended = { code, ms: 1, endedAtMs: Date.now(), isHung: false, output: log.end, log };
  return { ...ended, record: { gaps: [], drill: run.observation }, executions: names.length };
}

/** @returns each row as a line, how many tests have run in all, and what the report says of that */
export async function drillSuite(suite: Suite, plan: DrillPlan = {}) {
  let executions = 0;
  const runner = {
    plan: { command: ['runner'] },
    signal: new AbortController().signal,
    keepLogs: async () => undefined,
    runCaptured: async ({ drill: request }, { tests }) => {
      const run = await runSuite(suite, request, tests);
      executions += run.executions;
      return run;
    },
  };
  const drill = { isAccepted: () => false, ...plan, runner };
  const normal = await runNormally(drill);
  const schedule = scheduleRuns(drill, normal);
  const coverage = new Coverage(
    schedule.failures.map(({ failure }) => failure),
    normal,
    drill,
  );
  const collector = new RowCollector(drill, normal, schedule, coverage);
  await collector.collect();
  if (collector.stopped) throw new Error(collector.stopped);
  const judged = collector.rows;
  const rows = judged.flatMap(({ failure, place, places, result, violation }) =>
    (places ?? [place]).map((name) => `${failure} at ${name}: ${violation ?? result}`),
  );
  const repeated = collector.subsets?.summary;
  return { rows: rows.sort(), executions, repeated, coverage: coverage.report, judged };
}
