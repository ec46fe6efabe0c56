// @module-tag jq
// Runs scripts that ignore errors under `keyspan check`.
// @module-tag long
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import type { WholeReport } from '../../../src/verdicts/check/report.js';
import { withoutNpm } from '../../support/manual/manual-examples.js';
import { outputIn } from '../../support/programs/installed-project.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

/** As in many published scripts, a refused request does not end the script. */
const FUNCTIONS = String.raw`
  send() {
    curl -s "$AWS_ENDPOINT_URL" -H "X-Amz-Target: $2" -d "$3" --aws-sigv4 "aws:amz:$AWS_REGION:$1" \
      -H 'Content-Type: application/x-amz-json-1.1' -u "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY"
  }
  cloudhsm() { send cloudhsm "BaldrApiService.$1" "$2"; }
  kms() { send kms "TrentService.$1" "$2"; }
  create_cluster() {
    local subnets='"SubnetIds": ["subnet-0000000000000000a", "subnet-0000000000000000b"]'
    cloudhsm CreateCluster '{"HsmType": "hsm2m.medium", "Mode": "FIPS", '"$subnets$1"'}' |
      jq -r .Cluster.ClusterId
  }
  create_hsm() {
    cloudhsm CreateHsm '{"ClusterId": "'$1'", "AvailabilityZone": "'$AWS_REGION$2'"}'
  }
  poll() { cloudhsm DescribeClusters '{}'; cloudhsm DescribeClusters '{}'; }
  initialize() {
    cloudhsm InitializeCluster '{"ClusterId": "'$1'", "SignedCert": "", "TrustAnchor": ""}'
  }
  create_store() {
    keyspan key-store create ours
    store=$(kms DescribeCustomKeyStores '{}' | jq -r '.CustomKeyStores[0].CustomKeyStoreId')
  }
  on_store() { kms "$1" '{"CustomKeyStoreId": "'$store'"'"$2"'}'; }
  create_key() { on_store CreateKey ', "Origin": "AWS_CLOUDHSM", "Description": "'$1'"'; }
`;

const WAITS = '--hsms 1 --require-waits';
const SWALLOWED = 'id=$(create_cluster); create_hsm $id a';
const RETRIED = `${SWALLOWED}; create_hsm $id a`;

const check = (options = '', report = 'report.json'): string =>
  `keyspan check --hsms 1 ${options} --report ${report} -- bash script.sh`;

/** Runs a command in a folder that has the script, which it may run more than once. */
function prepare(script: string) {
  const folder = temporaryDirectory();
  writeFileSync(join(folder, 'script.sh'), `${FUNCTIONS}\n{ ${script}\n} > /dev/null; true`);
  const env = { ...withoutNpm(), KEYSPAN_HOME: '' };
  const run = async (command: string) => {
    const output = await outputIn(folder, ['bash', '-c', `${command} 2>&1; echo $?`], env);
    return { output, code: Number(output.trim().split('\n').at(-1)) };
  };
  const read = (name = 'report.json') => {
    const report = JSON.parse(readFileSync(join(folder, name), 'utf8')) as WholeReport;
    const listActions = (all: WholeReport['findings']): string[] =>
      all.filter(({ rule }) => rule === 'missing-wait').map(({ firstCall }) => firstCall.function);
    return { findings: listActions(report.findings), notes: listActions(report.notes) };
  };
  return { run, read };
}

const NOTHING = { findings: [], notes: [] };
const LOST_HSM = { findings: ['cloudhsm:CreateHsm'], notes: [] };

