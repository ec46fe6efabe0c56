// Each test has a cluster of two HSMs, one of which misses changes.
import { afterAll, afterEach, beforeEach, expect, test } from 'vitest';
import { findCluster, KeyspanClient } from '../../../src/client/client.js';
import { decodeTable } from '../../../src/cluster/sessions/stored-users.js';
import type { ClusterId } from '../../../src/core/ids.js';
import { LIMITS } from '../../../src/core/limits.js';
import { changeValue } from '../../../src/store/change.js';
import { KEYSPACE } from '../../../src/store/keyspace.js';
import { openStore } from '../../../src/store/open.js';
import { encodeValue } from '../../../src/store/value.js';
import { eventually } from '../../support/daemon/daemon-fixture.js';
import { ADMIN_PASSWORD, KeyStoreScene } from '../../support/kms/key-store-scene.js';
import { CA, OpensslAuthorities } from '../../support/cryptography/openssl-authorities.js';
import { refused } from '../../support/refusal.js';
import { step } from '../../support/step.js';

const ALICE = { username: 'alice', role: 'crypto-user', password: 'alice-password' } as const;
const SECOND = { username: 'second', role: 'admin', password: ADMIN_PASSWORD } as const;
const MISSED = /quorum values or mutual TLS/;

const authorities = new OpensslAuthorities();
const root = authorities.certify('root', { extensions: CA });
const certificate = authorities.certify('client', { issuer: 'root' }) + root;
const mtls = { certificate, privateKey: authorities.privateKey('client') };

let scene: KeyStoreScene;
let stale: string;
let current: string;
beforeEach(async () => {
  scene = await KeyStoreScene.open();
  [stale = '', current = ''] = (await scene.account.active(scene.cluster, 2)).map(
    ({ HsmId }) => HsmId,
  );
  await scene.asAdmin('UserCreate', ALICE);
  await scene.asAdmin('UserCreate', SECOND);
});
afterEach(() => scene?.[Symbol.asyncDispose]());
afterAll(() => authorities[Symbol.dispose]());

const waitForState = (id: string, state: string): Promise<unknown> =>
  eventually(async () => {
    const hsms = (await scene.operate('Status')).clusters.flatMap((cluster) => cluster.hsms);
    return hsms.find((hsm) => hsm.id === id && hsm.state === state);
  }, `${id} is ${state}`);

async function stop(id: string): Promise<void> {
  await scene.operate('HsmStop', { id });
  await waitForState(id, 'STOPPED');
}

async function start(id: string): Promise<void> {
  await scene.operate('HsmStart', { id });
  await waitForState(id, 'ACTIVE');
}

async function without(id: string, work: () => Promise<void>): Promise<void> {
  await stop(id);
  try {
    await work();
  } finally {
    await start(id);
  }
}

const register = (): Promise<void> =>
  scene.asAdmin('MtlsRegisterTrustAnchor', { certificate: root });

async function lockAlice(): Promise<void> {
  for (let attempt = 0; attempt < LIMITS.hsm_login_failures_max; attempt += 1) {
    await expect(scene.login({ ...ALICE, password: 'wrong-password' })).rejects.toThrow(
      refused('HsmCredentialsRefused'),
    );
  }
}

async function enforce(level: string): Promise<void> {
  const found = await findCluster({
    home: scene.account.daemon.home.root,
    clusterId: scene.cluster,
  });
  await using client = await KeyspanClient.connect({
    endpoints: found?.endpoints ?? [],
    ca: scene.trustAnchor,
    credentials: { accessKeyId: 'test', secretAccessKey: 'test' },
    mtls,
  });
  const { session } = (await client.call('UserLogin', { ...SECOND, username: 'admin' })).result;
  await client.call('MtlsSetEnforcement', { session, level });
}

async function takeDailyBackup(): Promise<string> {
  const since = new Date(Date.now() + 24 * 3_600_000).toISOString();
  await scene.operate('ClockAdvance', { byMs: 25 * 3_600_000 });
  return await eventually(async () => {
    const { backups } = await scene.operate('BackupList');
    return backups.find(({ created, state }) => created > since && state === 'READY')?.id;
  }, 'a new backup');
}

test('a user stays locked on an HSM that missed the lockout, until the password is set', async () => {
  await without(stale, lockAlice);
  await expect(scene.login(ALICE)).rejects.toMatchObject({ code: 'HsmUserLocked' });
  await expect(scene.operate('HsmRemove', { id: current })).rejects.toThrow('alice');
  await scene.asAdmin('UserChangePassword', ALICE);
  await without(current, async () => void (await scene.login(ALICE)));
});

