// @module-tag follower-sample
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { findCluster, KeyspanClient } from '../../../src/client/client.js';
import { CKR } from '../../../src/core/pkcs11.js';
import { eventually } from '../../support/daemon/daemon-fixture.js';
import { quickKeyspan } from '../../support/daemon/quick-command.js';
import { THROUGH_FOLLOWER } from '../../support/machines/follower.js';
import { ADMIN_PASSWORD, KeyStoreScene } from '../../support/kms/key-store-scene.js';
import { CA, OpensslAuthorities } from '../../support/cryptography/openssl-authorities.js';
import { P11Client } from '../../support/pkcs11/p11-client.js';
import { QuorumClient } from '../../support/cluster/quorum-client.js';
import { refused } from '../../support/refusal.js';
import { TokenSigner } from '../../support/hsm/token-signer.js';
import { XksCaller } from '../../support/xks/xks-caller.js';
import { MANY_STEPS, step } from '../../support/step.js';

const ADMIN = { username: 'admin', role: 'admin', password: ADMIN_PASSWORD } as const;
const SECOND = { ...ADMIN, username: 'second' } as const;
const NOT_MUTUAL = /^Failed to set the mtls enforcement\. Current connection must be mtls/;
const REFUSED = {
  code: 'KeyspanConnection',
  message: expect.stringContaining('client certificate'),
};

const authorities = new OpensslAuthorities();
const root = authorities.certify('root', { extensions: CA });
const other = authorities.certify('other', { extensions: CA });
const issuing = authorities.certify('issuing', { issuer: 'other', extensions: CA });
const team = authorities.certify('team', { issuer: 'root', extensions: CA });

function issue(name: string, issuer: string, chain = '', more: object = {}) {
  const certificate = authorities.certify(name, { issuer, ...more }) + chain;
  return { certificate, privateKey: authorities.privateKey(name) };
}
const byRoot = issue('by-root', 'root', root);
const byIssuing = issue('by-issuing', 'issuing', issuing + other);
type Identity = typeof byRoot;

let scene: KeyStoreScene;
beforeAll(async () => {
  scene = await KeyStoreScene.open({ faults: !THROUGH_FOLLOWER });
  await scene.asAdmin('UserCreate', SECOND);
});
afterAll(async () => {
  authorities[Symbol.dispose]();
  await scene?.[Symbol.asyncDispose]();
});

async function connect(mtls?: Identity, clusterId = scene.cluster): Promise<KeyspanClient> {
  const found = await findCluster({ home: scene.account.daemon.home.root, clusterId });
  const client = await KeyspanClient.connect({
    endpoints: found?.endpoints ?? [],
    ca: scene.trustAnchor,
    credentials: { accessKeyId: 'test', secretAccessKey: 'test' },
    mtls,
    connectTimeoutMs: 0,
  });
  onTestFinished(() => client.close());
  return client;
}

/** Logs an admin in at an ENI, and returns a function that runs actions in that login. */
async function logIn(mtls?: Identity, user: object = ADMIN) {
  const client = await connect(mtls);
  const { session } = (await client.call('UserLogin', user)).result;
  return async (action: string, params: object = {}) =>
    (await client.call(action, { session, ...params })).result;
}

const register = (certificate: string): Promise<void> =>
  scene.asAdmin('MtlsRegisterTrustAnchor', { certificate });
const listCoverage = async (): Promise<string[]> =>
  (await scene.operate('MtlsListTrustAnchors', { cluster: scene.cluster })).anchors.map(
    (one) => `${one['certificate-reference']} ${one['cluster-coverage']}`,
  );
const listHsms = async (): Promise<string[]> =>
  ((await scene.account.cluster(scene.cluster)).Hsms ?? []).map(({ HsmId = '' }) => HsmId);

async function stop(id?: string): Promise<void> {
  await scene.operate('HsmStop', { id });
  await eventually(async () => {
    const hsms = (await scene.operate('Status')).clusters.flatMap((cluster) => cluster.hsms);
    return hsms.find((hsm) => hsm.id === id && hsm.state === 'STOPPED');
  }, 'the HSM is stopped');
}