const SCRIPTS: [string, string, { findings?: string[]; notes?: string[] }][] = [
  ['an HSM is never created', SWALLOWED, LOST_HSM],
  [
    'a cluster is never initialized',
    'id=$(create_cluster); poll; create_hsm $id a; initialize $id',
    { findings: ['cloudhsm:InitializeCluster'] },
  ],
  [
    'a backup is never restored',
    `id=$(keyspan cluster create --initialize --hsms 1); keyspan cluster delete $id
     backup=$(keyspan backup list --json | jq '.[-1].id')
     create_cluster ', "SourceBackupId": '$backup; cloudhsm DescribeClusters '{}'`,
    { findings: ['cloudhsm:CreateCluster'] },
  ],
  [
    'a key store is never created',
    `id=$(keyspan cluster create --initialize --hsms 1); create_hsm $id b
     kms CreateCustomKeyStore '{"CustomKeyStoreName": "ours", "CloudHsmClusterId": "'$id'",
       "TrustAnchorCertificate": "any", "KeyStorePassword": "password1"}'`,
    { findings: ['kms:CreateCustomKeyStore'] },
  ],
  [
    'a key store is never connected again',
    'create_store; on_store DisconnectCustomKeyStore; on_store ConnectCustomKeyStore',
    { findings: ['kms:ConnectCustomKeyStore'] },
  ],
  [
    'only the second of two keys is created',
    `create_store; keyspan key-store disconnect ours; on_store ConnectCustomKeyStore
     create_key first; create_key second`,
    { findings: ['kms:CreateKey'] },
  ],
  [
    'only another cluster gets its HSM',
    `${SWALLOWED}; other=$(create_cluster); poll; create_hsm $other a`,
    LOST_HSM,
  ],
  ['only another zone gets its HSM', `${SWALLOWED}; poll; create_hsm $id b`, LOST_HSM],
  [
    'a cluster is never deleted',
    `id=$(create_cluster); poll; hsm=$(create_hsm $id a | jq .Hsm.HsmId); poll
     cloudhsm DeleteHsm '{"ClusterId": "'$id'", "HsmId": '$hsm'}'
     cloudhsm DeleteCluster '{"ClusterId": "'$id'"}'`,
    { notes: ['cloudhsm:DeleteCluster'] },
  ],
  ['a request is retried until it succeeds', RETRIED, {}],
  ['the script polls', 'id=$(create_cluster); poll; create_hsm $id a', {}],
  ['the script polls after a refusal', `${SWALLOWED}; poll; create_hsm $id a`, {}],
  [
    'waiting would not have helped',
    `id=$(create_cluster); poll; create_hsm $id a; create_hsm $id b
     id=$(keyspan cluster create --initialize --hsms 1); create_hsm $id b; create_hsm $id f
     initialize $id`,
    {},
  ],
];

test.each(SCRIPTS)('the verdict if %s', async (_, script, expected) => {
  const { run, read } = prepare(script);
  const { output, code } = await run(check());
  expect(read(), output).toEqual({ ...NOTHING, ...expected });
  expect(code, output).toBe(expected.findings ? 1 : 0);
});

test('an early activation is a note, until it is repeated', async () => {
  const { run, read } = prepare(`
    id=$(keyspan cluster create --hsms 1)
    cloudhsm DescribeClusters '{"Filters": {"clusterIds": ["'$id'"]}}' |
      jq -r '.Clusters[0].Certificates.ClusterCsr' > csr
    openssl req -x509 -newkey rsa:2048 -nodes -keyout ca.key -subj /CN=ca -out ca.crt
    openssl x509 -req -in csr -CA ca.crt -CAkey ca.key -set_serial 1 -out hsm.crt
    cloudhsm InitializeCluster "$(jq -n --arg id $id --rawfile hsm hsm.crt --rawfile ca ca.crt \
      '{ClusterId: $id, SignedCert: $hsm, TrustAnchor: $ca}')"
    activate() { cloudhsm-cli cluster activate --cluster-id $id --password changeme-please; }
    activate; keyspan report --report early.json; activate`);
  const { output, code } = await run(check());
  expect(read('early.json'), output).toEqual({ findings: [], notes: ['ClusterActivate'] });
  expect({ code, ...read() }, output).toEqual({ code: 0, ...NOTHING });
});

test('with --expect-errors, it is a note', async () => {
  const { run, read } = prepare(SWALLOWED);
  const { output, code } = await run(check('--expect-errors'));
  expect({ code, ...read() }).toEqual({ code: 0, findings: [], notes: ['cloudhsm:CreateHsm'] });
  expect(output).toContain('Uncertain [missing-wait]');
});

test('a baseline accepts it in another run, whose cluster has another id', async () => {
  const { run } = prepare(SWALLOWED);
  expect((await run(check('', 'baseline.json'))).output).toMatch(/^Refused \[missing-wait\]: /m);
  expect(await run(check('--baseline baseline.json'))).toMatchObject({ code: 0 });
});

test('an older baseline accepts its own finding, but not this one', async () => {
  const { run } = prepare(`${SWALLOWED}
    keyspan key create --user arn:aws:iam::123456789012:role/billing`);
  const findings = [{ subject: 'a key policy names the missing role/billing' }];
  const baseline = JSON.stringify({ version: 1, findings });
  const { output, code } = await run(`echo '${baseline}' > old; ${check('--baseline old')}`);
  expect(output).toMatch(/1 new finding [^]*\[missing-wait\][^]*Accepted by the baseline/);
  expect(code).toBe(1);
});

