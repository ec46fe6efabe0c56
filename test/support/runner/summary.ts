import { appendFileSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import type { Reporter, TestCase, TestModule, TestSpecification, Vitest } from 'vitest/node';

/** The files whose last run failed, one on each line. `scripts/test --failed` reads it. */
const FAILED = 'node_modules/.cache/keyspan/failed';
/** A line for each file of the last run: its CPU seconds, its duration, its path and project. */
const COSTS = 'node_modules/.cache/keyspan/costs.tsv';
/** A run that a test has started must not replace the costs of the surrounding run. */
const IS_NESTED = process.env['VITEST_WORKER_ID'] !== undefined;
const PROGRESS_INTERVAL_MS = 30_000;
const SLOWEST_SHOWN = 20;

const print = (text: string): void => void process.stdout.write(`${text}\n`);

/** Prints progress, skips and the slowest files. `--outputFile.counts` is for scripts/test. */
export default class Summary implements Reporter {
  #config!: Vitest['config'];
  #timer: NodeJS.Timeout | undefined;
  #ended: string[] = [];

  onInit({ config }: Vitest): void {
    this.#config = config;
  }

  /** A nested vitest may lack VITEST_WORKER_ID, but only scripts/test passes a counts file. */
  get #recordsCosts(): boolean {
    return !IS_NESTED && this.#config.outputFile?.['counts'] !== undefined;
  }

  onTestRunStart({ length }: readonly TestSpecification[]): void {
    this.#ended = [];
    mkdirSync(dirname(COSTS), { recursive: true });
    if (this.#recordsCosts) writeFileSync(COSTS, '');
    // the list is that of all shards
    const total = this.#config.shard ? '' : ` of ${length}`;
    this.#timer = setInterval(() => {
      const failed = this.#ended.filter((state) => state === 'failed').length;
      const failures = failed > 0 ? `, of which ${failed} failed` : '';
      print(`keyspan: ran ${this.#ended.length}${total} test files${failures}`);
    }, PROGRESS_INTERVAL_MS).unref();
  }

  onTestModuleEnd(module: TestModule): void {
    this.#ended.push(module.state());
    if (this.#recordsCosts) recordCost(module);
  }

  onTestRunEnd(modules: readonly TestModule[], errors: readonly object[]): void {
    clearInterval(this.#timer);
    const list = (state: 'passed' | 'failed' | 'skipped', some = modules): TestCase[] =>
      some.flatMap(({ children }) => [...children.allTests(state)]);
    const failedModules = modules.filter((module) => module.state() === 'failed');
    // a file that does not load, or whose hook throws, has no failed test
    const failures = failedModules.map((module) => list('failed', [module]).length || 1);
    const failed = failures.reduce((sum, count) => sum + count, errors.length);
    const skips = list('skipped').flatMap(describeSkip);
    for (const skip of skips.toSorted()) print(skip);
    if (modules.length > SLOWEST_SHOWN) printSlowest(modules);
    const counts = this.#config.outputFile?.['counts'];
    if (!counts) return;
    writeFileSync(counts, `${list('passed').length} ${failed} ${skips.length}\n`);
    // an unhandled error names its file, but a worker that dies only leaves its file unfinished
    const isBlamed = (module: TestModule): boolean =>
      errors.some((error) => error['VITEST_TEST_PATH'] === module.moduleId) ||
      (errors.length > 0 && /pending|queued/.test(module.state()));
    const wholeFiles = this.#config.testNamePattern ? [] : modules;
    recordFailures(wholeFiles, [...failedModules, ...modules.filter(isBlamed)]);
  }
}

/** A test without a reason was left out by `-t`, or by a failure that is reported anyway. */
function describeSkip(test: TestCase): string[] {
  const result = test.result();
  const unmet = test.project.config.tags.find(({ name, skip }) => skip && test.tags.includes(name));
  const reason = (result.state === 'skipped' && result.note) || unmet?.description;
  return reason ? [`skipped (${reason}): ${test.module.relativeModuleId} > ${test.fullName}`] : [];
}

const seconds = (module: TestModule): number => module.diagnostic().duration / 1_000;

/** @returns its CPU time and its duration, in seconds */
const listCosts = (module: TestModule): number[] => [
  module.meta()['cpuSeconds'] ?? 0,
  seconds(module),
];

function recordCost(module: TestModule): void {
  const costs = listCosts(module).map((cost) => cost.toFixed(1));
  appendFileSync(COSTS, `${[...costs, module.relativeModuleId, module.project.name].join('\t')}\n`);
}

function printSlowest(modules: readonly TestModule[]): void {
  print('keyspan: the slowest files, with their duration and CPU time:');
  for (const one of modules.toSorted((a, b) => seconds(b) - seconds(a)).slice(0, SLOWEST_SHOWN)) {
    const costs = listCosts(one).map((cost) => `${cost.toFixed(0).padStart(6)} s`);
    print(`${costs.toReversed().join('')}  ${one.relativeModuleId}`);
  }
}

/** A file stays on the list until all its tests have passed. */
function recordFailures(run: readonly TestModule[], failed: readonly TestModule[]): void {
  const paths = new Set(existsSync(FAILED) ? readFileSync(FAILED, 'utf8').match(/.+/g) : []);
  for (const module of run) if (module.state() === 'passed') paths.delete(module.relativeModuleId);
  for (const module of failed) paths.add(module.relativeModuleId);
  mkdirSync(dirname(FAILED), { recursive: true });
  const lines = [...paths].filter((path) => existsSync(path)).map((path) => `${path}\n`);
  writeFileSync(FAILED, lines.join(''));
}
