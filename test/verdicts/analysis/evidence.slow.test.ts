import { expect, test } from 'vitest';
import { findModuleLibrary } from '../../../src/core/pkcs11-libraries/module-profile.js';
import {
  allow,
  ENCRYPT,
  encryptWith,
  runScript,
  seedRole,
} from '../../support/aws/role-project.js';
import { keyspan } from '../../support/daemon/command.js';
import { curlKms } from '../../support/faults/curl-kms.js';

const SEED = seedRole(allow('kms:Encrypt'));
const FAILING = `${encryptWith('alias/missing')} || true`;
const LISTED = 'Failed requests: kms:Encrypt NotFoundException (1)';

test.each(['check', 'drill --only kms-internal-error', 'permissions'])(
  '%s passes on failed requests alone only with --expect-errors',
  async (command) => {
    const { code, stdout, stderr } = await runScript(command, SEED, FAILING);
    expect([code, stdout + stderr]).toEqual([1, expect.stringContaining(LISTED)]);
    expect((await runScript(`${command} --expect-errors`, SEED, FAILING)).code).toBe(0);
  },
);

test('so does a report, for each caller', async () => {
  const script = `${ENCRYPT}; (eval "$(keyspan env --as role/app)"; ${FAILING})
    for options in '' '--as role/app' '--as role/app --expect-errors'; do
      keyspan report $options >&2 && echo passed || echo failed
    done`;
  const { stdout, stderr } = await runScript('run', SEED, script);
  expect(stdout.match(/passed|failed/g), stderr).toEqual(['passed', 'failed', 'passed']);
  expect(stderr.split(LISTED)).toHaveLength(4);
});

test.each([
  ['check', 'keyspan encrypt seed.json -o out --key app; keyspan pkcs11 show'],
  ['drill', 'keyspan encrypt seed.json --key app -o $RANDOM'],
  ['check --token a:1234', `softhsm2-util --show-slots; ${ENCRYPT}`],
  ['check --cloudhsm', `keyspan cluster create --hsms 1; ${ENCRYPT}`],
  ['drill --softhsm', `${ENCRYPT} || ${ENCRYPT}`],
])('%s does not pass on "%s"', async (command, script) => {
  const { code, stdout, stderr } = await runScript(command, SEED, script);
  expect(stdout + stderr).toMatch(/Only set-up commands|calls were expected/);
  expect(code).toBe(1);
});

test.each(['check', 'check --expect-errors'])(
  'a request with a wrong secret is listed, and is no evidence for %s',
  async (command) => {
    const { code, stderr } = await runScript(command, SEED, `AWS_SECRET_ACCESS_KEY=x; ${FAILING}`);
    expect(code).toBe(1);
    expect(stderr).toMatch(/Every AWS request failed[^]*kms:Encrypt InvalidSignatureException/);
  },
);

const UNSIGNED = `curl -so /dev/null "$AWS_ENDPOINT_URL" -H 'X-Amz-Target: TrentService.ListKeys' \
  -H 'Content-Type: application/x-amz-json-1.1' -d '{}'`;

test.each([
  { command: 'check --expect-errors', rest: 'true', exitCode: 1 },
  { command: 'check', rest: ENCRYPT, exitCode: 1 },
  { command: 'check --expect-errors', rest: ENCRYPT, exitCode: 0 },
  { command: 'permissions', rest: ENCRYPT, exitCode: 1 },
  { command: 'run', rest: `${ENCRYPT}; keyspan report >&2`, exitCode: 1 },
  { command: 'run', rest: 'keyspan report >&2', exitCode: 1 },
])(
  'an unsigned request is listed with a remedy, and fails unless expected: $command, $exitCode',
  async ({ command, rest, exitCode }) => {
    const { code, stderr } = await runScript(command, SEED, `${UNSIGNED}; ${rest}`);
    expect(stderr).toContain('kms:ListKeys MissingAuthenticationTokenException (1)');
    expect(stderr).toMatch(/keyspan env[^]*--auth any/);
    expect(stderr).not.toContain('went elsewhere');
    expect(code).toBe(exitCode);
  },
);

