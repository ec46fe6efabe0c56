// @module-tag etcd
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { Secrets } from '../../../src/cluster/records/secrets.js';
import { deadlineIn } from '../../../src/core/deadline.js';
import { LIMITS } from '../../../src/core/limits.js';

import { Admission, JOIN } from '../../../src/machines/joining/admission.js';
import { readInvitation } from '../../../src/machines/joining/invitation.js';
import { joinInstallation, loadMembership } from '../../../src/machines/joining/membership.js';
import { SharedDirectory } from '../../../src/machines/joining/shared-directory.js';
import { REACH } from '../../../src/machines/leases/barrier.js';
import { ReadLease } from '../../../src/machines/leases/read-lease.js';
import { createAuthority, issueCredentials } from '../../../src/machines/peers/certificates.js';
import { PeerServer } from '../../../src/machines/peers/peer-server.js';
import { Peers } from '../../../src/machines/peers/peers.js';
import { MACHINE_ID } from '../../../src/machines/records/records.js';
import { Roster } from '../../../src/machines/records/roster.js';
import { KEYSPACE } from '../../../src/store/keyspace.js';
import { InstallationKey, Sealer } from '../../../src/store/sealed.js';
import { openEtcdStore, startEtcd, type Etcd } from '../../support/machines/etcd.js';
import { silentLog } from '../../support/silent-log.js';

const KEY = Buffer.alloc(32, 7);
const apply = (id: string, name?: string) => ({ id, name, zone: undefined, hostname: 'host' });

let etcd: Etcd;
beforeAll(async () => void (etcd = await startEtcd()));
afterAll(() => etcd?.[Symbol.asyncDispose]());

/** A first machine that only admits others, over real TLS. */
async function open() {
  const folder = mkdtempSync(join(tmpdir(), 'keyspan-admission-'));
  const log = silentLog();
  const store = await openEtcdStore(etcd.url());
  const secrets = new Secrets(store, new Sealer(new InstallationKey(KEY)));
  const { authority } = await loadMembership(apply('first'), { store, secrets });
  const roster = await Roster.open(store);
  const shared = new SharedDirectory(join(folder, 'shared'));
  shared.open(store.id, { mayCreate: true });
  const clock = { ms: Date.now() };
  const leader = { name: 'host', version: '1.0.0' };
  const admission = new Admission({
    store,
    roster,
    authority,
    shared,
    leader,
    real: () => clock.ms,
  });
  const credentials = issueCredentials(authority, { kind: 'machine', id: 'first' });
  const server = new PeerServer({ credentials, isMember: (id) => !!roster.machine(id), log });
  server.handle(REACH, () => undefined);
  server.handle(JOIN, (request, id) => admission.admit(request, id).then(() => KEY), 'invitation');
  const at = { host: '127.0.0.1', port: await server.listen({ host: '127.0.0.1', port: 0 }) };
  const takeLease = async (machine: string, version: string) => {
    const presence = { ...at, version, network: 'n', leaseMs: 60_000, settings: {} };
    const reach = (revision: number) => roster.waitFor(revision);
    const lease = new ReadLease({
      store,
      roster,
      machine,
      presence,
      reach,
      refused: () => {},
      log,
    });
    onTestFinished(() => lease[Symbol.asyncDispose]());
    await lease.start();
  };
  onTestFinished(async () => {
    server[Symbol.dispose]();
    await store[Symbol.asyncDispose]();
    rmSync(folder, { recursive: true });
  });
  await takeLease('first', leader.version);
  const value = MACHINE_ID.encode({ machine: 'first' });
  await store.commit({ compares: [], writes: [{ op: 'put', key: KEYSPACE.machineLeader, value }] });
  const invite = async () => {
    writeFileSync(join(folder, 'invitation'), (await admission.invite()).invitation);
    return readInvitation(join(folder, 'invitation'));
  };
  const invitation = await invite();
  const usual = {
    store,
    invitation,
    application: apply('second'),
    shared,
    host: at.host,
    ...leader,
  };
  const enter = (changes: object = {}) => joinInstallation({ ...usual, ...changes });
  return { folder, store, roster, authority, clock, invitation, invite, enter, takeLease };
}

