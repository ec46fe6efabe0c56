// What the library and the commands do with KEYSPAN_CLIENT_DIR.
import { copyFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, test, vi } from 'vitest';
import { formatEndOfEnforcement } from '../../../src/core/recovery/mtls-advice.js';
import { KeyspanClient } from '../../../src/client/client.js';
import { startKeyspan } from '../../../src/testing/testing.js';
import { issueFolder } from '../../support/daemon/client-folder.js';
import { keyspan } from '../../support/daemon/command.js';
import { DaemonFixture } from '../../support/daemon/daemon-fixture.js';
import { inShell } from '../../support/daemon/shell.js';
import { MANY_STEPS } from '../../support/step.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

let daemon: DaemonFixture;
let home: string;

beforeAll(async () => {
  daemon = await DaemonFixture.start({ hsms: 1, port: 0 });
  home = daemon.home.root;
  await keyspan(['key', 'create', '--alias', 'staging', '--usage', 'sign'], { home });
});
afterAll(() => daemon[Symbol.asyncDispose]());
afterEach(() => void vi.unstubAllEnvs());

/** A shell with a client folder and no installation. `$SERVER` is the daemon's home. */
async function openShell(principal = 'root') {
  const cwd = temporaryDirectory();
  const folder = await issueFolder(home, { principal });
  const env = { KEYSPAN_CLIENT_DIR: folder, KEYSPAN_HOME: join(cwd, 'none'), SERVER: home };
  return async (script: string) =>
    (await inShell(`set -e; exec 2>&1\n${script}`, { env, cwd })).stdout;
}

test("the commands that call KMS act as the folder's principal", async () => {
  const root = await openShell();
  const signed = await root(`echo hello > file; keyspan sign file --key staging -o signature
    keyspan verify file --key staging --signature signature`);
  expect(signed).toMatch(/^valid/);
  expect(await root('keyspan call CreateKey --region eu-west-1')).toContain(
    'arn:aws:kms:eu-west-1',
  );
  const user = await openShell('user/nobody');
  expect(await user('keyspan call ListKeys')).toMatch(
    /user\/nobody is not authorized.*On the daemon's machine/,
  );
  expect(await user('keyspan call ListKeys --as env')).toContain('--as cannot be used');
  expect(await user('keyspan call ListKeys --home $SERVER')).toContain('KeyArn');
});

test("the operator's commands need the daemon's machine, or --home", async () => {
  const shell = await openShell();
  for (const command of ['status', 'key list', 'down --delete', 'aws kms list-keys']) {
    expect(await shell(`KEYSPAN_HOME=$SERVER keyspan ${command}`)).toContain(
      "needs the daemon's machine",
    );
  }
  expect(await shell('keyspan --home $SERVER key list')).toContain('staging');
});

test('env, run, a check and startKeyspan override the variable', MANY_STEPS, async () => {
  const shell = await openShell();
  const show = 'echo "folder=$KEYSPAN_CLIENT_DIR."';
  expect(await shell(`eval "$(KEYSPAN_HOME=$SERVER keyspan env)"; ${show}`)).toBe('folder=.\n');
  for (const wrapper of ['run', 'run --keep-aws', 'check']) {
    const listed = await shell(`keyspan ${wrapper} --hsms 1 -- "$node" "$program" call ListKeys`);
    expect(listed).toContain('"Keys": []');
  }
  vi.stubEnv('KEYSPAN_CLIENT_DIR', await issueFolder(home));
  await using own = await startKeyspan({ hsms: 1 });
  for (const [name, value] of Object.entries(own.env)) vi.stubEnv(name, value);
  await using client = await KeyspanClient.connect();
  expect((await client.kms.listKeys()).Keys).toEqual([]);
});

test('connect() uses the folder, and says what is missing without one', async () => {
  await expect(KeyspanClient.connect()).rejects.toThrow('keyspan env, or KEYSPAN_CLIENT_DIR');
  vi.stubEnv('KEYSPAN_CLIENT_DIR', await issueFolder(home));
  await using client = await KeyspanClient.connect();
  expect((await client.kms.describeKey('alias/staging')).Enabled).toBe(true);
});

test("connect(url) takes that URL through the folder's tunnel", async () => {
  vi.stubEnv('KEYSPAN_CLIENT_DIR', await issueFolder(home));
  await using usual = await KeyspanClient.connect();
  await using client = await KeyspanClient.connect(new URL('/v1/eu-west-1', usual.endpoint).href);
  expect((await client.kms.createKey()).Arn).toContain(':eu-west-1:');
});

test.each([
  ['installation.json', (path) => rmSync(path)],
  ['installation.json', (path) => writeFileSync(path, '{"version": 2}')],
  ['customerCA.crt', (path) => writeFileSync(path, '')],
  ['client.key', (path) => copyFileSync(daemon.home.clientKey, path)],
])('a damaged %s is named', async (name, damage) => {
  const clientDir = await issueFolder(home);
  damage(join(clientDir, name));
  await expect(KeyspanClient.connect({ clientDir })).rejects.toThrow(join(clientDir, name));
});