test('a clock, a region and a secret each get their own reason, and a baseline', async () => {
  const listKeys = (region: string, secret: string): string =>
    `${UNSIGNED} --aws-sigv4 aws:amz:${region}:kms -u "$AWS_ACCESS_KEY_ID:${secret}"`;
  const signature = 'Credential=test/20200101/us-east-1/kms/aws4_request, SignedHeaders=host';
  const expired =
    `${UNSIGNED} -H 'X-Amz-Date: 20200101T000000Z' ` +
    `-H 'Authorization: AWS4-HMAC-SHA256 ${signature}, Signature=0'`;
  const script = `cat > suite.sh <<'END'
    ${expired}
    ${listKeys('local', '$AWS_SECRET_ACCESS_KEY')}
    ${ENCRYPT}\nEND
    bash suite.sh; keyspan audit tail --denied >&2; keyspan report >&2 || true
    ${listKeys('us-east-1', 'wrong')}
    keyspan report --report known.json || keyspan report --baseline known.json
    exit 7`;
  const { stdout, stderr } = await runScript('run', SEED, script);
  const [early = '', ofRun = ''] = stderr.split('The last AWS requests that were refused');
  expect(early).toMatch(/signed at the wrong time[^]*signed for the region "local"/);
  expect(early).not.toMatch(/keyspan env|credentials were refused|saw too little/);
  expect(ofRun).toMatch(/Signature expired.*\n.*real time[^]*real region[^]*keyspan env/);
  expect(stdout).toMatch(/1 finding[^]*refused credentials \(access key test\)[^]*no new findings/);
  expect(stdout).not.toContain('exit code is 1 because Keyspan');
});

test('requests that need no signature are not listed', async () => {
  const webIdentity = '?Action=AssumeRoleWithWebIdentity&Version=2011-06-15';
  const paths = ['', 'ping', 'health', 'favicon.ico', 'public/ca.crt', 'bucket/key', webIdentity];
  const requests = paths.map((path) => `curl -so /dev/null "$AWS_ENDPOINT_URL/${path}"`);
  const { code, stderr } = await runScript('check', SEED, [...requests, ENCRYPT].join('\n'));
  expect(stderr).not.toMatch(/Failed requests|--auth any/);
  expect(code).toBe(0);
});

test('a request for an unknown action is no expected error', async () => {
  const { code, stderr } = await runScript(
    'check --expect-errors',
    SEED,
    `! ${curlKms('Nonsense', '{}')}`,
  );
  expect([code, stderr]).toEqual([1, expect.stringContaining('an unknown action')]);
});

test.each([
  { option: '--no-cluster', exitCode: 1 },
  { option: '--hsms=1', exitCode: 0 },
])(
  'PKCS #11 calls are evidence only if there is a token: $option',
  async ({ option, exitCode }) => {
    const script =
      'pkcs11-tool --module "$KEYSPAN_PKCS11_MODULE" --list-slots; ' + curlKms('ListKeys', '{}');
    const { code, stderr } = await keyspan(['check', option, '--', 'sh', '-c', script]);
    expect(code).toBe(exitCode);
    expect(stderr.includes('found no token')).toBe(exitCode === 1);
  },
);

const PREPARE = `export SOFTHSM2_CONF=$PWD/conf; echo "directories.tokendir = $PWD" > conf
  softhsm2-util --init-token --free --label a --pin 1234 --so-pin 5678`;
const TOOL = `pkcs11-tool --module ${findModuleLibrary()}`;
const RANDOM = '--generate-random 4 > /dev/null';

test.each([
  ['', `env -u LD_AUDIT ${TOOL} ${RANDOM}`, 1],
  ['', `${TOOL} --list-slots`, 1],
  ['', `pkcs11-tool --module "$KEYSPAN_PKCS11_MODULE" ${RANDOM}`, 1],
  ['--program curl', 'true', 1],
  ['', `${TOOL} ${RANDOM}`, 0],
  ['', `keyspan run -- ${TOOL} ${RANDOM}`, 0],
  ['--program curl', `${TOOL} ${RANDOM}`, 0],
  ['--no-softhsm', 'true', 0],
])('after softhsm2-util, check %s of "%s" exits with %i', async (options, program, exitCode) => {
  const script = `${PREPARE}; ${ENCRYPT}; ${program}`;
  const variables = { SOFTHSM2_CONF: undefined };
  const { code, stderr } = await runScript(`check ${options}`.trim(), SEED, script, variables);
  expect(code, stderr).toBe(exitCode);
  expect(stderr.includes('no other program was seen')).toBe(exitCode === 1);
});