describe('an invitation', () => {
  test('admits one of two machines that use it together', async () => {
    const { enter, roster } = await open();
    const outcomes = await Promise.allSettled([enter(), enter({ application: apply('third') })]);
    expect(outcomes.map(({ status }) => status).sort()).toEqual(['fulfilled', 'rejected']);
    expect(roster.machines.map(({ name, zone }) => `${name} ${zone}`)).toEqual([
      'host a',
      'host-b b',
    ]);
  });

  test('can be repeated by a machine that lost the answer, until it has started', async () => {
    const { enter, takeLease } = await open();
    await enter();
    expect(Buffer.from(await enter())).toEqual(KEY);
    await takeLease('second', '1.0.0');
    await expect(enter()).rejects.toThrow('has been used');
  });

  test('expires after an hour, and is then deleted', async () => {
    const { enter, clock, invite } = await open();
    clock.ms += LIMITS.invitation_lifetime_ms;
    await expect(enter()).rejects.toThrow('The invitation has expired');
    await invite();
    await expect(enter()).rejects.toThrow('did not issue the invitation');
  });

  test('does not last longer because the leader that issued it was an hour ahead', async () => {
    const { enter, clock } = await open();
    clock.ms -= 3_600_000;
    await expect(enter()).rejects.toThrow('has expired');
  });

  test('stays unused after each refusal', async () => {
    const { enter, invitation, folder } = await open();
    const refusals = [
      [{ version: '1.0.1' }, 'This is Keyspan 1.0.1, but machine host runs 1.0.0'],
      [{ invitation: { ...invitation, installation: 'other' } }, 'for another installation'],
      [{ shared: new SharedDirectory(folder) }, 'is not the one that'],
      [{ application: apply('second', 'host') }, 'There is already a machine host'],
    ] as const;
    for (const [changes, message] of refusals)
      await expect(enter(changes)).rejects.toThrow(message);
    await enter();
  });
});

test('a machine of another version gets no lease', async () => {
  const { enter, takeLease, roster } = await open();
  await enter();
  await expect(takeLease('second', '2.0.0')).rejects.toThrow('stop all machines');
  await expect.poll(() => roster.present.length).toBe(1);
});

test('the port for machines serves only members, and invitations only to join', async () => {
  const { roster, authority, invitation, store } = await open();
  const call = async (credentials: { ca: string; cert: string; key: string }, method: object) => {
    using peers = new Peers(credentials, roster);
    await peers.call('first', method as typeof REACH, 0);
  };
  const { ca, cert, key, id } = invitation;
  const member = issueCredentials(authority, { kind: 'machine', id: 'first' });
  await call(member, REACH);
  await expect(call(member, JOIN)).rejects.toThrow('not allowed');
  await expect(call({ ca, cert, key }, REACH)).rejects.toThrow('not allowed');
  const removed = issueCredentials(authority, { kind: 'machine', id: 'removed' });
  await expect(call(removed, REACH)).rejects.toThrow('not a member');
  const forged = { ...issueCredentials(createAuthority(), { kind: 'invitation', id }), ca };
  await expect(call(forged, JOIN)).rejects.toThrow('cannot be reached');
  await expect(call({ ca, cert: '', key: '' }, REACH)).rejects.toThrow('cannot be reached');
  expect((await store.range(KEYSPACE.machineRecords)).entries).toHaveLength(1);
});

test('a connection outlasts more calls than HTTP/2 allows resets', async () => {
  const { roster, authority } = await open();
  using peers = new Peers(issueCredentials(authority, { kind: 'machine', id: 'first' }), roster);
  for (let round = 0; round < 30; round += 1) {
    const calls = Array.from({ length: 100 }, () =>
      peers.call('first', REACH, 0, deadlineIn(60_000)),
    );
    expect(await Promise.all(calls)).toHaveLength(100);
  }
});
