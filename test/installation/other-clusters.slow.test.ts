// @module-tag long
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { KeyspanClient } from '../../src/client/client.js';
import { awsRequest } from '../support/aws/aws-request.js';
import { eventually } from '../support/daemon/daemon-fixture.js';
import { useCommands } from '../support/daemon/everyday.js';
import { policy } from '../support/aws/principals-fixture.js';
import { inShell } from '../support/daemon/shell.js';
import { METADATA, XksCaller } from '../support/xks/xks-caller.js';
import { MANY_STEPS, step } from '../support/step.js';

const { daemon, home, settings, run, text, json, failure } = useCommands({
  faults: true,
  xksPort: 0,
});
const PASSWORD = 'changeme-please';
let id = '';

const cluster = async () => (await json('cluster list'))[1];
const hsms = async (): Promise<{ id: string }[]> => await json(`hsm list --cluster ${id}`);

/** Waits for a step, and runs its commands as `keyspan status` prints them. */
async function takeStep(name: string, more = ''): Promise<void> {
  await eventually(async () => (await cluster()).nextStep?.step === name || undefined, name);
  const { stdout, stderr } = await run('status');
  expect([stdout.includes('Next step'), stderr]).toEqual([
    false,
    expect.stringContaining(`Next step for ${id}: `),
  ]);
  const commands = stderr.split('\n').filter((line) => line.startsWith('  '));
  const script = `set -e\n${commands.join('\n')}${more}\necho done`;
  const outcome = await inShell(script, { env: { KEYSPAN_HOME: home }, cwd: home });
  expect(outcome.stdout, outcome.stderr).toMatch(/done\n$/);
}

const hsmUser = (role: string, name: string) => async (line: string) => {
  const env = { CLOUDHSM_ROLE: role, CLOUDHSM_PIN: `${name}:${PASSWORD}` };
  await text(`cloudhsm-cli ${line} --cluster-id ${id}`, env);
};
const createUser = (name: string) =>
  hsmUser(
    'admin',
    'admin',
  )(`user create --username ${name} --role crypto-user --password ${PASSWORD}`);

test.each([
  'hsm list',
  'hsm add',
  'hsm kill a',
  'cluster check',
  'cluster discard-unknown --all',
  'store adopt',
  'fault add --hsm next --crash',
  'top --once',
  'credentials',
  'env',
  'pkcs11 env',
  'call ListKeys',
  'xks credential create',
])('%s refuses an unknown cluster', async (command) => {
  expect(await failure(`${command} --cluster none`)).toBe('KeyspanUsage: there is no cluster none');
});

// it runs the commands that Keyspan prints
const WITH_AWS = { ...MANY_STEPS, tags: 'aws-cli' };

