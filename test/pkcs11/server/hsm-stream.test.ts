// A multi-part operation whose HSM is lost gives the right result or an error.
import { createHash, randomBytes } from 'node:crypto';
import { afterAll, assert, beforeAll, beforeEach, expect, test } from 'vitest';
import { USERS } from '../../../src/cluster/records/new-cluster.js';
import { LIMITS } from '../../../src/core/limits.js';
import { CKM, CKR } from '../../../src/core/pkcs11.js';
import { ClusterFixture } from '../../support/cluster/cluster-fixture.js';
import { eventually } from '../../support/daemon/daemon-fixture.js';
import { InProcessServer } from '../../support/pkcs11/in-process-server.js';
import { requireBytes } from '../../support/pkcs11/p11-client.js';
import { refusal } from '../../support/pkcs11/p11-connection.js';
import type { OpenedSession } from '../../support/pkcs11/p11-fixture.js';

/** more than the daemon gathers before it sends the input to an HSM */
const PART = randomBytes(1 << 20);
const PARTS_KEPT = LIMITS.p11_replay_max_bytes / PART.length;

let fixture: ClusterFixture;
let pin: string;

beforeAll(async () => {
  fixture = await ClusterFixture.start(1, { repairsPeriodically: false });
  const password = await fixture.secrets.findPassword(fixture.cluster.id, USERS.cryptoUser);
  pin = `${USERS.cryptoUser}:${password}`;
});
afterAll(() => fixture[Symbol.asyncDispose]());

let application: OpenedSession;
beforeEach(async () => {
  application = await new InProcessServer(fixture.cluster).open();
});

async function update({ client, session }: OpenedSession, parts: number): Promise<void> {
  for (let sent = 0; sent < parts; sent += 1) await client.call('C_DigestUpdate', [session, PART]);
}

async function begin(opened: OpenedSession, parts: number): Promise<void> {
  await opened.client.call('C_DigestInit', [opened.session, { type: CKM.SHA256 }]);
  await update(opened, parts);
}

async function finish({ client, session }: OpenedSession): Promise<Buffer> {
  return Buffer.from(requireBytes((await client.call('C_DigestFinal', [session, 32]))[0]));
}

function hashParts(parts: number): Buffer {
  const hash = createHash('sha256');
  for (let added = 0; added < parts; added += 1) hash.update(PART);
  return hash.digest();
}

/** Kills the HSM, and waits until its next process is in service. */
async function restartHsm(): Promise<void> {
  const [member] = fixture.cluster.members;
  assert(member?.supervisor.pid);
  const { channel } = member;
  process.kill(member.supervisor.pid, 'SIGKILL');
  const isBack = async (): Promise<true | undefined> =>
    (member.channel !== undefined && member.channel !== channel) || undefined;
  await eventually(isBack, 'the HSM has restarted');
}

test('input up to the limit is replayed, and longer input fails the operation', async () => {
  const { client, slot } = application;
  const open = async () => ({ client, slot, session: await client.open(slot) });
  const [ending, continuing] = [await open(), await open()];
  await client.login(application.session, pin);
  await begin(application, PARTS_KEPT);
  await begin(ending, PARTS_KEPT + 1);
  await begin(continuing, PARTS_KEPT + 1);
  await restartHsm();
  expect(await refusal(finish(ending))).toBe(CKR.DEVICE_REMOVED);
  expect(await refusal(update(continuing, 1))).toBe(CKR.DEVICE_REMOVED);
  expect(await refusal(finish(continuing))).toBe(CKR.OPERATION_NOT_INITIALIZED);
  expect(await finish(application)).toEqual(hashParts(PARTS_KEPT));
});

test("an operation does not continue another's stream after the HSM has restarted", async () => {
  // each process of an HSM numbers its streams from 1
  await restartHsm();
  await begin(application, 1);
  await restartHsm();
  const other = await new InProcessServer(fixture.cluster).open();
  await begin(other, 2);
  expect(await finish(application)).toEqual(hashParts(1));
  expect(await finish(other)).toEqual(hashParts(2));
});

test('a digest goes on after a login', async () => {
  await begin(application, 1);
  await application.client.login(application.session, pin);
  await update(application, 1);
  expect(await finish(application)).toEqual(hashParts(2));
});