test.each([
  ['a swallowed error', SWALLOWED, LOST_HSM, 1],
  ['a retry', RETRIED, NOTHING, 0],
])('an outer check and a saved record agree about %s', async (_, script, expected, code) => {
  const { run, read } = prepare(script);
  const outer = `keyspan check ${WAITS} --report outer.json -- sh -c '${check()} || true'`;
  expect((await run(outer)).code).toBe(code);
  expect([read(), read('outer.json')]).toEqual([expected, expected]);

  await run(`keyspan run ${WAITS} --reports records -- bash script.sh`);
  for (const options of ['', '--as root']) {
    expect((await run(`keyspan report records ${options} --report saved.json`)).code).toBe(code);
    expect(read('saved.json')).toEqual(expected);
  }
  expect((await run('keyspan report records --expect-errors --report saved.json')).code).toBe(0);
  expect(read('saved.json')).toEqual({ findings: [], notes: expected.findings });
});

const inHome = (command: string): string =>
  `sh -c 'export KEYSPAN_HOME=$PWD/home; ${command}; eval "$(keyspan env)"; bash script.sh'`;
const UP = 'keyspan up --detach --port 0 --hsms 1';

test.each([
  ['a run', 'keyspan run -- bash script.sh'],
  ['a run with other options', 'keyspan run --hsms 2 -- bash script.sh'],
  ['a home of its own', inHome(UP)],
])('the check requires waits in %s', async (_, command) => {
  const { run, read } = prepare(SWALLOWED);
  const { output, code } = await run(`keyspan check --hsms 1 --report report.json -- ${command}`);
  expect({ code, ...read() }, output).toEqual({ code: 1, ...LOST_HSM });
});

const PROJECT = 'echo "requireWaits: false" > keyspan.config.yaml;';

test.each([
  [check('--no-require-waits'), 0],
  [`KEYSPAN_REQUIRE_WAITS=true ${check('--no-require-waits')}`, 0],
  ['keyspan check --hsms 1 --no-require-waits -- keyspan run --hsms 2 -- bash script.sh', 0],
  [`KEYSPAN_REQUIRE_WAITS=false ${check()}`, 0],
  [`${PROJECT} ${check()}`, 0],
  [`${PROJECT} ${check('--require-waits')}`, 1],
  [check('--time-scale 0'), 1],
  ['keyspan check --hsms 1 -- keyspan run --time-scale 1 -- keyspan call ListKeys', 0],
])('a script that does not wait: %s exits with %i', async (command, exitCode) => {
  const { output, code } = await prepare(SWALLOWED).run(command);
  expect(code, output).toBe(exitCode);
  expect(output.includes('[missing-wait]')).toBe(exitCode === 1);
});

test.each([
  [
    'keyspan check --hsms 1 -- env KEYSPAN_REQUIRE_WAITS=0 keyspan run --hsms 2 -- bash script.sh',
    1,
  ],
  ["keyspan run --hsms 1 -- sh -c 'bash script.sh; keyspan report'", 1],
  ["keyspan run --hsms 1 -- sh -c 'bash script.sh; keyspan report --no-require-waits'", 0],
  [`${PROJECT} keyspan run --hsms 1 -- sh -c 'bash script.sh; keyspan report'`, 0],
])('steps that have ended at once: %s exits with %i', async (command, exitCode) => {
  const { output, code } = await prepare(SWALLOWED).run(command);
  expect(code, output).toBe(exitCode);
  expect(output.includes('hides a missing wait: CreateCluster, CreateHsm.')).toBe(exitCode === 1);
});

test("nobody needs to wait for Keyspan's own commands", async () => {
  const { run } = prepare(`set -e
    keyspan key create --alias a; keyspan key rotate a | grep 'was rotated'
    keyspan backup create --json | jq -e '.state == "READY"'
    id=$(keyspan cluster create --initialize --hsms 1); keyspan hsm add --cluster $id
    cloudhsm DescribeClusters '{}' | jq -e '[.Clusters[].Hsms[].State] | unique == ["ACTIVE"]'
    keyspan cluster delete $id
    backup=$(keyspan backup list --json | jq -r '.[-1].id')
    keyspan cluster create --hsms 1 --from-backup $backup`);
  const { output, code } = await run(check());
  expect(code, output).toBe(0);
});
