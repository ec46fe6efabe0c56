import { spawnSync } from 'node:child_process';
import { cpSync, existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse } from 'jsonc-parser';
import { expect, test } from 'vitest';
import { packageFile } from '../src/core/package-file.js';
import { temporaryDirectory } from './support/temporary-directory.js';

const CONFIGURATION = 'test/.oxlintrc.json';

/** Lints a new test file with the project's configuration. */
function lintTest(body: string): string {
  const cwd = temporaryDirectory();
  for (const path of ['.oxlintrc.json', CONFIGURATION]) cpSync(packageFile(path), join(cwd, path));
  const text = `import { expect, test } from 'vitest';\ntest('a', async () => { ${body} });\n`;
  writeFileSync(join(cwd, 'test/new.test.ts'), text);
  const oxlint = packageFile('node_modules/.bin/oxlint');
  return spawnSync(oxlint, ['--format=unix', 'test'], { cwd, encoding: 'utf8' }).stdout;
}

test.each([
  ['await run().catch((error) => expect(error).toBe(1));', ['no-conditional-expect']],
  ['if (isFast()) expect(run()).toBe(1);', ['no-conditional-expect']],
  ['run().then((value) => expect(value).toBe(1));', ['valid-expect-in-promise']],
  ['await expect(run()).rejects.toBe(1);', []],
])('in a new test, the linter judges %s', (body, rules) => {
  const printed = lintTest(body);
  expect(printed.match(/(?<=vitest\()[\w-]+/g) ?? []).toEqual(rules);
});

test('each file that the linter excuses still exists', () => {
  const { overrides } = parse(readFileSync(packageFile(CONFIGURATION), 'utf8'));
  const files: string[] = overrides.flatMap((override) => override.files);
  expect(files.filter((file) => !existsSync(packageFile(`test/${file}`)))).toEqual([]);
});
