// @module-tag bwrap
// @module-tag release
import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { parse, parseAllDocuments } from 'yaml';
import { allEnis, claimBlock } from '../../src/cluster/records/eni-addresses.js';
import { Reservations } from '../../src/cluster/records/address-reservations.js';
import { packageFile } from '../../src/core/package-file.js';
import { copyEntryPoints, PACK_TIMEOUT_MS } from '../support/programs/release-files.js';
import { packRelease, unpackArchive } from '../support/programs/release-files.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

const read = (name: string): string => readFileSync(packageFile(`container/${name}`), 'utf8');
const containerfile = read('Containerfile');
const [, health = ''] = /HEALTHCHECK [^]*?CMD (\[.*\])/.exec(containerfile) ?? [];

/** The image's /opt/keyspan, from the real build context. */
const image = mkdtempSync(join(tmpdir(), 'keyspan-image-'));
beforeAll(async () => {
  unpackArchive(await packRelease(), image);
  copyEntryPoints(image);
}, PACK_TIMEOUT_MS);
afterAll(() => rmSync(image, { recursive: true, force: true }));

/** Runs a script as an unprivileged user, in a sandbox where only /data and /tmp are writable. */
function contained(script: string, env: Readonly<Record<string, string>> = {}) {
  const folder = temporaryDirectory();
  const [data, bin] = [join(folder, 'data'), join(folder, 'bin')];
  for (const path of [data, bin]) mkdirSync(path);
  const [, linked = ''] = /^RUN ln -s (.+) \/usr\/local\/bin/m.exec(containerfile) ?? [];
  for (const path of linked.split(' ')) symlinkSync(path, join(bin, basename(path)));
  const seed = join(folder, 'seed.yaml');
  writeFileSync(seed, 'keys: [{ id: 1234abcd-12ab-34cd-56ef-1234567890ab, aliases: [alias/a] }]');
  const system = ['/usr', '/bin', '/sbin', '/lib', '/lib64', '/etc'];
  const mounts = [
    ...system.map((path) => ['--ro-bind-try', path, path]),
    ['--ro-bind', image, '/opt/keyspan', '--ro-bind', bin, '/opt/bin'],
    ['--ro-bind', seed, '/seed.yaml'],
    ['--dev', '/dev', '--proc', '/proc', '--tmpfs', '/tmp', '--bind', data, '/data'],
  ].flat();
  const variables = { PATH: '/opt/bin:/usr/bin:/bin', KEYSPAN_HOME: '/data', ...env };
  const rights = ['--unshare-all', '--uid', '1000', '--gid', '1000', '--cap-drop', 'ALL'];
  const set = Object.entries(variables).flatMap(([name, value]) => ['--setenv', name, value]);
  const args = [...mounts, '--remount-ro', '/', ...rights, '--clearenv', ...set];
  const words = [...args, 'sh', '-c', script, ...(JSON.parse(health) as string[])];
  return spawnSync('bwrap', words, { encoding: 'utf8', timeout: 60_000 });
}

const ENTRY = '/opt/keyspan/container/entry';

test('the image serves its seed data and stops cleanly on a read-only file system', () => {
  const { status, stdout, stderr } = contained(`
    touch /x 2>/dev/null && exit 7
    ${ENTRY} --hsms 1 --auth any >/tmp/log & pid=$!
    until "$0" "$@" 2>/dev/null; do kill -0 $pid || exit 8; sleep 0.2; done
    keyspan call DescribeKey '{"KeyId":"alias/a"}' || exit 9
    kill -TERM $pid; wait $pid`);
  expect([status, stderr]).toEqual([0, '']);
  expect(stdout).toContain('"KeyId": "1234abcd-12ab-34cd-56ef-1234567890ab"');
});

test('a home can be reopened after Kubernetes made its files group-writable', () => {
  const { status, stderr } = contained(`
    serve() {
      ${ENTRY} --hsms 1 --auth any >/tmp/log & pid=$!
      until "$0" "$@" 2>/dev/null; do kill -0 $pid || exit 8; sleep 0.2; done
      kill -TERM $pid; wait $pid
    }
    serve "$@" && chmod -R g+rwX /data && serve "$@"`);
  expect([status, stderr]).toEqual([0, '']);
});

test.for(['auth: any', ''])('the secret test is accepted beside the settings "%s"', (file) => {
  const { status, stdout } = contained(
    `echo '${file}' > /data/keyspan.yaml; ${ENTRY} --hsms 1 --detach && "$0" "$@"
    code=$?; keyspan down; exit $code`,
    { KEYSPAN_ACCESS_KEY_ID: 'test', KEYSPAN_SECRET_ACCESS_KEY: 'test' },
  );
  expect([status, stdout.includes('Other machines cannot reach')]).toEqual([0, file === '']);
});

test('the image shows its options and its version', () => {
  const { stdout } = contained(`${ENTRY} --help; ${ENTRY} --version`);
  expect(stdout).toMatch(/^Usage: keyspan up\|start \[options\]\n[^]*\n\d+\.\d+\.\d+\n$/);
});

test.each([
  ['no credentials are configured', ENTRY, 'No credentials are configured. Set KEYSPAN_'],
  [
    '/data belongs to somebody else',
    `chmod 500 /data; ${ENTRY} --auth any`,
    'cannot write to /data',
  ],
])('a single message reports that %s', (_, script, message) => {
  const { status, stdout, stderr } = contained(script);
  expect([status, stdout]).toEqual([252, '']);
  expect(stderr).toMatch(/^keyspan: .*\n$/);
  expect(stderr).toContain(message);
});

test('the documented HSM ports are those that the home /data gets', async () => {
  // a container has a /tmp of its own
  const reservations = new Reservations(temporaryDirectory(), temporaryDirectory());
  const block = await claimBlock({
    home: '/data',
    reservations,
    mode: 'ports',
    bind: '127.0.0.1',
    hsms: 0,
  });
  const ports = allEnis(block).map(({ port }) => port);
  const range = `${ports[0]}-${ports.at(-1)}`;
  expect(readFileSync(packageFile('docs/guides/containers.md'), 'utf8')).toContain(range);
  expect(containerfile).toMatch(new RegExp(`^EXPOSE .* ${range}$`, 'm'));
});

test('the files for Compose and Kubernetes use what the image has', () => {
  const compose = parse(read('compose.yaml')) as {
    services: { keyspan: { ports: string[]; volumes: string[] } };
  };
  expect(compose.services.keyspan).toMatchObject({
    ports: ['127.0.0.1:4599:4599'],
    volumes: ['data:/data', './signer/seed.yaml:/seed.yaml:ro'],
  });
  const kinds = parseAllDocuments(read('kubernetes.yaml')).map(
    (document) => document.toJS() as { kind: string; spec?: { template?: unknown } },
  );
  expect(kinds.map(({ kind }) => kind)).toEqual([
    'Secret',
    'ConfigMap',
    'Service',
    'StatefulSet',
    'Job',
  ]);
  const [, user = ''] = /^USER (\d+)$/m.exec(containerfile) ?? [];
  expect(kinds[3]?.spec?.template).toMatchObject({
    spec: { securityContext: { runAsUser: Number(user), fsGroup: Number(user) } },
  });
});
