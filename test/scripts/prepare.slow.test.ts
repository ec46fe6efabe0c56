// @module-tag packaging
import { execFileSync } from 'node:child_process';
import {
  cpSync,
  existsSync,
  mkdirSync,
  readFileSync,
  rmSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, test } from 'vitest';
import { packageFile } from '../../src/core/package-file.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

function builds(checkout: string, command = 'install'): boolean {
  const env = { ...process.env, npm_command: command };
  const options = { cwd: checkout, env, stdio: 'pipe' } as const;
  execFileSync(process.execPath, [packageFile('scripts/build/prepare.mjs')], options);
  return existsSync(join(checkout, 'built'));
}

test('npm compiles a checkout, including one that it cloned from a git URL', () => {
  const { scripts } = JSON.parse(readFileSync(packageFile('package.json'), 'utf8')) as {
    scripts: Record<string, string>;
  };
  // this is the only script that npm runs for a git URL
  expect(scripts['prepare']).toBe('node scripts/build/prepare.mjs');
  const checkout = temporaryDirectory();
  writeFileSync(join(checkout, 'package.json'), '{"scripts":{"build":"echo built > built"}}');
  cpSync(packageFile('scripts/lib.sh'), join(checkout, 'scripts/lib.sh'));
  // without the development dependencies there is no compiler
  expect(builds(checkout)).toBe(false);
  mkdirSync(join(checkout, 'node_modules', 'typescript'), { recursive: true });
  mkdirSync(join(checkout, 'scripts/build'));
  writeFileSync(
    join(checkout, 'scripts/build/native.mjs'),
    "(await import('node:fs')).mkdirSync('so');",
  );
  expect(builds(checkout)).toBe(true);
  expect(existsSync(join(checkout, 'so'))).toBe(true);
});

test('the first npx in a compiled checkout does not rebuild it', () => {
  const checkout = temporaryDirectory();
  const write = (name: string, text = ''): void => {
    mkdirSync(dirname(join(checkout, name)), { recursive: true });
    writeFileSync(join(checkout, name), text, { mode: 0o755 });
  };
  write('package.json', '{"scripts":{"build":"echo built > built"}}');
  write('scripts/lib.sh', readFileSync(packageFile('scripts/lib.sh'), 'utf8'));
  for (const name of ['node_modules/typescript/a', 'src/a.ts', 'dist/cli/keyspan.cjs']) write(name);
  write('node_modules/.cache/keyspan/built');
  expect(builds(checkout, 'exec')).toBe(false);
  const later = new Date(Date.now() + 10_000);
  utimesSync(join(checkout, 'src/a.ts'), later, later);
  expect(builds(checkout, 'exec')).toBe(true);
  // npm prepares a git URL twice, and the second time finds the build up to date
  utimesSync(join(checkout, 'src/a.ts'), 1, 1);
  rmSync(join(checkout, 'node_modules/.cache'), { recursive: true });
  builds(checkout, 'exec');
  rmSync(join(checkout, 'built'));
  expect(builds(checkout, 'exec')).toBe(false);
});
