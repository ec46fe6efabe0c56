// Like `npm ci`, but leaves out the packages that only tests and linters need, which take most of
// its time. npm cannot omit some development dependencies, so it gets a shorter package.json.
import { execFileSync } from 'node:child_process';
import { copyFileSync, mkdtempSync, readdirSync, readFileSync, renameSync } from 'node:fs';
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

const TOOLS = ['@types/node', 'node-api-headers', 'typescript'];
/** CycloneDX's library loads these to validate the bill of materials. */
const VALIDATORS = ['ajv', 'ajv-formats', 'ajv-formats-draft2019'];
const USE = /(?:\bfrom '|\bimport '|\bimport\('|'node_modules\/)((?:@[\w.-]+\/)?[\w.-]+)/g;

/** The packages that the source or the build's scripts import, or whose files they read. */
function listUsed() {
  const list = (folder, pattern) =>
    readdirSync(folder, { recursive: true })
      .filter((file) => pattern.test(file))
      .map((file) => join(folder, file));
  const files = [...list('src', /\.tsx?$/), ...list('scripts/build', /^pack.*\.mjs$/)];
  const code = files.map((file) => readFileSync(file, 'utf8')).join('\n');
  return [...code.matchAll(USE)].map(([, name]) => name);
}

const manifest = JSON.parse(readFileSync('package.json', 'utf8'));
const needed = new Set([...TOOLS, ...VALIDATORS, ...listUsed()]);
// only an example on the console's Connect page imports it
needed.delete('vitest');
const kept = Object.entries(manifest.devDependencies).filter(([name]) => needed.has(name));
manifest.devDependencies = Object.fromEntries(kept);

// in the checkout, so that the result can be renamed
const folder = mkdtempSync('.packages-');
try {
  writeFileSync(join(folder, 'package.json'), JSON.stringify(manifest));
  copyFileSync('package-lock.json', join(folder, 'package-lock.json'));
  const options = ['--include=dev', '--no-dry-run', ...process.argv.slice(2)];
  execFileSync('npm', ['ci', '--prefix', folder, ...options], { stdio: 'inherit' });
  rmSync('node_modules', { recursive: true, force: true });
  renameSync(join(folder, 'node_modules'), 'node_modules');
} finally {
  rmSync(folder, { recursive: true, force: true });
}