test('a later cluster needs nothing more, until it enforces mutual TLS', MANY_STEPS, async () => {
  const shell = await openShell();
  await shell(`echo admin-password > password
    keyspan cluster create --home $SERVER --initialize --hsms 1 --admin-password-file password`);
  const [{ id }] = (await daemon.status()).clusters;
  const admin = 'export CLOUDHSM_ROLE=admin CLOUDHSM_PIN=admin:admin-password';
  const created = await shell(`${admin}
    keyspan cloudhsm-cli user create --cluster-id ${id} --username orders --role crypto-user \\
      --password a-password > /dev/null
    keyspan cloudhsm-client install --prefix layout
    unset KEYSPAN_CLIENT_DIR
    layout/bin/configure-cli --cluster-id ${id}
    layout/bin/cloudhsm-cli user list`);
  expect(created).toContain('"username": "orders"');
  const underTest = 'eval "$(keyspan env --home $SERVER)"; layout/bin/cloudhsm-cli user list';
  expect(await shell(underTest)).toContain('variables of a local installation');

  const request = 'openssl req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes';
  const enforced = await shell(`${admin}
    ${request} -x509 -subj /CN=clients -keyout ca.key -out ca.crt
    ${request} -subj /CN=orders -keyout own.key |
      openssl x509 -req -CA ca.crt -CAkey ca.key -out own.crt
    layout/bin/cloudhsm-cli cluster mtls register-trust-anchor --path ca.crt
    layout/bin/configure-cli --client-cert-hsm-tls-file own.crt --client-key-hsm-tls-file own.key
    layout/bin/cloudhsm-cli cluster mtls set-enforcement --level cluster
    layout/bin/cloudhsm-cli user list`);
  expect(enforced).toContain('"username": "orders"');
  expect(await shell(`keyspan call ListKeys --cluster ${id}`)).toContain('enforces mutual TLS');

  const lifted = await shell(`PATH=$PWD/layout/bin:$PATH ADMIN_PASSWORD=admin-password
    ${formatEndOfEnforcement(id)}
    keyspan call ListKeys --cluster ${id}`);
  expect(lifted).toContain('"Keys"');
});

test("without a folder, the layout trusts the installation's CA for HTTPS", async () => {
  const shell = await openShell();
  const { cluster, endpoints } = await daemon.status();
  const endpoint = endpoints.aws.replace('http', 'https');
  const configure = (variables: string, options = '') =>
    shell(`unset KEYSPAN_CLIENT_DIR; rm -rf layout
      ${variables} keyspan cloudhsm-client install --prefix layout --endpoint ${endpoint}
      layout/bin/configure-cli --cluster-id ${cluster.id} ${options}
      echo configured`);
  const { customerCa } = daemon.home;
  expect(await configure('')).toContain(`the certificate of ${endpoint} is not trusted`);
  expect(await configure('', `--hsm-ca-cert ${customerCa}`)).toMatch(/^configured$/m);
  expect(await configure(`KEYSPAN_CA=${customerCa}`)).toMatch(/^configured$/m);
});

test('doctor checks the folder and its connection instead of a local daemon', async () => {
  const shell = await openShell();
  const healthy = await shell('keyspan doctor; echo passed');
  expect(healthy).toMatch(/^ok .* accepts the certificate/m);
  expect(healthy).toMatch(/^passed$/m);
  expect(await shell('keyspan doctor --home $SERVER')).toContain('HSMs are active');
  await shell('keyspan cert revoke $KEYSPAN_CLIENT_DIR --home $SERVER');
  expect(await shell('keyspan doctor')).toMatch(/^WRONG .*revoked.*\n.*On the daemon's machine/m);
  await shell('rm $KEYSPAN_CLIENT_DIR/client.key');
  expect(await shell('keyspan doctor')).toMatch(/^WRONG .*client\.key/m);
});

test.each([
  ['CA', 'cp client.crt customerCA.crt'],
  ['cluster', "sed -i.old 's/cluster-[a-z0-9]*/cluster-aaaaaaaaaaa/' installation.json"],
])('with the wrong %s, the hint suspects the folder', async (_, change) => {
  const shell = await openShell();
  const printed = await shell(`cd $KEYSPAN_CLIENT_DIR; ${change}; keyspan call ListKeys`);
  expect(printed).toContain('may belong to another installation');
});

test('a folder of an unknown version suggests an upgrade', async () => {
  const clientDir = await issueFolder(home);
  writeFileSync(join(clientDir, 'installation.json'), '{"version": 2}');
  await expect(KeyspanClient.connect({ clientDir })).rejects.toThrow('must be 1. If a newer');
});
