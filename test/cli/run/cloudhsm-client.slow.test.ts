// @module-tag archive
// @module-tag archive-sample
import { execFileSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync, realpathSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { writeClientFile } from '../../support/pkcs11/client-file.js';
import { Layout } from '../../../src/cloudhsm-client/layout.js';
import { linkIntoOpenSsl } from '../../../src/cloudhsm-client/openssl.js';
import { EXIT } from '../../../src/terminal/output.js';
import { startKeyspan } from '../../../src/testing/testing.js';
import { RunDirectory } from '../../support/daemon/run-directory.js';
import { inShell } from '../../support/daemon/shell.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const OPTIONS = ['--hsms', '1', '--cloudhsm'];

test("run --cloudhsm can run one of the client's tools, and leaves nothing behind", async () => {
  using sandbox = new RunDirectory();
  const { code, stdout } = await sandbox.run([...OPTIONS, '--', 'configure-jce', '--help']);
  expect([code, stdout]).toEqual([0, expect.stringContaining(sandbox.path)]);
  expect(sandbox.left()).toEqual([]);
});

test('run --cloudhsm needs the default cluster', async () => {
  using sandbox = new RunDirectory();
  const { code, stderr } = await sandbox.run(['--cloudhsm', '--no-cluster', '--', 'true']);
  expect([code, stderr]).toEqual([EXIT.usage, expect.stringContaining('Omit --no-cluster')]);
  expect(sandbox.left()).toEqual([]);
});

test('up --cloudhsm gives the client to env, also after a restart, and down --delete removes it', async () => {
  const KEYSPAN_HOME = join(temporaryDirectory(), 'home');
  const script = `trap 'keyspan down --delete' EXIT; set -e
    keyspan up -d --hsms 1 --port 0 --cloudhsm >&2; eval "$(keyspan env)"
    keyspan restart >&2; eval "$(keyspan env)"
    echo "$PATH" | grep -o "$KEYSPAN_CLOUDHSM_PREFIX" | wc -l
    pkcs11-tool --module "$KEYSPAN_CLOUDHSM_PREFIX/lib/libcloudhsm_pkcs11.so" --token-label hsm1 \\
      --login --pin "$HSM_USER:$HSM_PASSWORD" --generate-random 8 | wc -c`;
  const { stdout, stderr } = await inShell(script, { env: { KEYSPAN_HOME } });
  expect(stdout, stderr).toBe(`1\n8\nStopped and deleted ${KEYSPAN_HOME}, with all its keys.\n`);
  expect(existsSync(KEYSPAN_HOME)).toBe(false);
});

test('startKeyspan configures the library for its cluster and crypto-user', async () => {
  await using keyspan = await startKeyspan({ hsms: 1, cloudhsm: true });
  const { env } = keyspan;
  const script = `pkcs11-tool --module "$KEYSPAN_CLOUDHSM_PREFIX/lib/libcloudhsm_pkcs11.so" \
    --token-label hsm1 --login --pin "$HSM_USER:$HSM_PASSWORD" --generate-random 8`;
  expect(execFileSync('sh', ['-ec', script], { env })).toHaveLength(8);
  await keyspan.stop();
  expect(existsSync(env['KEYSPAN_CLOUDHSM_PREFIX'] ?? '.')).toBe(false);
});

test("OpenSSL finds the client's libraries beside the system's, or beside those already named", async () => {
  const layout = new Layout(temporaryDirectory());
  const { PATH } = process.env;
  expect(await linkIntoOpenSsl('engine', layout, { PATH })).toEqual({});
  const nameLibrary = (kind: string): string => layout.path(`lib/libcloudhsm_openssl_${kind}.so`);
  for (const kind of ['engine', 'provider'])
    writeClientFile(nameLibrary(kind), { content: '', mode: 0o755 });
  const env = { PATH, ...(await linkIntoOpenSsl('provider', layout, { PATH })) };
  const words = ['list', '-providers', '-provider', 'legacy'];
  expect(env).toHaveProperty('OPENSSL_MODULES');
  expect(String(execFileSync('openssl', words, { env }))).toContain('Legacy Provider');
  const own = temporaryDirectory();
  for (const name of ['cloudhsm.so', 'own.so']) writeFileSync(join(own, name), '');
  const linked = await linkIntoOpenSsl('engine', layout, { OPENSSL_ENGINES: own });
  const folder = linked['OPENSSL_ENGINES'] ?? '';
  expect(readdirSync(folder).map((name) => realpathSync(join(folder, name)))).toEqual([
    nameLibrary('engine'),
    join(own, 'own.so'),
  ]);
});

/** @returns the folder of an `openssl` that has this version, and modules with these names */
function createOtherOpenSsl(version: string, modules: readonly string[]): string {
  const folder = temporaryDirectory();
  const answers = `echo 'OpenSSL ${version} 1 Jan 2026'; echo 'DIR: "${folder}/modules"'`;
  writeClientFile(join(folder, 'openssl'), { content: `#!/bin/sh\n${answers}\n`, mode: 0o755 });
  for (const name of modules)
    writeClientFile(join(folder, 'modules', name), { content: version, mode: 0o644 });
  return folder;
}

test.each([
  ['provider', 'OPENSSL_MODULES', 'legacy.so', 'list -providers -provider legacy'],
  ['engine', 'OPENSSL_ENGINES', 'loader_attic.so', 'engine loader_attic'],
] as const)(
  'no OpenSSL on the PATH hides the %ss of another',
  async (kind, variable, shared, line) => {
    const layout = new Layout(temporaryDirectory());
    writeClientFile(layout.path(`lib/libcloudhsm_openssl_${kind}.so`), {
      content: '',
      mode: 0o755,
    });
    const PATH = [
      createOtherOpenSsl('4.0.1', [shared, 'first.so', 'both.so']),
      createOtherOpenSsl('3.99.0', [shared, 'both.so']),
      createOtherOpenSsl('1.1.1w', [shared, 'last.so', 'both.so']),
    ].join(':');
    const env = await linkIntoOpenSsl(kind, layout, { PATH });
    expect(() => execFileSync('/usr/bin/openssl', line.split(' '), { env })).not.toThrow();
    const read = (name: string): string => readFileSync(join(env[variable] ?? '', name), 'utf8');
    expect(['first.so', 'both.so', 'last.so'].map(read)).toEqual(['4.0.1', '3.99.0', '1.1.1w']);
  },
);
