// What the registries and licence scanners read.
// @module-tag python
// @module-tag release
import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, expect, test } from 'vitest';
import { packageFile } from '../../src/core/package-file.js';
import { outputIn } from '../support/programs/installed-project.js';
import { provideKits, type Kits } from '../support/programs/kits.js';
import {
  linkPackingTools,
  PACK_TIMEOUT_MS,
  packRelease,
} from '../support/programs/release-files.js';
import { readValidSbom } from '../support/programs/sbom.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

const GPL = 'GPL-3.0-or-later WITH GCC-exception-3.1';
let kits: Kits;
beforeAll(async () => void (kits = await provideKits()), PACK_TIMEOUT_MS);

test('the Maven artifacts have what Maven Central demands, and declare what they bundle', () => {
  const cwd = temporaryDirectory();
  execFileSync('tar', ['-xzf', kits.maven], { cwd });
  const files = readdirSync(cwd, { recursive: true, encoding: 'utf8' });
  for (const file of files.filter((name) => /\.(?:jar|pom)$/.test(name))) {
    expect(files).toEqual(expect.arrayContaining([`${file}.md5`, `${file}.sha1`]));
  }
  const poms = files.filter((name) => name.endsWith('.pom'));
  expect(poms).toHaveLength(3);
  for (const path of poms) {
    const pom = readFileSync(join(cwd, path), 'utf8');
    for (const field of ['name', 'description', 'url', 'licenses', 'developers', 'scm']) {
      expect(pom).toContain(`\n  <${field}>`);
    }
    expect(pom.includes(GPL), path).toBe(path.includes('keyspan-runtime'));
    const jars = pom.includes('<packaging>pom<') ? [] : ['.jar', '-sources.jar', '-javadoc.jar'];
    for (const ending of jars) expect(files).toContain(path.replace(/\.pom$/, ending));
  }
});

test('the wheel declares what it bundles', () => {
  const program = `from importlib.metadata import distribution
wheel = distribution("keyspan")
assert all(wheel.read_text("licenses/" + name) for name in wheel.metadata.get_all("License-File"))
print(wheel.metadata["License-Expression"], wheel.metadata["Description"])`;
  const env = { ...process.env, PYTHONPATH: kits.wheel };
  const printed = execFileSync('python3', ['-c', program], { env, encoding: 'utf8' });
  for (const part of [` AND ${GPL}`, 'Node.js', 'libsofthsm2', '@noble/post-quantum', 'pino']) {
    expect(printed).toContain(part);
  }
});

test.each([
  ['wheel', () => kits.wheel, /^keyspan-[^/]+\.dist-info\/sboms\/.+\.cdx\.json$/],
  ['jar of the runtime', findRuntimeJar, /^META-INF\/sbom\/.+\.cdx\.json$/],
])('the %s has the bill of materials where scanners look', async (_, findFile, place) => {
  const folder = temporaryDirectory();
  const program = `import re, sys, zipfile
package = zipfile.ZipFile(sys.argv[1])
(name,) = filter(re.compile(sys.argv[2]).search, package.namelist())
print(package.extract(name, sys.argv[3]), end="")`;
  const words = ['-c', program, findFile(), place.source, folder];
  const { components } = await readValidSbom(execFileSync('python3', words, { encoding: 'utf8' }));
  const names = components.map(({ name }) => name);
  expect(names).toEqual(expect.arrayContaining(['node', 'openssl', 'pino', '@noble/curves']));
});

test('if Maven fails, packing the kits shows its reason', async () => {
  const words = [
    'node',
    'scripts/kits/main.mjs',
    temporaryDirectory(),
    (await packRelease()).archive,
  ];
  const env = { PATH: linkPackingTools(), MAVEN_OPTS: '-Dmaven.repo.local=/dev/null/repository' };
  await expect(outputIn(packageFile('.'), words, env)).rejects.toThrow(
    'Could not create local repository',
  );
});

function findRuntimeJar(): string {
  const cwd = temporaryDirectory();
  execFileSync('tar', ['-xzf', kits.maven], { cwd });
  const files = readdirSync(cwd, { recursive: true, encoding: 'utf8' });
  return join(cwd, files.find((name) => /keyspan-runtime-[^/]+\.jar$/.test(name)) ?? '');
}
