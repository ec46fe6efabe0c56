// Adapts a release's own configuration of vitest to the stage.
import { writeFileSync } from 'node:fs';
import { dirname, join, relative, resolve } from 'node:path';
import { stripVTControlCharacters } from 'node:util';
import { ADAPTERS, RELEASED } from './stage.mjs';

/** The release's tests get its own modules and scripts, and today's adapters get today's. */
const resolveImports = (stage) => ({
  name: 'keyspan-previous',
  enforce: 'pre',
  resolveId(specifier, importer) {
    if (!importer?.startsWith(join(stage, 'test/')) || !specifier.startsWith('.')) return null;
    const path = relative(stage, resolve(dirname(importer), specifier));
    if (!/^(?:src|scripts)\//.test(path)) return null;
    const owner = ADAPTERS.includes(relative(stage, importer)) ? stage : join(stage, RELEASED);
    return join(owner, path.replace(/^src\//, 'dist/'));
  },
});

const toText = (value) => stripVTControlCharacters(String(value ?? ''));

const describeError = ({ message, expected, actual }) => ({
  message: toText(message),
  expected: toText(expected),
  actual: toText(actual),
});

/** A file that does not load, or whose hook throws, has errors that belong to no test. */
function describeFile(module) {
  const suites = [module, ...module.children.allSuites()];
  return {
    file: module.relativeModuleId,
    state: module.state(),
    errors: suites.flatMap((suite) => suite.errors()).map(describeError),
    tests: [...module.children.allTests()].map((test) => ({
      name: test.fullName,
      state: test.result().state,
      errors: (test.result().errors ?? []).map(describeError),
    })),
  };
}

const saveResults = (path) => ({
  onTestRunEnd(modules, errors) {
    const results = { files: modules.map(describeFile), errors: errors.map(describeError) };
    writeFileSync(path, JSON.stringify(results));
  },
});

/** Keeps only the project without mocks, and leaves out the set-up that builds the checkout. */
export function adaptConfiguration({ test }, { stage, tests, resultsPath }) {
  const main = test.projects.find((project) => project.test.name === 'main');
  const project = {
    plugins: [resolveImports(stage)],
    // the cache of transformed modules would keep the paths of an earlier stage
    test: { ...main.test, include: tests, experimental: { fsModuleCache: false } },
  };
  const reporters = [...test.reporters, saveResults(resultsPath)];
  return { test: { ...test, globalSetup: [], reporters, projects: [project] } };
}
