// @module-tag bwrap
// @module-tag packaging
// @module-tag release
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { mkdirSync, realpathSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { writeSbom } from '../../scripts/build/pack-sbom.mjs';
import { ARTIFACTS, type ArtifactName } from '../../src/native-files/artifacts.js';
import { existsForPlatform } from '../../src/native-files/lookup.js';
import { currentPlatform } from '../../src/native-files/platform.js';
import { packageFile, readVersion } from '../../src/core/package-file.js';
import { findModuleLibrary } from '../../src/core/pkcs11-libraries/module-profile.js';
import { inMinimalRoot } from '../support/programs/bare-machine.js';
import { INSTALL_TIMEOUT_MS } from '../support/programs/installed-programs.js';
import { outputIn } from '../support/programs/installed-project.js';
import { PACK_TIMEOUT_MS, packRelease, unpackArchive } from '../support/programs/release-files.js';
import type { ReleaseFiles } from '../support/programs/release-files.js';
import { readValidSbom, SBOM } from '../support/programs/sbom.js';
import { readWithTrivy } from '../support/programs/trivy.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

const PLACE = '/opt/my tools/keyspan';
const RUN_MS = 180_000;
const root = mkdtempSync(join(tmpdir(), 'keyspan-archive-'));
let release: ReleaseFiles;

beforeAll(async () => {
  release = await packRelease();
  unpackArchive(release, root);
}, PACK_TIMEOUT_MS);
afterAll(() => rmSync(root, { recursive: true, force: true }));

/** Runs a command in a minimal root, in which `keyspan` is a link into the read-only archive. */
function runMinimal(words: readonly string[], mounts: readonly string[] = []): Promise<string> {
  const folder = temporaryDirectory();
  const archive = ['--ro-bind', root, PLACE, '--symlink', `..${PLACE}/bin/keyspan`, '/bin/keyspan'];
  return outputIn(folder, [...inMinimalRoot(folder, [...archive, ...mounts]), ...words]);
}

/** The options that replace a program of the minimal root with a script. */
function replace(path: string, script: string): string[] {
  const file = join(temporaryDirectory(), 'program');
  writeFileSync(file, `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  return ['--ro-bind', file, path];
}

test('the archive is small, has a checksum, and has no links', async () => {
  const checked = await outputIn(release.folder, ['sha256sum', '-c', 'SHA256SUMS']);
  expect(checked).toMatch(/\.tgz: OK\n.*\.tar\.gz: OK\n$/);
  const entries = readdirSync(root, { recursive: true, withFileTypes: true });
  expect(entries.filter((entry) => entry.isSymbolicLink())).toEqual([]);
  // the size of Node.js depends on its version
  const sizes = entries
    .filter((entry) => entry.isFile() && entry.name !== 'node')
    .map(({ parentPath, name }) => statSync(join(parentPath, name)).size);
  expect(sizes.reduce((sum, size) => sum + size)).toBeLessThanOrEqual(50_000_000);
});

test("without the system's libatomic, the archive supplies only that", async () => {
  const script = `pid=$(keyspan up --detach --hsms 1 --port 0 --json |
    grep -m 1 -oP '"pid": \\K\\d+')
    cat /proc/$pid/maps; keyspan down`;
  // a second compiler may have brought another copy
  const known = execFileSync('/sbin/ldconfig', ['-p'], { encoding: 'utf8' });
  const copies = known.match(/\/\S+\/libatomic\.so\.1$/gm);
  const hide = copies.flatMap((path) => ['--ro-bind', '/dev/null', realpathSync(path)]);
  const folder = temporaryDirectory();
  const sandbox = ['bwrap', '--dev-bind', '/', '/', ...hide, 'sh', '-ec', script];
  const env = { PATH: `${root}/bin:${process.env['PATH']}`, KEYSPAN_HOME: join(folder, 'home') };
  const maps = await outputIn(folder, sandbox, env);
  const own = new Set(maps.match(/(?<=\/runtime\/)\S+\.so\.\d/g));
  expect([...own]).toEqual(['atomic/libatomic.so.1']);
});

test('where its own libraries are needed, a path with a semicolon is named', async () => {
  const mounts = ['--ro-bind', root, '/a;b', ...replace('/a;b/runtime/node', 'exit 127')];
  await expect(runMinimal(['/a;b/bin/keyspan', 'version'], mounts)).rejects.toThrow('semicolon');
});

test('it has every native file, and the licence of everything', () => {
  const names = (Object.keys(ARTIFACTS) as ArtifactName[]).filter(existsForPlatform);
  const native = ['any', currentPlatform()].flatMap((folder) =>
    readdirSync(join(root, 'dist/native', folder)),
  );
  expect(native).toEqual(expect.arrayContaining(names.map((name) => ARTIFACTS[name].file)));
  const licence = (name: string): string => readFileSync(`${root}/licenses/${name}.txt`, 'utf8');
  const libraries = ['softhsm2/lib', 'atomic', 'spare'].flatMap((folder) =>
    readdirSync(join(root, 'runtime', folder)),
  );
  expect(libraries).toContain('libcrypto.so.3');
  for (const file of ['node', 'libsofthsm2', 'softhsm2-util', ...libraries]) {
    expect(licence(file.split('.')[0] ?? '')).toMatch(/warrant/i);
  }
  for (const text of licence('bundled-npm-packages').split(/^-{72}$/m)) {
    expect(text).toMatch(/warrant/i);
  }
});

test('it says where to get the source of its GPL libraries', { tags: 'debian' }, () => {
  const text = readFileSync(join(root, 'licenses/README.txt'), 'utf8');
  const sources = text.match(/(?<=^lib(?:stdc\+\+|gcc_s): GPL-3.*\n +)https:.*\/gcc-\d+\/\d/gm);
  expect(sources).toHaveLength(2);
});

test(
  'its bill of materials has the packages, Node.js, SoftHSM2 and OpenSSL',
  { tags: 'debian' },
  async () => {
    const { components } = await readValidSbom(join(root, SBOM));
    const found = components.flatMap(({ purl }) => (purl ? [decodeURIComponent(purl)] : []));
    const installed = readdirSync(join(root, 'node_modules'), { recursive: true, encoding: 'utf8' })
      .filter((path) => /^(?:@[^/]+\/)?[^/]+\/package\.json$/.test(path))
      .map((path) => JSON.parse(readFileSync(join(root, 'node_modules', path), 'utf8')))
      .map(({ name, version }) => `pkg:npm/${name}@${version}`);
    expect(installed).toContainEqual(expect.stringContaining('pkg:npm/ws@'));
    const bundled = await readValidSbom(packageFile(SBOM));
    const expected = [
      ...installed,
      ...bundled.components.map(({ purl }) => decodeURIComponent(purl!)),
      `pkg:generic/node@${process.versions.node}`,
      expect.stringMatching(/^pkg:generic\/openssl@3\.\d+\.\d+$/),
      ...['softhsm2', 'openssl', 'gcc-\\d+'].map((name) =>
        expect.stringMatching(`^pkg:deb/\\w+/${name}@\\d.*&distro=[a-z]+-\\w+`),
      ),
    ];
    expect(found).toEqual(expect.arrayContaining(expected));
    expect(new Set(found).size).toBe(found.length);
  },
);

describe('Trivy', { timeout: INSTALL_TIMEOUT_MS }, () => {
  test(
    'finds the distribution and its packages in the bill of materials',
    { tags: 'debian' },
    () => {
      const script = '. /etc/os-release && printf "$ID ${VERSION_ID:-$VERSION_CODENAME}"';
      const { system, sourcePackages } = readWithTrivy(join(root, SBOM));
      expect(system).toBe(execFileSync('sh', ['-c', script], { encoding: 'utf8' }));
      expect(sourcePackages).toEqual(expect.arrayContaining(['openssl', 'softhsm2']));
    },
  );

  test("finds the source packages of Alpine's libraries", async () => {
    const folder = temporaryDirectory();
    mkdirSync(join(folder, 'dist'));
    writeFileSync(join(folder, 'package.json'), readFileSync(packageFile('package.json')));
    const parts = Object.entries({ libcrypto3: 'openssl', libgcc: 'gcc' }).map(
      ([name, sourcePackage]) => ({
        name,
        version: '1.2.3-r0',
        license: 'MIT',
        purl: `pkg:apk/alpine/${name}@1.2.3-r0`,
        system: { name: 'alpine', version: '3.20.0' },
        sourcePackage,
      }),
    );
    await writeSbom(folder, parts);
    expect(readWithTrivy(join(folder, SBOM))).toEqual({
      system: 'alpine 3.20.0',
      sourcePackages: ['gcc', 'openssl'],
    });
  });
});

describe('on a minimal system', { timeout: RUN_MS }, () => {
  test('it serves KMS, a token and the console from a persistent home', async () => {
    const script = `export KEYSPAN_HOME=$PWD/home
      keyspan version
      keyspan doctor --fix
      keyspan up --detach --hsms 1 --token test:1234 > /dev/null
      echo 'a letter' | keyspan encrypt - --key "$(keyspan key create)" | keyspan decrypt -
      eval "$(keyspan pkcs11 env)"
      pkcs11-tool --module "$KEYSPAN_PKCS11_MODULE" --pin 1234 --keypairgen --key-type EC:prime256v1
      '${PLACE}/runtime/start-node' -e 'fetch(process.argv[1]).then((page) => page.text())
        .then(console.log)' "$(keyspan console --url)"
      keyspan down`;
    const output = await runMinimal(['sh', '-ec', script]);
    expect(output).toContain(`${readVersion()} (archive in ${PLACE}, ${currentPlatform()}, `);
    expect(output).toContain(`Keyspan ${readVersion()} (archive`);
    expect(output).toContain(`PKCS #11 module is ${PLACE}/runtime/`);
    expect(output).toMatch(/^a letter\n[^]*Key pair generated[^]*<!doctype html>/im);
  });

  test("--softhsm serves softhsm2-util, and programs that use SoftHSM2's usual paths", async () => {
    const script = `export SOFTHSM2_CONF=$PWD/softhsm2.conf
      echo "directories.tokendir = $PWD" > "$SOFTHSM2_CONF"
      softhsm2-util --init-token --free --label mine --pin 1234 --so-pin 123456
      for folder in lib/softhsm lib/x86_64-linux-gnu/softhsm lib64/pkcs11; do
        pkcs11-tool --module /usr/$folder/libsofthsm2.so --list-token-slots
      done
      softhsm2-util --delete-token --token mine`;
    const run = ['keyspan', 'run', '--hsms', '1', '--softhsm', '--'];
    const output = await runMinimal([...run, 'sh', '-ec', script]);
    expect(output.match(/token label +: mine/g)).toHaveLength(3);
    expect(output).toContain('has been deleted');
  });

  test('the advice about SoftHSM2 knows that it is not installed', async () => {
    const script = `exec 2>&1; keyspan softhsm install
      keyspan run --hsms 1 --softhsm -- sh -c 'test -e /usr/lib/softhsm/libsofthsm2.so'; true`;
    const output = await runMinimal(['sh', '-c', script]);
    expect(output).toMatch(/SoftHSM2 is not installed, and [^]*\$KEYSPAN_SOFTHSM_LIBRARY/);
    expect(output).not.toContain('may have failed because');
  });

  test("the client layout works, and the user's command keeps its own environment", async () => {
    const script = `prefix=$KEYSPAN_CLOUDHSM_PREFIX
      grep -az -e '^NODE_OPTIONS' -e '^LD_LIBRARY_PATH' -e '^app' -e '^keyspan' /proc/$$/environ
      command -v node || echo 'no node'
      cloudhsm-cli user list
      pkcs11-tool --module "$prefix/lib/libcloudhsm_pkcs11.so" --list-slots
      echo "$prefix"/java/*.jar "$prefix"/lib/*openssl_*.so`;
    const variables = ['NODE_OPTIONS=--require=/tests/setup.js', 'app.profile=a b'];
    const run = ['keyspan', 'run', '--hsms', '1', '--cloudhsm', '--'];
    const output = await runMinimal(['env', ...variables, ...run, 'sh', '-ec', script]);
    const [seen = '', rest] = output.split('no node\n');
    expect(seen.split('\0').toSorted()).toEqual(['', ...variables]);
    expect(rest).toMatch(/"username": "admin"[^]*token label +: hsm1/);
    expect(rest).toMatch(/cloudhsm-jce[\w.-]*\.jar .*_engine\.so .*_provider\.so\n/);
  });

  test.each([
    ['is too old', () => replace('/bin/getconf', 'echo glibc 2.17'), /too old.* it has 2\.17\./],
    [
      'has another processor',
      () => [
        ...replace('/bin/uname', '[ "$1" = -s ] && echo Linux || echo riscv64'),
        ...replace(`${PLACE}/runtime/node`, 'exit 126'),
      ],
      /This archive is for linux-\w+-glibc, but this system is linux-riscv64-glibc\./,
    ],
  ])('one line says that it %s', async (_, mounts, message) => {
    const failure = runMinimal(['keyspan', 'up'], mounts());
    await expect(failure).rejects.toThrow(message);
    await expect(failure).rejects.toThrow(/^keyspan: .*\n$/);
  });
});

test('an installed SoftHSM2 takes precedence, and a clone opens the same home', async () => {
  const folder = temporaryDirectory();
  symlinkSync(join(root, 'bin/keyspan'), join(folder, 'archive'));
  symlinkSync(packageFile('dist/cli/keyspan.cjs'), join(folder, 'clone'));
  const run = (script: string): Promise<string> =>
    outputIn(folder, ['sh', '-ec', script], { KEYSPAN_HOME: join(folder, 'home') });
  onTestFinished(async () => void (await run('./clone down')));
  expect(await run('./archive doctor --fix')).toContain(`module is ${findModuleLibrary()}\n`);
  const script = `./archive up --detach --hsms 1 --port 0
    echo 'a letter' | ./archive encrypt - --key "$(./archive key create)" -o letter
    ./archive down
    ./clone up --detach --hsms 1 --port 0
    ./clone decrypt letter`;
  expect(await run(script)).toMatch(/^a letter$/m);
}, 180_000);
