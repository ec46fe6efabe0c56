import { readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { callOperator } from '../../../src/installation/operator-client.js';
import type { StatusDocument } from '../../../src/protocol/keyspan/operator.js';
import type { XksCredentialDocument } from '../../../src/protocol/keyspan/xks-actions.js';
import { DaemonFixture } from '../../support/daemon/daemon-fixture.js';
import { needsOneMachine, NO_FAULTS } from '../../support/machines/follower.js';
import { quickKeyspan } from '../../support/daemon/quick-command.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';
import { XksCaller, type XksResponse } from '../../support/xks/xks-caller.js';

const HEALTH = '/kms/xks/v1/health';
const health = { requestMetadata: { kmsRequestId: 'a', kmsOperation: 'KmsHealthCheck' } };

/** Sends a health check request, signed with the given credential. */
async function checkHealth(
  daemon: DaemonFixture,
  { endpoints }: StatusDocument,
  file: XksCredentialDocument,
): Promise<XksResponse> {
  const { AccessKeyId: id, RawSecretAccessKey: secret } = file.XksProxyAuthenticationCredential;
  const { ca } = daemon.pems();
  using caller = new XksCaller(endpoints.xks ?? '', { id, secret }, { ca });
  return await caller.call(file.XksProxyUriPath.replace('/kms/xks/v1', HEALTH), health);
}

test('credentials change without a restart, and survive one', async () => {
  const daemon = DaemonFixture.ofTest();
  const options = { hsms: 1, port: 0, xksPort: 0 };
  let status = await daemon.up(options);
  expect(status.endpoints.xks).toMatch(/^https:\/\/127\.0\.0\.1:\d+$/);
  const home = daemon.home.root;
  const out = join(temporaryDirectory(), 'xks.json');
  const run = async (...args: string[]): Promise<string> => {
    const { code, stdout, stderr } = await quickKeyspan(['xks', ...args], { home });
    return code === 0 ? stdout.toString() : stderr;
  };
  await run('credential', 'create', '--out', out);
  expect(statSync(out).mode & 0o777).toBe(0o600);
  const first = JSON.parse(readFileSync(out, 'utf8')) as XksCredentialDocument;
  expect(first.XksProxyUriPath).toBe('/kms/xks/v1');
  expect((await checkHealth(daemon, status, first)).json['ekmFleetDetails']).toHaveLength(1);

  const second = JSON.parse(await run('credential', 'create')) as XksCredentialDocument;
  expect(await run('credential', 'create')).toContain('at most 2 credentials');
  const ids = [first, second].map((one) => one.XksProxyAuthenticationCredential.AccessKeyId);
  const list = await run('credential', 'list');
  for (const id of ids) expect(list).toContain(id);
  expect(list).not.toContain(first.XksProxyAuthenticationCredential.RawSecretAccessKey);
  expect(await run('credential', 'delete', ids[0] ?? '')).toBe(`${ids[0]} was deleted.\n`);
  expect((await checkHealth(daemon, status, first)).status).toBe(401);
  expect(await run('credential', 'delete', ids[0] ?? '')).toContain('There is no XKS credential');

  await daemon.down();
  status = await daemon.up(options);
  expect((await checkHealth(daemon, status, second)).status).toBe(200);
  const { RawSecretAccessKey: secret } = second.XksProxyAuthenticationCredential;
  expect(daemon.log()).not.toContain(secret);
});

test('a key store on this proxy finishes connecting after the daemon was killed', async () => {
  needsOneMachine(NO_FAULTS);
  const daemon = DaemonFixture.ofTest();
  // a busy test machine needs more than the 250 ms that AWS gives a proxy
  writeFileSync(daemon.home.config, 'keyStoreTimeoutMs: 10000\n');
  const options = { hsms: 1, port: 0, faults: true };
  const url = (await daemon.up({ ...options, xksPort: 0 })).endpoints.xks ?? '';
  const created = await quickKeyspan(['xks', 'credential', 'create'], { home: daemon.home.root });
  const { kms } = await daemon.client();
  const store = await kms.createCustomKeyStore({
    ...(JSON.parse(created.stdout.toString()) as XksCredentialDocument),
    CustomKeyStoreName: 'own',
    CustomKeyStoreType: 'EXTERNAL_KEY_STORE',
    XksProxyConnectivity: 'PUBLIC_ENDPOINT',
    XksProxyUriEndpoint: url,
  });
  const crash = { when: 'after', nth: 1, times: 1, action: { do: 'crash' } };
  const rule = { operation: 'key-store.opened', ...crash };
  await callOperator(daemon.home, 'FaultAdd', { hsm: 'daemon', rule });
  void kms.connectCustomKeyStore(store).catch(() => undefined);
  await daemon.noProcesses();
  await daemon.kill();
  await daemon.up({ ...options, xksPort: Number(new URL(url).port) });
  const client = await daemon.client();
  const state = async (): Promise<unknown> =>
    (await client.kms.describeCustomKeyStores(store)).CustomKeyStores[0]?.ConnectionState;
  await expect.poll(state).not.toBe('CONNECTING');
  expect(await state()).toBe('CONNECTED');
});

test('a path can have a crypto-user of its own, and a policy', async () => {
  const daemon = DaemonFixture.ofTest();
  const status = await daemon.up({ hsms: 1, port: 0, xksPort: 0 });
  const home = daemon.home.root;
  const folder = temporaryDirectory();
  const file = (name: string, text: string): string => {
    writeFileSync(join(folder, name), text);
    return join(folder, name);
  };
  const { stdout } = await quickKeyspan(['credentials', '--json'], { home });
  const { admin } = JSON.parse(stdout.toString()) as { admin: { password: string } };
  const create = 'cloudhsm-cli user create --username carol --role crypto-user --password';
  const env = { CLOUDHSM_ROLE: 'admin', CLOUDHSM_PIN: `admin:${admin.password}` };
  const made = await quickKeyspan([...create.split(' '), 'carols-password'], { home, env });
  expect(made.code).toBe(0);
  const policy = file('policy.json', '{"Statement": []}');
  const words = ['xks', 'credential', 'create', '--prefix', '/team-a', '--user', 'carol'];
  const wrong = await quickKeyspan([...words, '--password-file', file('wrong', 'not-it\n')], {
    home,
  });
  expect(wrong.stderr).toContain('HsmCredentialsRefused');
  const right = ['--password-file', file('right', 'carols-password\n')];
  const refused = await quickKeyspan([...words, ...right, '--policy', policy], { home });
  expect(refused.stderr).toContain('MalformedPolicyDocumentException');
  const credential = await quickKeyspan([...words, ...right], { home });
  const document = JSON.parse(credential.stdout.toString()) as XksCredentialDocument;
  expect(document.XksProxyUriPath).toBe('/team-a/kms/xks/v1');
  expect((await checkHealth(daemon, status, document)).status).toBe(200);
  const allow = '{"Statement": {"Effect": "Allow", "Action": "xks:Decrypt", "Resource": "*"}}';
  const set = ['xks', 'policy', '--prefix', 'team-a', file('allow.json', allow)];
  expect((await quickKeyspan(set, { home })).code).toBe(0);
  const list = await quickKeyspan(['xks', 'credential', 'list', '--json'], { home });
  expect(JSON.parse(list.stdout.toString())).toMatchObject([
    { path: '/team-a/kms/xks/v1', user: 'carol', policy: allow },
  ]);
});

test('without a port there is no proxy, and without a cluster it cannot start', async () => {
  const daemon = DaemonFixture.ofTest();
  expect((await daemon.up({ hsms: 1, port: 0 })).endpoints.xks).toBeUndefined();
  const lonely = DaemonFixture.ofTest();
  await expect(lonely.up({ cluster: false, port: 0, xksPort: 0 })).rejects.toMatchObject({
    code: 'KeyspanRefused',
  });
});