async function expectEnforced(clusterId = scene.cluster): Promise<void> {
  const client = await eventually(
    () => connect(byRoot, clusterId).catch(() => undefined),
    'an ENI',
  );
  const { session } = (await client.call('UserLogin', ADMIN)).result;
  expect((await client.call('MtlsGetEnforcement', { session })).result).toEqual({
    level: 'cluster',
  });
  await expect(connect(undefined, clusterId)).rejects.toMatchObject({ code: 'KeyspanConnection' });
}

const BAD_ANCHORS = [
  ['no PEM', 'hello', /^Invalid Certificate: The file holds no certificate/],
  ['a key', byRoot.privateKey, /^Invalid Certificate: The file holds a PRIVATE KEY/],
  ['a CA without its root', team, /^Invalid Certificate: .* is not self-signed/],
  ["a client's certificate", byRoot.certificate, /^Invalid Certificate: .* no Basic Constraints/],
  ['more than 6,980 bytes', root.padEnd(6_981), /^Oversized Certificate: Certificate is too long$/],
] as const;

test('a cluster registers trust anchors, and enforces mutual TLS', MANY_STEPS, async () => {
  await step('refuses unsuitable trust anchors', async () => {
    for (const [what, pem, message] of BAD_ANCHORS) {
      await expect(register(pem), what).rejects.toMatchObject({
        message: expect.stringMatching(message),
      });
    }
  });

  await step('accepts the certificates of a CA once it is registered', async () => {
    await expect(connect(byRoot)).rejects.toMatchObject(REFUSED);
    await register(root);
    await connect(byRoot);
    await connect(issue('by-team', 'team', team + root));
    await connect();
    const server = { extensions: ['extendedKeyUsage=serverAuth'] };
    const untrusted = [
      byIssuing,
      issue('without-its-issuer', 'team'),
      issue('by-a-client', 'by-root', byRoot.certificate),
      issue('for-a-server', 'root', root, server),
      issue('expired', 'root', root, { days: -1 }),
    ];
    for (const identity of untrusted)
      await expect(connect(identity)).rejects.toMatchObject(REFUSED);
    await expect(register(root)).rejects.toMatchObject(
      refused('HsmMtlsRefused', 'Invalid Certificate: Trust anchor already exists.'),
    );
  });

  await step(
    'shows that a stopped HSM missed an anchor, and repairs it as CloudHSM does',
    async () => {
      const [id] = await listHsms();
      await stop(id);
      // an intermediate CA, with its root first
      await register(other + issuing);
      await scene.operate('HsmStart', { id });
      await scene.account.active(scene.cluster, 2);
      expect(await listCoverage()).toEqual(['0x01 full', '0x02 inconsistent']);
      await connect(byIssuing);
      await expect(connect(issue('by-other', 'other', other))).rejects.toMatchObject(REFUSED);
      await expect(register(issuing + other)).rejects.toThrow('already installed in Hsm');
      expect(await listCoverage()).toEqual(['0x01 full', '0x02 full']);
      await expect(register(team + root)).rejects.toThrow(
        'Maximum number of certificates registered.',
      );
    },
  );

  await step('lets only the user admin set the enforcement, and only over mutual TLS', async () => {
    const enforce = { level: 'cluster' };
    await expect(scene.asAdmin('MtlsSetEnforcement', enforce)).rejects.toThrow(NOT_MUTUAL);
    await expect((await logIn())('MtlsSetEnforcement', enforce)).rejects.toThrow(NOT_MUTUAL);
    await expect((await logIn(byRoot, SECOND))('MtlsSetEnforcement', enforce)).rejects.toThrow(
      'An Admin must be logged in to set policy on an HSM',
    );
  });

  await step('a snapshot restores the trust anchors and the enforcement', async () => {
    // several machines have no snapshots
    if (THROUGH_FOLLOWER) return;
    const { id } = await scene.operate('SnapshotTake');
    const admin = await logIn(byRoot);
    await admin('MtlsDeregisterTrustAnchor', { reference: 2 });
    await admin('MtlsSetEnforcement', { level: 'cluster' });
    const enforced = await scene.operate('SnapshotTake');
    await scene.operate('SnapshotRestore', { id });
    expect(await listCoverage()).toEqual(['0x01 full', '0x02 full']);
    await connect();
    await connect(byIssuing);
    await scene.operate('SnapshotRestore', { id: enforced.id });
    await expectEnforced();
    await expect(connect(byIssuing)).rejects.toMatchObject(REFUSED);
    await scene.operate('SnapshotRestore', { id });
  });

  await step(
    'enforcement shuts out every client without a certificate, including KMS',
    async () => {
      const store = await scene.create();
      expect(await scene.connect(store)).toBe('CONNECTED');
      const { KeyId } = await scene.createKey(store);
      const [plain, mutual, session] = [
        await connect(),
        await connect(byRoot),
        await scene.login(ADMIN),
      ];
      const socket = scene.account.daemon.home.pkcs11Socket;
      const application = await P11Client.connect(socket);
      const handle = await application.open((await application.slots())[0] ?? 0);
      const admin = await logIn(byRoot);

      expect(await admin('MtlsSetEnforcement', { level: 'cluster' })).toEqual({ cutsOffKms: true });
      const required = { code: 'HsmMtlsRequired' };
      await expect(scene.login(ADMIN)).rejects.toMatchObject(required);
      await expect(scene.operate('QuorumDelete', { session, scope: 'all' })).rejects.toMatchObject(
        required,
      );
      await expect.poll(() => plain.endpoint).toBeUndefined();
      await expect(connect()).rejects.toMatchObject(REFUSED);
      expect(await mutual.users()).not.toEqual([]);
      await expect(application.code('C_GenerateRandom', [handle, 8])).rejects.toThrow(
        /connection is closed|ended the connection/,
      );
      const later = await P11Client.connect(socket);
      expect(await later.code('C_GetTokenInfo', [1])).toBe(CKR.SLOT_ID_INVALID);
      await later.close();
      await expect(scene.encrypt(KeyId)).rejects.toThrow(
        'KMS cannot communicate with your CloudHSM',
      );
      const home = scene.account.daemon.home.root;
      const status = String((await quickKeyspan(['status'], { home })).stdout);
      expect(status).toMatch(/, mutual TLS enforced\n[^]*cannot be used: .*[^]*--level none/);
      expect(status).toMatch(/CLOUDHSM_ROLE=admin CLOUDHSM_PIN=admin:\S+ cloudhsm-cli /);
      const tail = ['audit', 'tail', '--event', 'Encrypt'];
      await expect
        .poll(async () => String((await quickKeyspan(tail, { home })).stdout))
        .toContain('set-enforcement --level none');

      await admin('MtlsSetEnforcement', { level: 'none' });
      await scene.encrypt(KeyId);
      await scene.disconnect(store);
      expect(await admin('MtlsSetEnforcement', { level: 'cluster' })).toEqual({});
      await expect(scene.connect(store)).rejects.toMatchObject({
        name: 'CloudHsmClusterInvalidConfigurationException',
        message: expect.stringContaining('enforces mutual TLS'),
      });
    },
  );

  await step(
    "deregistering an anchor disconnects its clients, but never all of a cluster's",
    async () => {
      const [dropped, leaving] = [await connect(byIssuing), await logIn(byIssuing)];
      // a connection that is shut out still gets a slow response, even right after other changes
      for (const level of ['none', 'cluster']) await leaving('MtlsSetEnforcement', { level });
      const action = { do: 'delay', ms: 600 };
      const rule = { operation: 'mtls-policy', when: 'after', nth: 1, times: 1, action };
      if (!THROUGH_FOLLOWER) await scene.operate('FaultAdd', { hsm: (await listHsms())[0], rule });
      const [enforcement] = await Promise.all([
        leaving('MtlsGetEnforcement'),
        leaving('MtlsDeregisterTrustAnchor', { reference: 2 }),
      ]);
      expect(enforcement).toEqual({ level: 'cluster' });
      await expect.poll(() => dropped.endpoint).toBeUndefined();
      const admin = await logIn(byRoot);
      await expect(admin('MtlsDeregisterTrustAnchor', { reference: 2 })).rejects.toThrow(
        'No trust anchor has the reference 0x02.',
      );
      await expect(admin('MtlsDeregisterTrustAnchor', { reference: 1 })).rejects.toThrow(
        'The last trust anchor cannot be deregistered',
      );
    },
  );

  await step('an HSM that missed the enforcement does not pass its policy on', async () => {
    const [stale, current] = await listHsms();
    await (
      await logIn(byRoot)
    )('MtlsSetEnforcement', { level: 'none' });
    await stop(stale);
    await (
      await logIn(byRoot)
    )('MtlsSetEnforcement', { level: 'cluster' });
    await scene.operate('HsmStart', { id: stale });
    await scene.account.active(scene.cluster, 2);
    const admin = await logIn(byRoot);
    expect(await admin('MtlsGetEnforcement')).toEqual({ level: 'inconsistent' });
    await expect(connect()).rejects.toMatchObject(REFUSED);
    // this stores the users again, and the HSM that is added next gets them
    await admin('UserCreate', { ...ADMIN, username: 'third' });
    await scene.account.createHsm(scene.cluster);
    await scene.account.active(scene.cluster, 3);
    for (const HsmId of [stale, current]) await scene.account.deleteHsm(scene.cluster, { HsmId });
    await scene.account.active(scene.cluster, 1);
    await expectEnforced();
  });

  await step('enforcement survives a restart, and is restored from a backup', async () => {
    await scene.restart();
    await expectEnforced();
    const [HsmId] = await listHsms();
    await scene.account.deleteHsm(scene.cluster, { HsmId });
    await scene.account.active(scene.cluster, 0);
    const { backups } = await scene.operate('BackupList');
    const latest = backups.toSorted((a, b) => a.created.localeCompare(b.created)).at(-1);
    const { ClusterId = '' } = await scene.account.create({ SourceBackupId: latest?.id });
    await scene.account.createHsm(ClusterId);
    await scene.account.active(ClusterId, 1);
    await expectEnforced(ClusterId);
    scene.cluster = ClusterId;
  });

  await step('the XKS proxy says that the enforcement shuts it out', async () => {
    // the proxy needs a default cluster
    await scene.restart({ cluster: true, hsms: 1, xksPort: 0 });
    await expectEnforced();
    const admin = await logIn(byRoot);
    await admin('MtlsSetEnforcement', { level: 'none' });
    const user = { name: 'proxy', password: 'proxy-password' };
    await admin('UserCreate', {
      username: user.name,
      role: 'crypto-user',
      password: user.password,
    });
    const tenant = { cluster: scene.cluster, path: '/kms/xks/v1', user };
    const created = await scene.operate('XksCredentialCreate', tenant);
    const { AccessKeyId: id, RawSecretAccessKey: secret } =
      created.XksProxyAuthenticationCredential;
    const { xks = '' } = (await scene.operate('Status')).endpoints;
    using proxy = new XksCaller(xks, { id, secret }, { ca: scene.account.daemon.pems().ca });
    const ask = async () => (await proxy.onKey('missing', 'metadata')).json;
    expect(await ask()).toMatchObject({ errorName: 'KeyNotFoundException' });
    await admin('MtlsSetEnforcement', { level: 'cluster' });
    expect(await ask()).toEqual({
      errorName: 'InvalidStateException',
      errorMessage: expect.stringContaining('enforces mutual TLS'),
    });
  });

  await step('each change needs the approvals of the quorum service cluster', async () => {
    await (
      await logIn(byRoot)
    )('MtlsSetEnforcement', { level: 'none' });
    const desk = new QuorumClient(scene.account.daemon);
    using one = new TokenSigner();
    using two = new TokenSigner();
    const signers = { admin: one, second: two };
    const session = await scene.login(ADMIN);
    await desk.register(session, one);
    await desk.register(await scene.login(SECOND), two);
    await desk.ask('QuorumSetValue', { session, service: 'quorum', value: 2 });
    const approval = await desk.approval(session, 'quorum', signers);
    await desk.ask('QuorumSetValue', { session, service: 'cluster', value: 2, approval });
    const admin = await logIn(byRoot);
    const changes = [
      ['MtlsRegisterTrustAnchor', { certificate: other }],
      ['MtlsSetEnforcement', { level: 'cluster' }],
      ['MtlsDeregisterTrustAnchor', { reference: 2 }],
    ] as const;
    for (const [action, params] of changes) {
      await expect(admin(action, params)).rejects.toMatchObject({ code: 'HsmQuorumRequired' });
      const { tokens } = await admin('QuorumGenerate', { service: 'cluster' });
      const data = Buffer.concat((tokens as { token: Uint8Array }[]).map(({ token }) => token));
      await admin(action, { ...params, approval: desk.approve(data, signers) });
    }
    await expectEnforced();
  });
});
