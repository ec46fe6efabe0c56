// @module-tag bwrap
// @module-tag python
// @module-tag packaging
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
    ['--ro-bind', seed, '/seed.yaml', '--ro-bind', seed, '/init/seed.yml'],
    ['--dev', '/dev', '--proc', '/proc', '--tmpfs', '/tmp', '--bind', data, '/data'],
  ].flat();
  const variables = { PATH: '/opt/bin:/usr/bin:/bin', KEYSPAN_HOME: '/data', ...env };
  const rights = ['--unshare-all', '--uid', '1000', '--gid', '1000', '--cap-drop', 'ALL'];
  const set = Object.entries(variables).flatMap(([name, value]) => ['--setenv', name, value]);
  const args = [...mounts, '--remount-ro', '/', ...rights, '--clearenv', ...set];
  const words = [
    ...args,
    '--die-with-parent',
    'sh',
    '-c',
    script,
    ...(JSON.parse(health) as string[]),
  ];
  return spawnSync('bwrap', words, { encoding: 'utf8', timeout: 150_000 });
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

test("the image's --seed takes the place of /seed.yaml", () => {
  const { status, stdout, stderr } = contained(`
    echo 'keys: [{ aliases: [own] }]' > /tmp/own.yaml
    ${ENTRY} --hsms 1 --auth any --detach --seed /tmp/own.yaml > /dev/null || exit 8
    keyspan key list; keyspan down`);
  expect([status, stdout], stderr).toEqual([0, expect.stringContaining('own')]);
  expect(stdout).not.toContain('1234abcd');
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

/** Defines `kms ACTION [BODY]`, which has a header without a date, as start scripts write it. */
const KMS = `kms() {
  curl -sS --retry 99 --retry-connrefused --retry-delay 1 -d "\${2:-{\\}}" 127.0.0.1:$port \\
    -H "X-Amz-Target: TrentService.$1" -H 'Content-Type: application/x-amz-json-1.1' \\
    -H 'Authorization: AWS4-HMAC-SHA256 Credential=test/20250101/us-east-1/kms/aws4_request'; echo
}`;
const AWAIT =
  'await() { until [ "$(grep -c "$1" /tmp/log)" = "$2" ]; do kill -0 ' +
  '$pid || exit 8; sleep 0.1; done; }';

test('in place of local-kms, the first request waits for all that can be used of the seed', () => {
  const key = (id: string, byte: string) =>
    `{ Metadata: { KeyId: ${id}, Odd: 1 }, BackingKeys: ['${byte.repeat(32)}'] }`;
  const { stdout, stderr } = contained(
    `port=8080; ${KMS}; ${AWAIT}
    start() {
      echo "$1" > /tmp/seed
      KMS_SEED_PATH=/tmp/seed keyspan container local-kms >/tmp/log 2>&1 & pid=$!
      until curl -s 127.0.0.1:$port/ping; do sleep 0.01; done
      kms DescribeKey '{"KeyId":"alias/'$2'"}'; await 'Local KMS started on 0.0.0.0:8080' 1
      grep skipped /tmp/log; kill $pid; wait $pid
    }
    start "{ Keys: [${key('b', 'ab')}, ${key('c', 'x')}],
      Aliases: [{ AliasName: alias/one,
        TargetKeyId: 'arn:aws:kms:eu-west-2:111122223333:key/b' }] }" one
    start "{ Keys: [], Keys: [${key('b', 'cd')}],
      Aliases: [{ AliasName: alias/two, TargetKeyId: b }] }" two
    start '{ broken' two`,
    { KEYSPAN_HOME: '/data/home', KMS_REGION: "'eu-west-2'" },
  );
  expect(stdout.match(/"KeyId":"b"/g), stdout + stderr).toHaveLength(3);
  expect(stdout).toMatch(
    /Odd: is unknown[^]*Keys\[1\].BackingKeys[^]*duplicates[^]*other key material[^]*all of/,
  );
});

test('in place of LocalStack, hooks keep their options and region, and run again after a restart', () => {
  const region = String.raw`python3 -c "import os; print(os.getenv(\"AWS_DEFAULT_REGION\"))"`;
  const { stdout, stderr } = contained(`port=4566; ${KMS}; ${AWAIT}
    export HOME=/tmp INIT_SCRIPTS_PATH=/tmp/hooks; mkdir /tmp/hooks /tmp/.aws; cd /tmp/hooks
    printf '#!/bin/sh -e\\nfalse\\necho unreachable\\n' > 1.sh
    echo word=letters > /tmp/words
    { printf '#!/bin/bash\\r\\n'; yes '# more than one argument can hold' | head -n 9999
      printf 'load() { . "$(dirname "$BASH_SOURCE")/../words"; }\\r\\nload\\r\\necho "$word."\\r\\n'
    } > 2.sh; chmod +x 2.sh
    printf '%s\\n' 'rm -f ~/.aws/config; ${region}' \\
      'printf "[default]\\nregion=x" > ~/.aws/config; ${region}' > 3.sh
    keyspan container localstack >/tmp/log 2>&1 & pid=$!; await '^Ready' 1
    for id in B-2 A-1; do
      kms CreateKey '{"Tags":[{"TagKey":"_custom_id_","TagValue":"'$id'"}]}' >&2
    done
    curl -fsS -X PUT 127.0.0.1:$port/bucket >&2 \\
      -H 'Authorization: AWS4-HMAC-SHA256 Credential=test/20250101/us-east-1/s3/aws4_request'
    restart() { curl -s -o /dev/null -w '%{http_code}\\n' "$@" \\
      -d '{"action":"restart"}' 127.0.0.1:$port/_localstack/health; }
    restart -H 'Origin: http://localhost'; kms ListKeys; restart; await '^Ready' 2; kms ListKeys
    keyspan report | grep CreateKey; kill $pid; wait $pid; cat /tmp/log`);
  expect(stdout, stderr).toMatch(/^403\n.*"B-2".*"A-1".*\n200\n.*"Keys":\[\].*\n.*CreateKey \(2\)/);
  expect(stdout.match(/^letters\.\nus-east-1\nNone$/gm), stdout).toHaveLength(2);
  expect(stdout).toContain('CreateBucket (1)');
  expect(stdout).not.toContain('unreachable');
});

test('in place of LocalStack, no hook is skipped, fails or lacks its region in silence', () => {
  const { stdout, stderr } = contained(
    `${AWAIT}
    mkdir -p /tmp/hooks/mistyped.sh; cd /tmp/hooks
    use='echo "$0: $AWS_DEFAULT_REGION."'
    printf '%s\\n' '# was \${AWS_DEFAULT_REGION:-x}' "$use" > comment.sh
    printf '%s\\n' 'if [ -z "\${AWS_DEFAULT_REGION:-}" ]; then exit 1; fi' "$use" > guard.sh
    printf '%s\\n' 'echo \${AWS_DEFAULT_REGION:-x}' "$use" > mixed.sh
    printf '\\357\\273\\277#!/bin/bash -e\\nfalse\\ntrue\\n' > bom.sh
    keyspan container localstack >/tmp/log 2>&1 & pid=$!; await '^Ready' 1
    curl -s -X POST 127.0.0.1:4566/moto-api/reset; curl -s 127.0.0.1:4566/moto-api/reset
    kill -KILL $(keyspan status --json | grep -m 1 '^  "pid"' | tr -dc 0-9)
    wait $pid; cat /tmp/log`,
    { INIT_SCRIPTS_PATH: '/tmp/hooks' },
  );
  for (const text of [
    'comment.sh: us-east-1.',
    'guard.sh: us-east-1.',
    'mixed.sh has a fallback for $AWS_DEFAULT_REGION',
    'mistyped.sh is an empty folder',
    '"failedHooks": ["bom.sh"]',
    'POST /_localstack/state/reset',
    'daemon was killed by SIGKILL',
  ]) {
    expect.soft(stdout, stderr).toContain(text);
  }
});

test('in place of LocalStack, a reset answers after the hooks, which keep their files', () => {
  const { stdout, stderr } = contained(
    `port=4566; ${KMS}; ${AWAIT}
    mkdir /tmp/hooks; cd /tmp/hooks
    for shell in bash sh; do
      printf '%s\\n' "#!/bin/$shell -eu" \\
        'echo "$0: $AWS_DEFAULT_REGION, exported: $(printenv AWS_DEFAULT_REGION)."' > $shell.sh
      printf '%s\\n' "#!/bin/$shell" 'echo "$0: \${AWS_DEFAULT_REGION:-sa-east-1}"' > own-$shell.sh
    done
    chmod +x *.sh
    printf 'sleep 0.3\\r\\necho $AWS_DEFAULT_REGION >> "$0.txt"\\r\\n' > crlf.sh
    echo 'curl -s -X POST $AWS_ENDPOINT_URL/moto-api/reset; echo' > reset.sh
    keyspan container localstack >/tmp/log 2>&1 & pid=$!; await '^Ready' 1
    post() { curl -s -o /dev/null -w '%{http_code}\\n' -X POST "$@"; }
    post -H 'Origin: http://localhost' 127.0.0.1:$port/moto-api/reset
    for route in _localstack/state/reset moto-api/reset; do
      kms CreateKey >&2; post 127.0.0.1:$port/$route; grep -c eu-west-1 crlf.sh.txt; kms ListKeys
    done
    kill $pid; wait $pid; cat /tmp/log`,
    { INIT_SCRIPTS_PATH: '/tmp/hooks', DEFAULT_REGION: '"eu-west-1"' },
  );
  expect(stdout, stderr).toMatch(/^403\n200\n2\n.*"Keys":\[\].*\n200\n3\n.*"Keys":\[\]/);
  expect(stdout).toContain('/tmp/hooks/bash.sh: eu-west-1, exported: .');
  expect(stdout).toContain('/tmp/hooks/sh.sh: eu-west-1, exported: .');
  expect(stdout).toMatch(/own-bash.sh: sa-east-1\n.*own-sh.sh: sa-east-1/);
  expect(stdout).toContain('A hook may not reset Keyspan');
  expect(stdout).toContain('Warning: the value of DEFAULT_REGION is in quotes');
  expect(stdout).toContain('Warning: the seed /seed.yaml is not used.');
  expect(stdout).toContain('Warning: the seed /init/seed.yml is not used.');
});

test('the image shows its options and its version', () => {
  const { stdout } = contained(`${ENTRY} --help; ${ENTRY} --version`);
  expect(stdout).toMatch(/^Usage: keyspan up \[options\]\n[^]*\n\d+\.\d+\.\d+\n$/);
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
  expect(readFileSync(packageFile('docs/reference/packages.md'), 'utf8')).toContain(range);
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
