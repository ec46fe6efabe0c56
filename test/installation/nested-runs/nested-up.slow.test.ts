// @module-tag long
// @module-tag jq
import { expect, test } from 'vitest';
import {
  allow,
  ENCRYPT,
  encryptWith,
  LIST_KEYS,
  runScript,
  seedRole,
} from '../../support/aws/role-project.js';
import { freePort } from '../../support/free-port.js';
import { sample } from '../../support/sample.js';

const SEED = seedRole(allow('kms:Encrypt'));
const UP = 'keyspan up -d --port 0';
const ENV = 'eval "$(keyspan env)"';
const expectSetting = (test: string): string => `keyspan status --json | jq -e '${test}' >&2`;

const REQUESTS = [
  ['a flag', `${UP} --fips`, '.cluster.fips'],
  ['a variable', `KEYSPAN_KMS='{"newKeyDelayMs":5}' ${UP}`, '.settings.kms.newKeyDelayMs == 5'],
  ['a file', `echo 'enforce: true' > $KEYSPAN_HOME/keyspan.yaml; ${UP}`, '.settings.enforce'],
  ['--token', `${UP} --token a:1234`, '.tokens[0].label == "a"'],
  ['--hsms', `${UP} --hsms 2`, '.ephemeral and (.cluster.hsms | length) == 2'],
];

test.each(sample(REQUESTS, 2))(
  'up gets what it asks for by %s, and the outer seed and role',
  async (_, up, setting) => {
    const script = `${up} >&2; ${expectSetting(setting)}; ${ENV}; ${ENCRYPT}; ${LIST_KEYS} || true
    keyspan down >&2`;
    const { code, stdout, stderr } = await runScript(
      'permissions --as role/app --json',
      SEED,
      script,
    );
    expect([code, JSON.parse(stdout || '{}').lacking], stderr).toMatchObject([
      1,
      [{ Action: ['kms:ListKeys'] }],
    ]);
  },
);

test.each(['', '--auth any'])(
  'after up %s, its port and the inherited one lead to the same keys',
  async (options) => {
    const port = await freePort();
    const use = encryptWith('alias/own');
    const script = `keyspan up -d --port ${port} ${options}; keyspan key create --alias own; ${use}
      (AWS_ENDPOINT_URL=http://127.0.0.1:${port}; ${use})
      keyspan down; keyspan run --port ${port} -- true`;
    const { code, stderr } = await runScript('check', SEED, script);
    expect([code, stderr]).toEqual([0, expect.stringContaining('kms:Encrypt (2)')]);
    expect(stderr).not.toContain('Warning');
  },
);

test('its home lasts from one start to the next, and other runs keep their own settings', async () => {
  const script = `keyspan up --port 0 --region eu-west-1 &
    until [ "$(keyspan status --json | jq -r .region)" = eu-west-1 ]; do sleep 0.1; done
    keyspan key create --alias own; ${ENV}; keyspan down; wait
    ${UP}; ${ENV}; ${encryptWith('alias/own')}
    keyspan run -- sh -c '[ $AWS_REGION = us-east-1 ]'
    keyspan down --delete --yes; ${UP} --region eu-west-2; ${ENV}; [ $AWS_REGION = eu-west-2 ]`;
  const { code, stderr } = await runScript('check', SEED, script);
  expect(code, stderr).toBe(0);
});

test('several at once do not wait for each other for ever', async () => {
  const script = `pids=
    for _ in 1 2 3; do timeout 30 ${UP} --region eu-west-1 >&2 & pids="$pids $!"; done
    for pid in $pids; do wait $pid; done; ${ENV}; ${ENCRYPT}`;
  const { code, stderr } = await runScript('check', SEED, script);
  expect(code, stderr).toBe(0);
});

test('a drill repeats it, and PKCS #11 programs reach it by the inherited socket', async () => {
  const script = `${UP} --token a:1234
    pkcs11-tool --module $KEYSPAN_PKCS11_MODULE --token-label a -p 1234 --generate-random 1 >&2`;
  const { stdout } = await runScript('drill --only session-lost,login-lost', SEED, script);
  expect(stdout.match(/FAILED .* C_GenerateRandom in pkcs11-tool$/gm), stdout).toHaveLength(2);
});

test('up with other settings keeps the inherited credentials, and gets its HSMs', async () => {
  const script = `${ENCRYPT}; ${UP} --faults --hsms 2; ${ENCRYPT}
    ${expectSetting('.settings.faults and (.cluster.hsms | length) == 2')}`;
  const { code, stderr } = await runScript('check --as role/app', SEED, script);
  expect([code, stderr]).toEqual([0, expect.stringContaining('kms:Encrypt (2)')]);
  expect(stderr).not.toContain('Warning');
});

test('a second up keeps the keys, and applies its settings only after down', async () => {
  const use = encryptWith('alias/own');
  const script = `${UP}; keyspan key create --alias own; ${use}
    ${UP} --enforce && exit 9; ${expectSetting('.settings.enforce | not')}
    keyspan down; ${UP} --enforce; ${expectSetting('.settings.enforce')}; ${use}
    keyspan restart; ${use}`;
  const { code, stderr } = await runScript('check', SEED, script);
  expect(code, stderr).toBe(0);
});

test('a copy gets its HSMs even if its first start has failed', async () => {
  const script = `${UP} --faults --zone a && exit 1; ${UP} --faults --hsms 2; ${ENCRYPT}
    ${expectSetting('.cluster.hsms | length == 2')}`;
  const { code, stderr } = await runScript('check', SEED, script);
  expect(code, stderr).toBe(0);
});

const CREATE = 'keyspan key create --alias own';
const KIT = `echo '${CREATE}' > job; node package/test/support/verdicts/starter.mjs job kit`;

test.each([
  ['with a passphrase', 'export KEYSPAN_PASSPHRASE=secret'],
  ['after a kit', KIT],
])('up with other settings gets no copy %s', async (_, before) => {
  const script = `${before}; ${UP} --enforce; ${CREATE}; ${ENCRYPT}`;
  const { code, stderr } = await runScript('check', SEED, script);
  expect(code, stderr).toBe(0);
});

test.each([
  ['an earlier up has used the outer installation', `${UP}; keyspan down`],
  ['a request goes to the outer installation', 'keyspan call ListKeys'],
])('the verdict fails and names an option that no copy can have if %s', async (_, before) => {
  const script = `${before}; ${UP} --region eu-west-1; ${ENV}; ${ENCRYPT}`;
  const { code, stderr } = await runScript('check', SEED, script);
  expect([code, stderr]).toEqual([1, expect.stringContaining('keyspan up has --region')]);
});

test('after down --delete it starts empty, and each start reads its file', async () => {
  const script = `${UP}; keyspan key create --alias own; ${ENCRYPT}; keyspan down --delete --yes
    ${UP}; keyspan key create --alias own
    echo 'enforce: true' > $KEYSPAN_HOME/keyspan.yaml; keyspan restart
    ${expectSetting('.settings.enforce')}; ${ENCRYPT}`;
  const { code, stderr } = await runScript('check', SEED, script);
  expect(code, stderr).toBe(0);
});