test('an HSM can work alone if the changes that it missed cancel out', async () => {
  await without(stale, async () => {
    await register();
    await scene.asAdmin('MtlsDeregisterTrustAnchor', { reference: 1 });
  });
  await without(current, () => scene.asAdmin('UserChangePassword', ALICE));
  await scene.asAdmin('UserChangePassword', ALICE);
});

test('an HSM that missed a change to mutual TLS does not undo it', async () => {
  await step(
    'the only HSM with a trust anchor can be removed once the change is repeated',
    async () => {
      await without(stale, register);
      await expect(scene.operate('HsmRemove', { id: current })).rejects.toThrow(MISSED);
      await expect(register()).rejects.toThrow('already installed');
      await scene.operate('HsmRemove', { id: current });
      current = (await scene.account.createHsm(scene.cluster)).HsmId ?? '';
      await scene.account.active(scene.cluster, 2);
    },
  );

  await step(
    'mutual TLS stays enforced without the HSM that has the change, or any HSM',
    async () => {
      const required = { code: 'HsmMtlsRequired' };
      await stop(stale);
      await enforce('cluster');
      await stop(current);
      await scene.restart();
      await expect(scene.login(ALICE)).rejects.toMatchObject(required);
      await start(stale);
      await expect(scene.login(ALICE)).rejects.toMatchObject(required);
    },
  );

  await step('it also stays enforced with the stored users of version 1', async () => {
    const { daemon } = scene.account;
    await daemon.down();
    {
      await using store = await openStore({ kind: 'sqlite', directory: daemon.home.store });
      await changeValue(store, KEYSPACE.userTable(scene.cluster as ClusterId), (entry) => {
        const { stamp, sealed, hsms } = decodeTable(entry?.value ?? expect.fail());
        const states = Object.entries(hsms).map(([id, one]) => [
          id,
          { stamp: one.stamp, missed: one.missed },
        ]);
        return encodeValue(1, { stamp, sealed, hsms: Object.fromEntries(states) });
      });
    }
    await scene.account.up();
    await expect(scene.login(ALICE)).rejects.toMatchObject({ code: 'HsmMtlsRequired' });
    await start(current);
    await expect(scene.operate('HsmRemove', { id: current })).rejects.toThrow(MISSED);
    await enforce('none');
  });
});

test('an HSM that missed a quorum value does not undo it', async () => {
  let backup: string;

  await step('an HSM that missed a quorum value cannot change users on its own', async () => {
    await without(stale, async () => {
      await scene.asAdmin('UserDelete', { username: ALICE.username, role: ALICE.role });
      await scene.asAdmin('QuorumSetValue', { service: 'quorum', value: 2 });
    });
    await without(current, async () => {
      await scene.restart();
      backup = await takeDailyBackup();
      const creating = scene.asAdmin('UserCreate', { ...SECOND, username: 'third' });
      await expect(creating).rejects.toThrow(MISSED);
    });
  });

  await step('such an HSM gets no change that the others already have', async () => {
    const deleting = scene.asAdmin('UserDelete', { username: ALICE.username, role: ALICE.role });
    await expect(deleting).rejects.toThrow(MISSED);
  });

  await step('such an HSM gets no change for which the others require approvals', async () => {
    const lowering = scene.asAdmin('QuorumSetValue', { service: 'quorum', value: 1 });
    await expect(lowering).rejects.toMatchObject({ code: 'HsmQuorumRequired' });
    await scene.operate('HsmWipe', { id: current });
    await scene.operate('HsmRemove', { id: stale });
    const values = await scene.operate('QuorumListValues', { cluster: scene.cluster });
    expect(values).toMatchObject({ quorum: 2 });
  });

  await step('a backup from such an HSM has the changes that it missed', async () => {
    const { ClusterId: cluster } = await scene.account.create({ SourceBackupId: backup });
    await scene.account.createHsm(cluster);
    await scene.account.active(cluster, 1);
    expect(await scene.operate('QuorumListValues', { cluster })).toMatchObject({ quorum: 2 });
    const { users } = await scene.operate('UserList', { cluster });
    expect(users.map(({ username }) => username)).not.toContain(ALICE.username);
  });
});
