// StrykerJS's settings.
import { createRequire } from 'node:module';
import { availableParallelism, tmpdir } from 'node:os';
import { join, resolve } from 'node:path';

const CACHE = resolve('node_modules/.cache/keyspan');
const findPackage = (name) => createRequire(`${CACHE}/stryker/`).resolve(name);

export async function testMutants({ name, files, tests }) {
  const { Stryker } = await import(findPackage('@stryker-mutator/core'));
  process.env.TESTS_MUTANT_GROUP = JSON.stringify({ files, tests });
  process.env.TESTS_DIST = resolve('dist');
  return await new Stryker({
    mutate: files,
    // most strings are messages
    mutator: { excludedMutations: ['StringLiteral'] },
    plugins: [findPackage('@stryker-mutator/vitest-runner')],
    testRunner: 'vitest',
    vitest: { configFile: 'scripts/mutants/vitest.config.mjs', related: false },
    concurrency: Math.ceil(availableParallelism() / 2),
    // a thread that is kept grows with each mutant
    maxTestRunnerReuse: 250,
    testRunnerNodeArgs: ['--no-turbo-inlining', '--min-semi-space-size=16'],
    // so that a busy machine does not look like an endless loop
    timeoutMS: 60_000,
    timeoutFactor: 3,

    tempDirName: join(tmpdir(), 'stryker'),
    ignorePatterns: [
      '/dist',
      '/docs',
      '/examples',
      '*.test.ts',
      ...tests.map((test) => `!/${test}`),
    ],
    // tests need the build's native files and data
    buildCommand: `node -e fs.symlinkSync(process.env.TESTS_DIST,'dist')`,
    // StrykerJS cannot use TypeScript 7
    tsconfigFile: 'none',
    disableTypeChecks: false,

    reporters: ['json', 'html', ...(process.stdout.isTTY ? ['progress'] : [])],
    jsonReporter: { fileName: `${CACHE}/mutants/${name}.json` },
    htmlReporter: { fileName: `${CACHE}/mutants/${name}.html` },
    logLevel: 'warn',
    warnings: { slow: false },
  }).runMutationTest();
}