test('commands take a second cluster through its life', WITH_AWS, async () => {
  await step('the commands that status names make a new cluster active', async () => {
    const body = {
      HsmType: 'hsm2m.medium',
      Mode: 'FIPS',
      SubnetIds: ['subnet-0aaaaaaa', 'subnet-0bbbbbbb'],
    };
    const request = { target: 'BaldrApiService.CreateCluster', service: 'cloudhsm', body };
    await awsRequest((await daemon.status()).endpoints.aws, { ...request, region: 'eu-west-1' });
    ({ id } = await cluster());
    expect((await text('cluster list')).split('\n')).toEqual([
      expect.stringMatching(/^CLUSTER +STATE +HSMS +REGION +ACCOUNT +NOTE$/),
      expect.stringMatching(/ ACTIVE +1\/1 +us-east-1 .* default cluster, for KMS\.$/),
      `${id}  UNINITIALIZED  0/0   eu-west-1  123456789012  Create its first HSM.`,
    ]);
    expect(await failure(`env --cluster ${id}`)).toContain('is not initialized');
    await takeStep('create-hsm');
    expect(await failure(`hsm add --cluster ${id}`)).toContain('not yet been fully activated');
    await takeStep('initialize');
    await takeStep('activate', ` --password ${PASSWORD}`);
    expect(await cluster()).toMatchObject({ state: 'ACTIVE', own: false });
    expect((await run('status')).stderr).toBe('');
  });

  await step('hsm add, list and the verbs reach it, and name HSMs by zone', async () => {
    expect(await failure(`hsm add --cluster ${id} --zone eu-west-1f`)).toContain('has no subnet');
    const added = await json(`hsm add --cluster ${id}`);
    expect(added).toMatchObject({ az: 'eu-west-1b', state: 'ACTIVE' });
    expect(await hsms()).toMatchObject([{ az: 'eu-west-1a' }, { id: added.id }]);
    expect(await json(`hsm pause b --cluster ${id}`)).toMatchObject({ id: added.id });
    expect(await json(`hsm resume ${added.id.slice(0, -2)}`)).toMatchObject({ id: added.id });
    expect(await json('hsm start us-east-1a')).toMatchObject({ id: (await daemon.hsms())[0]?.id });
    expect(await text(`hsm audit a --cluster ${id}`)).toContain('CN_');
    expect(await failure('hsm kill b')).toMatch(RegExp(`unknown HSM b\\..* --cluster ${id}`));
    const own = (await daemon.hsms())[0]?.id;
    expect(await failure(`hsm kill ${own} --cluster ${id}`)).toContain(`no HSM ${own} in ${id}`);
    const lines = (await text('logs --hsm a --json')).split('\n');
    expect(lines.filter((line) => !line.includes(own))).toEqual([]);
    expect(await failure('logs --hsm f')).toContain('No HSM is running in zone f.');
  });

  await step('a zone with two HSMs names neither', async () => {
    await text('hsm add --zone us-east-1a');
    expect(await failure('hsm wipe a')).toMatch(/^KeyspanUsage: "a" matches several HSMs: hsm-/);
  });

  await step(
    'cluster check, discard-unknown, store adopt, fault add, top and credentials reach it',
    async () => {
      const ids = (await hsms()).map((hsm) => ({ id: hsm.id }));
      expect((await json(`cluster check --repair --cluster ${id}`)).hsms).toMatchObject(ids);
      expect(await json(`top --once --cluster ${id}`)).toMatchObject({ cluster: id, hsms: ids });
      await text(`store adopt --cluster ${id}`);
      await text(`fault add --hsm b --cluster ${id} --operation encrypt --delay 1`);
      expect(await json('fault list')).toMatchObject([{ hsm: ids[1]?.id }]);
      await text('fault clear');
      await text(`hsm stop b --cluster ${id}`);
      await eventually(async () => {
        const { unasked } = await json(`cluster discard-unknown --all --cluster ${id}`);
        return unasked[0] === ids[1]?.id || undefined;
      }, 'the stopped HSM is skipped');
      await text(`hsm start b --cluster ${id}`);
      expect(Object.keys(await json(`credentials --cluster ${id}`))).toEqual(['rootAccessKey']);
      expect(await text('complete -- top --cluster cluster-')).toContain(`${id}\tACTIVE`);
    },
  );

  await step('env and the commands that call KMS connect to its HSMs', async () => {
    const env = await json(`env --cluster ${id}`);
    expect(env).toMatchObject({ AWS_REGION: 'eu-west-1', KEYSPAN_P11_TOKEN: id });
    expect(await text(`env --cluster ${id}`)).toMatch(
      /^unset .* CLOUDHSM_ROLE CLOUDHSM_PIN .*KEYSPAN_P11_PIN\n/,
    );
    expect(await json(`pkcs11 env --cluster ${id}`)).toMatchObject({ KEYSPAN_P11_TOKEN: id });
    const tls = { ...daemon.pems(), ca: readFileSync(env.KEYSPAN_CA, 'utf8') };
    const endpoints = env.KEYSPAN_ENDPOINTS.split(',');
    await using client = await KeyspanClient.connect({ endpoints, ...tls });
    const key = await text('key create --alias far --region eu-west-1');
    expect((await client.call('ListKeys', {})).result).toMatchObject({ Keys: [{ KeyId: key }] });
    expect((await json(`call ListKeys --cluster ${id}`)).Keys).toMatchObject([{ KeyId: key }]);
    const [plain, sealed] = [join(home, 'plain'), join(home, 'sealed')];
    writeFileSync(plain, 'a letter');
    await text(`encrypt ${plain} -o ${sealed} --key far --cluster ${id}`);
    expect(await text(`decrypt ${sealed} --cluster ${id}`)).toBe('a letter');
    await text('key create --alias far-sign --usage sign --region eu-west-1');
    await text(`sign ${plain} -o ${sealed} --key far-sign --cluster ${id}`);
    await text(`verify ${plain} --signature ${sealed} --key far-sign --cluster ${id}`);
  });

  await step(
    'the login from env works, and commands that need none work on other clusters',
    async () => {
      const env = await json('env');
      expect(await text('cloudhsm-cli key list', env)).toContain('matched_keys');
      expect(await text('cloudhsm-cli cluster mtls get-enforcement', env)).toContain('none');
      for (const command of [
        'user list',
        'cluster hsm-info',
        'cluster mtls list-trust-anchors',
        'quorum token-sign list',
        'quorum token-sign list-quorum-values',
      ]) {
        const said = await text(`cloudhsm-cli ${command} --cluster-id ${id}`, env);
        expect(JSON.parse(said)).toMatchObject({ error_code: 0 });
      }
    },
  );

  await step('key create puts a key into a custom key store on it', async () => {
    await eventually(
      async () =>
        (await hsms()).every((hsm) => 'state' in hsm && hsm.state === 'ACTIVE') || undefined,
      'both HSMs are active',
    );
    await createUser('kmsuser');
    const call = (action: string, params: object) =>
      json(['call', action, JSON.stringify(params), '--cluster', id]);
    const store = await call('CreateCustomKeyStore', {
      CustomKeyStoreName: 'ours',
      CloudHsmClusterId: id,
      KeyStorePassword: PASSWORD,
      TrustAnchorCertificate: `file://${join(home, `${id}-ca.crt`)}`,
    });
    await call('ConnectCustomKeyStore', store);
    await eventually(async () => {
      const [{ ConnectionState }] = (await call('DescribeCustomKeyStores', store)).CustomKeyStores;
      return ConnectionState === 'CONNECTED' || undefined;
    }, 'the key store is connected');
    expect(await json('key create --key-store ours --region eu-west-1')).toMatchObject({
      keyStore: store.CustomKeyStoreId,
      materials: [{ hsms: (await hsms()).map((hsm) => hsm.id) }],
    });
  });

  await step(
    "an XKS credential uses its keys, also after a restart, and a denial's advice works",
    async () => {
      await createUser('xks');
      const generate = 'key generate-symmetric aes --label outer --key-length-bytes 32';
      await hsmUser('crypto-user', 'xks')(`${generate} --attributes encrypt=true decrypt=true`);
      const [password, rules] = [join(home, 'password'), join(home, 'rules.json')];
      writeFileSync(password, PASSWORD);
      writeFileSync(rules, policy('xks:Decrypt'));
      const create = `xks credential create --cluster ${id}`;
      expect(await failure(create)).toContain('--user');
      const made = await json(`${create} --user xks --password-file ${password} --policy ${rules}`);
      expect(await failure('xks credential create')).toContain(`the user xks of ${id}`);
      expect(await text('xks credential list')).toContain(`xks@${id}`);
      await daemon.down();
      const { endpoints } = await daemon.up(settings);
      const { AccessKeyId, RawSecretAccessKey: secret } = made.XksProxyAuthenticationCredential;
      const { ca } = daemon.pems();
      using caller = new XksCaller(endpoints.xks ?? '', { id: AccessKeyId, secret }, { ca });
      const ask = () =>
        caller.call('/kms/xks/v1/keys/outer/metadata', { requestMetadata: METADATA });
      expect((await ask()).status).toBe(403);
      const advice = await eventually(
        async () => (await text('audit tail --denied')) || undefined,
        'a denial',
      );
      const [, reason, where, statement = ''] = advice.split('\n').map((line) => line.trim());
      expect([reason, where]).toEqual([
        "The path's policy does not allow xks:GetKeyMetadata.",
        'To allow it, add to the policy of /kms/xks/v1:',
      ]);
      writeFileSync(
        rules,
        JSON.stringify({ Version: '2012-10-17', Statement: [JSON.parse(statement)] }),
      );
      await text(`xks policy ${rules}`);
      expect((await ask()).json).toMatchObject({ keySpec: 'AES_256' });
    },
  );
});

test("hsm add returns only when the first HSM has made the cluster's CSR", async () => {
  const body = { HsmType: 'hsm2m.medium', Mode: 'FIPS', SubnetIds: ['subnet-0aaaaaaa'] };
  const request = { target: 'BaldrApiService.CreateCluster', service: 'cloudhsm', body };
  const { endpoints } = await daemon.status();
  const created = await awsRequest(endpoints.aws, { ...request, region: 'eu-west-1' });
  const { ClusterId } = created.json.Cluster;
  await text(`fault add --cluster ${ClusterId} --hsm next --operation generate --delay 2s`);
  await text(`hsm add --cluster ${ClusterId}`);
  const out = join(home, 'signed');
  expect(await text(`cert sign --cluster ${ClusterId} --out ${out}`)).toContain(out);
});
