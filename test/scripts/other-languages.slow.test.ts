// @module-tag jdk
// @module-tag python
import { delimiter, dirname, join } from 'node:path';
import { expect, test } from 'vitest';
import { packageFile } from '../../src/core/package-file.js';
import { pypiPackages } from '../support/programs/current-python.js';
import { INSTALL_TIMEOUT_MS, micromamba } from '../support/programs/installed-programs.js';
import { outputIn } from '../support/programs/installed-project.js';

test.each([
  ['Java compiles without warnings, and is formatted', 'scripts/lint-java --all'],
  ['C is formatted', 'scripts/format-c --check'],
])('%s', { timeout: INSTALL_TIMEOUT_MS }, async (_, command) => {
  // the formatters come from conda-forge
  const PATH = [process.env['PATH'], dirname(micromamba())].join(delimiter);
  await outputIn(packageFile('.'), command.split(' '), { PATH });
});

test('Python satisfies ruff and mypy', { timeout: INSTALL_TIMEOUT_MS }, async () => {
  const tools = pypiPackages(['pytest==9.2.0', 'mypy==2.5.0', 'ruff==0.17.9']);
  const run = (tool: string, ...words: string[]): Promise<string> =>
    outputIn(packageFile('kits/python'), [join(tools, 'bin', tool), ...words]);
  const ofImage = packageFile('container/localstack/install-wheels.py');
  const puppets = packageFile('test/kits/puppets/python');
  const files = ['--no-cache', '--config=pyproject.toml', '.', puppets, ofImage];
  expect(await run('ruff', 'check', ...files)).toContain('All checks passed');
  await run('ruff', 'format', '--diff', ...files);
  const cache = `--cache-dir=${packageFile('node_modules/.cache/keyspan/mypy')}`;
  expect(await run('python', '-m', 'mypy', cache, 'src', ofImage)).toContain('Success');
});
