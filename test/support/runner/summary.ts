import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import type { Reporter, TestCase, TestModule } from 'vitest/node';

/** The files whose last run failed, one on each line. `scripts/test --failed` reads it. */
const FAILED = 'node_modules/.cache/keyspan/failed';

/** Where scripts/test wants the counts. */
const COUNTS = process.env['TESTS_COUNTS'];

/** Lists skipped tests with their reasons, and records the counts and failures for scripts/test. */
export class Summary implements Reporter {
  onTestRunEnd(modules: readonly TestModule[], errors: readonly unknown[]): void {
    const list = (state: 'passed' | 'failed' | 'skipped', some = modules): TestCase[] =>
      some.flatMap(({ children }) => [...children.allTests(state)]);
    const failedModules = modules.filter((module) => module.state() === 'failed');
    // a file that does not load, or whose hook throws, has no failed test
    const failures = failedModules.map((module) => list('failed', [module]).length || 1);
    const failed = failures.reduce((sum, count) => sum + count, errors.length);
    const skips = list('skipped').flatMap(describeSkip);
    process.stdout.write(skips.toSorted().join(''));
    if (!COUNTS) return;
    writeFileSync(COUNTS, `${list('passed').length} ${failed} ${skips.length}\n`);
    recordFailures(modules, failedModules);
  }
}

/** A test without a reason was left out by `-t`, or by a failure that is reported anyway. */
function describeSkip(test: TestCase): string[] {
  const result = test.result();
  const unmet = test.project.config.tags.find(({ name, skip }) => skip && test.tags.includes(name));
  const reason = (result.state === 'skipped' && result.note) || unmet?.description;
  return reason
    ? [`skipped (${reason}): ${test.module.relativeModuleId} > ${test.fullName}\n`]
    : [];
}

/** A file stays on the list until it has passed. */
function recordFailures(run: readonly TestModule[], failed: readonly TestModule[]): void {
  const paths = new Set(existsSync(FAILED) ? readFileSync(FAILED, 'utf8').match(/.+/g) : []);
  for (const module of run) if (module.state() === 'passed') paths.delete(module.relativeModuleId);
  for (const module of failed) paths.add(module.relativeModuleId);
  mkdirSync(dirname(FAILED), { recursive: true });
  const lines = [...paths].filter((path) => existsSync(path)).map((path) => `${path}\n`);
  writeFileSync(FAILED, lines.join(''));
}
