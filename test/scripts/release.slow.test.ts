// @module-tag packaging
// @module-tag release
import {
  appendFileSync,
  cpSync,
  lutimesSync,
  mkdirSync,
  readdirSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { delimiter, join } from 'node:path';
import { expect, inject, test } from 'vitest';
import { currentPlatform } from '../../src/native-files/platform.js';
import { packageFile, readVersion } from '../../src/core/package-file.js';
import { condaPackages, INSTALL_TIMEOUT_MS } from '../support/programs/installed-programs.js';
import { outputIn } from '../support/programs/installed-project.js';
import { isExcusedOutage } from '../support/programs/registry.js';
import { packRelease } from '../support/programs/release-files.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

/** A copy of these parts of the checkout, in which the script may change anything. */
function copyCheckout(...parts: string[]): string {
  const checkout = temporaryDirectory();
  // other tests may be writing files, which they rename when they are done
  const filter = (path: string): boolean => !/\.[0-9a-f]{8}$|\/dist\/cache$/.test(path);
  const options = { recursive: true, preserveTimestamps: true, filter };
  for (const part of parts) cpSync(packageFile(part), join(checkout, part), options);
  return checkout;
}

test(
  'actionlint accepts every workflow',
  async () => {
    const bin = join(condaPackages('actionlint', 'shellcheck'), 'bin');
    const env = { PATH: `${bin}${delimiter}${process.env['PATH']}` };
    const workflows = readdirSync(packageFile('.github/workflows'));
    expect(workflows).toContain('release.yml');
    const files = workflows.map((name) => `.github/workflows/${name}`);
    expect(await outputIn(packageFile('.'), ['actionlint', ...files], env)).toBe('');
    const scripts = ['release', 'package', 'try-package', 'install-action']
      .concat('archive/launcher', 'archive/start-node')
      .map((name) => `scripts/${name}`)
      .concat('docs/runbook.sh', 'docs/second-day.sh')
      .concat(['entry', 'local-kms', 'localstack/awslocal'].map((name) => `container/${name}`));
    expect(
      await outputIn(packageFile('.'), ['shellcheck', '-x', '--exclude=SC2119', ...scripts], env),
    ).toBe('');
    // the parts share their variables, and jq's stand in single quotes
    const lenient = ['shellcheck', '--shell=bash', '--exclude=SC1090,SC1091,SC2016,SC2034,SC2153'];
    const runbook = ['key-store-runbook.sh', 'compare-clusters.sh'].concat(
      readdirSync(packageFile('docs/runbook')).map((name) => `runbook/${name}`),
    );
    expect(await outputIn(packageFile('docs'), [...lenient, ...runbook], env)).toBe('');
  },
  INSTALL_TIMEOUT_MS,
);

test(
  'the native files of several machines go into one tarball, which runs without a compiler',
  async ({ skip }) => {
    // this compiles the native files, which the copy then has
    await packRelease();
    const parts = ['package.json', 'package-lock.json', 'tsconfig.json', 'scripts', 'dist'];
    const checkout = copyCheckout(...parts, 'jce', 'native-config', 'softhsm');
    for (const name of ['src', 'node_modules']) {
      symlinkSync(packageFile(name), join(checkout, name));
    }
    // otherwise the sources would look newer than the build
    lutimesSync(join(checkout, 'src'), 0, 0);
    const env = { NODE_EXTRA_CA_CERTS: inject('caCertificates') };
    const release = (...words: string[]) => outputIn(checkout, ['scripts/release', ...words], env);
    const [own, other] = [currentPlatform(), 'darwin-other'];

    await release('native', 'in');
    cpSync(join(checkout, 'in', own), join(checkout, 'in', other), { recursive: true });
    await expect(release('pack', 'in', 'out', 'no-such')).rejects.toThrow(
      'no-such/pkcs11js.node is',
    );
    await release('pack', 'in', 'out', own, other);
    const tarball = `keyspan-${readVersion()}.tgz`;
    const files = await outputIn(checkout, ['tar', '-tf', `out/${tarball}`]);
    for (const one of [own, other]) expect(files).toContain(`dist/native/${one}/pkcs11js.node\n`);

    appendFileSync(join(checkout, 'in', other, 'pkcs11js.node'), 'x');
    await expect(release('pack', 'in', 'out', other)).rejects.toThrow(`${other}/pkcs11js.node is`);
    expect(await release('pack', 'in', 'out', own)).toContain(`the tarball leaves out ${other}`);

    const tried = await release('try', 'out').catch((error: Error) => {
      skip(isExcusedOutage(error.message), 'the registry cannot be reached');
      throw error;
    });
    expect(tried).toMatch(/"KeyState": "Enabled"[^]*release/);
  },
  INSTALL_TIMEOUT_MS,
);

const PLATFORMS = ['x64', 'arm64'].flatMap((processor) =>
  ['linux-*-glibc', 'linux-*-musl', 'darwin-*'].map((name) => name.replace('*', processor)),
);

/** Runs `publish` with substitutes for docker and gh, which print what they are given. */
function publish(
  tag: string,
  version: string,
  { heading = version, platforms = PLATFORMS, missing = '' } = {},
): Promise<string> {
  const checkout = copyCheckout('scripts/release', 'scripts/lib.sh');
  writeFileSync(join(checkout, 'package.json'), JSON.stringify({ version }));
  writeFileSync(join(checkout, 'CHANGELOG.md'), `## ${heading}\n### New\n## 0.1.0\nOld\n`);
  const [bin, out] = [join(checkout, 'bin'), join(checkout, 'out')];
  for (const folder of [bin, out]) mkdirSync(folder);
  for (const end of ['.tgz', ...platforms.map((platform) => `-${platform}.tar.gz`)]) {
    writeFileSync(join(out, `keyspan-${version}${end}`), end);
  }
  const kits = [
    `go-keyspan-${version}.tar.gz`,
    ...platforms.flatMap((platform) => [
      `maven-keyspan-${version}-${platform}.tar.gz`,
      `keyspan-1-${platform}.whl`,
    ]),
  ];
  for (const name of kits) if (name !== missing) writeFileSync(join(out, name), name);
  writeFileSync(join(bin, 'docker'), '#!/bin/sh\necho docker "$@"', { mode: 0o755 });
  writeFileSync(join(bin, 'gh'), '#!/bin/sh\necho gh "$@"; cat - out/SHA256SUMS', { mode: 0o755 });
  const PATH = `${bin}${delimiter}${process.env['PATH']}`;
  const words = ['scripts/release', 'publish', tag, 'out'];
  return outputIn(checkout, words, { PATH, GITHUB_REPOSITORY: 'Owner/Keyspan' });
}

test('a release gets the images, the files, their checksums and its notes', async () => {
  const lines = (await publish('v1.2.3', '1.2.3')).trim().split('\n');
  const [docker, localKms, localStack, gh, notes, ...sums] = lines;
  expect(localKms).toMatch(/keyspan-local-kms:1\.2\.3 .* --target local-kms /);
  expect(localStack).toMatch(/keyspan-localstack:4[\d.]+-keyspan\.1\.2\.3 .* --target localstack /);
  expect(docker).toContain('--tag ghcr.io/owner/keyspan:1.2.3 --tag ghcr.io/owner/keyspan:latest');
  expect(docker).toContain('--platform linux/amd64,linux/arm64 ');
  expect(docker).toMatch(/--build-context release=\S+\/out /);
  expect(gh).toMatch(
    /^gh release create v1\.2\.3 \S+\.tgz (\S+\.tar\.gz ){13}(\S+\.whl ){6}\S+SHA256SUMS /,
  );
  expect(notes).toBe('### New');
  expect(sums.filter((line) => /^[0-9a-f]{64} {2}\S*keyspan-1/.test(line))).toHaveLength(20);
});

test('platforms that have never been run do not block the others', async () => {
  const output = await publish('v1.2.3', '1.2.3', { platforms: ['linux-x64-glibc'] });
  expect(output).toContain('--platform linux/amd64 ');
  expect(output).toContain('This release has no archive or kits for darwin-x64.');
});

test('nothing is published if the required archive is missing', async () => {
  const publishing = publish('v1.2.3', '1.2.3', { platforms: PLATFORMS.slice(1) });
  await expect(publishing).rejects.toThrow(/^\S+ has no archive for linux-x64-glibc\.\n$/);
});

test.each([
  ['maven-keyspan-1.2.3-darwin-x64.tar.gz', 'has no Java kit for darwin-x64'],
  ['keyspan-1-darwin-x64.whl', 'lacks a wheel'],
  ['go-keyspan-1.2.3.tar.gz', 'has no Go kit'],
])('nothing is published without %s', async (missing, message) => {
  const publishing = publish('v1.2.3', '1.2.3', { missing });
  await expect(publishing).rejects.toThrow(new RegExp(`^\\S+ ${message}\\.\\n$`));
});

test('a prerelease does not become the latest', async () => {
  const output = await publish('v1.2.3-rc.1', '1.2.3-rc.1');
  expect(output).toContain('--prerelease');
  expect(output).not.toContain('latest');
});

test.each([
  ['v1.2.4', '1.2.3', /^The tag is v1\.2\.4, but package\.json has the version 1\.2\.3\.\n$/],
  ['v1.2.3', '1.2.3 (unreleased)', /^CHANGELOG\.md has no section for 1\.2\.3.*\n$/],
])('nothing is published for the tag %s and the section %s', async (tag, heading, message) => {
  await expect(publish(tag, '1.2.3', { heading })).rejects.toThrow(message);
});
