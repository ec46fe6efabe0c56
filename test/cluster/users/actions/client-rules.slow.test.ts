// @module-tag long
// @module-tag jq
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { CLI_EXTENSIONS } from '../../../../src/protocol/rules/cli-extensions.js';
import { withoutNpm } from '../../../support/manual/manual-examples.js';
import { outputIn } from '../../../support/programs/installed-project.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';

const KEY = 'cloudhsm-cli key generate-symmetric aes --label a --key-length-bytes 32';
const LENIENT = [
  `${KEY} --attributes token=true`,
  `${KEY} --manage-key-quorum-value 0 --use-key-quorum-value 0`,
  'env -u CLOUDHSM_PIN -u CLOUDHSM_ROLE cloudhsm-cli cluster mtls get-enforcement',
];
const SDK = createRequire(import.meta.url).resolve('@aws-sdk/client-cloudhsm-v2');
const JOIN = `
  const { CloudHSMV2 } = require('${SDK}');
  const client = new CloudHSMV2({ endpoint: process.env.AWS_ENDPOINT_URL });
  client.describeClusters({}).then(({ Clusters: [{ ClusterId }] }) =>
    client.createHsm({ ClusterId, AvailabilityZone: 'us-east-1a' }));`;

async function check(options: string, script: string) {
  const folder = temporaryDirectory();
  const command = `keyspan check ${options} --report out -- bash -ec "$SCRIPT" 2>&1; echo exit $?`;
  const env = { ...withoutNpm(), KEYSPAN_HOME: '', SCRIPT: script, JOIN };
  const output = await outputIn(folder, ['bash', '-c', command], env);
  const { findings, gaps, notes } = JSON.parse(readFileSync(join(folder, 'out'), 'utf8'));
  return { output, gaps, notes, rules: findings.map(({ rule }: { rule: string }) => rule) };
}

test("what AWS's client refuses is a finding, and an error if it is enforced", async () => {
  const repeated = 'if configure-cli -a 127.0.0.2 -a 127.0.0.3; then exit 9; fi';
  const { output, rules } = await check(
    '--hsms 2 --cloudhsm --no-enforce',
    [...LENIENT, repeated, 'node -e "$JOIN"'].join('\n'),
  );
  expect(rules).toEqual(['token-attribute', 'zero-key-quorum', 'enforcement-login']);
  expect(output).toContain("'-a' cannot be used multiple times");
  expect(output).toContain('exit 1');
  const strict = await check('--hsms 2 --cloudhsm', LENIENT.join(' || '));
  expect(strict.output.match(/"error_code": 1/g)).toHaveLength(3);
  expect(strict.rules).toEqual(rules);
  expect(strict.output).toContain('keyspan check --no-enforce');
});

test.each([
  ['', 3],
  ['--no-enforce', 0],
])('run %s refuses %i of them, and its report lists them all', async (option, refused) => {
  const script = [...LENIENT, 'keyspan report'].join('; ');
  const run = `keyspan run --hsms 2 --cloudhsm ${option}`;
  const command = `${run} -- bash -c "$SCRIPT" 2>&1; echo exit $?`;
  const env = { ...withoutNpm(), KEYSPAN_HOME: '', SCRIPT: script };
  const output = await outputIn(temporaryDirectory(), ['bash', '-c', command], env);
  expect(output.match(/"error_code": 1/g) ?? []).toHaveLength(refused);
  expect(output.match(/^Refused \[/gm)).toHaveLength(3);
  expect(output).toMatch(/exit 1$/m);
});

test.each(['--time-scale 0.5', '--require-waits'])(
  'a user that is created while an HSM joins fails a check with %s',
  async (option) => {
    const create = 'echo a-password | keyspan user create';
    const script = `${create} early; node -e "$JOIN"; ${create} late`;
    const { output, rules, gaps } = await check(`--hsms 1 ${option}`, script);
    expect({ rules, gaps }).toEqual({ rules: ['change-during-join'], gaps: [] });
    expect(output).toMatch(/user create while an HSM joins[^]*exit 1/);
  },
);

test("options that AWS lacks, and a logged-in user's new password, get notes", async () => {
  const script = `
    admin_pin=admin:$(keyspan credentials --json | jq -r .admin.password)
    as_admin() { CLOUDHSM_ROLE=admin CLOUDHSM_PIN=$admin_pin cloudhsm-cli "$@"; }
    bob='--username bob --role crypto-user'
    as_admin user create $bob --password password-1
    cloudhsm-cli key generate-asymmetric-pair ec --curve ed25519 --public-label public \\
      --private-label private --private-attributes sign=true --disable-key-availability-check
    CLOUDHSM_DISABLE_KEY_AVAILABILITY_CHECK=true \\
      cloudhsm-cli key generate-file --encoding pem --path key.pem --filter attr.label=public
    import='key import pem --path key.pem --label imported --key-type-class ec-public'
    cloudhsm-cli $import --session
    cloudhsm-cli $import --share-crypto-users bob
    as_admin user change-mfa token-sign $bob --disable --change-password password-2
    cloudhsm-cli crypto sign ed25519ph --key-filter attr.label=private \\
      --hash-function sha512 --data aGk=
    cloudhsm-cli key generate-asymmetric-pair rsa --modulus-size-bits 2048 \\
      --public-exponent 65537 --public-label wrap --private-label rsa --public-attributes wrap=true
    for hash in sha256 sha1; do
      cloudhsm-cli key wrap rsa-aes --payload-filter attr.label=rsa \\
        --wrapping-filter attr.label=wrap --hash-function sha256 --mgf mgf1-$hash
    done
    cloudhsm-cli key list --filter attr.key-reference=0x1

    # only the last change meets another login of Bob
    as_admin user change-password $bob --password password-3
    CLOUDHSM_PIN=bob:password-3 cloudhsm-cli user change-password $bob --password password-4
    coproc cloudhsm-cli interactive
    echo "login $bob --password password-4" >&\${COPROC[1]}
    grep -q error_code <&\${COPROC[0]}
    as_admin user change-password $bob --password password-5`;
  const { output, rules, notes } = await check('--hsms 2 --cloudhsm --no-fips', script);
  expect(output).not.toContain('"error_code": 1');
  expect(output).toContain('key import pem with --session');
  expect(rules).toEqual([]);
  expect(notes).toMatchObject([
    ...Object.values(CLI_EXTENSIONS).map(({ subject }) => ({
      rule: 'cli-option',
      subject,
      count: 1,
    })),
    { rule: 'logged-in-user', subject: expect.stringContaining('password'), count: 1 },
  ]);
});
