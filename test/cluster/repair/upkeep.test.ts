import { USERS } from '../../../src/cluster/records/new-cluster.js';
import { readFileSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import type { Member } from '../../../src/cluster/records/member.js';
import { deadlineIn } from '../../../src/core/deadline.js';
import { newHsmKeyId, type HsmKeyId } from '../../../src/core/ids.js';
import { CKA } from '../../../src/core/pkcs11.js';
import { ClusterFixture } from '../../support/cluster/cluster-fixture.js';
import { eventually } from '../../support/daemon/daemon-fixture.js';
import { expectCode } from '../../support/machines/store-calls.js';

const PLAINTEXT = Buffer.from('a secret');
const input = { aad: Buffer.from('context'), plaintext: PLAINTEXT };
const WORD = 8;

let fixture: ClusterFixture;
let members: readonly Member[];
beforeAll(async () => {
  fixture = await ClusterFixture.start(3, { repairsPeriodically: false });
  fixture.ignoreLateHeartbeats();
});
afterAll(async () => {
  await fixture?.[Symbol.asyncDispose]();
});
beforeEach(() => {
  members = fixture.cluster.members;
});

const call = (entry?: Member): { requestId: string; deadline: number; entry?: Member['id'] } => ({
  requestId: 'test',
  deadline: deadlineIn(30_000),
  ...(entry && { entry: entry.id }),
});
const member = (at: number): Member => members[at] ?? expect.unreachable();

async function listObjectFiles({ id }: Member): Promise<Set<string>> {
  const tokens = join(fixture.home.hsms, id, 'tokens');
  const [token = ''] = readdirSync(tokens);
  const names = readdirSync(join(tokens, token)).filter((name) => name.endsWith('.object'));
  return new Set(names.map((name) => join(tokens, token, name)));
}

/** Creates a key, and finds the file of its copy on one HSM. */
async function keyWithFile(on: Member): Promise<{ key: HsmKeyId; file: string }> {
  const before = await listObjectFiles(on);
  const key = await fixture.makeKeyEverywhere();
  const added = [...(await listObjectFiles(on))].filter((file) => !before.has(file));
  expect(added).toHaveLength(1);
  return { key, file: added[0] ?? '' };
}

/** Runs `work` on an HSM's files while the HSM is stopped. */
async function whileStopped(on: Member, work: () => void): Promise<void> {
  await fixture.cluster.setIntent(on.id, 'stop');
  await eventually(
    async () => (on.supervisor.pid === undefined ? true : undefined),
    'the HSM has exited',
  );
  work();
  await fixture.cluster.setIntent(on.id, 'run');
  await eventually(async () => on.channel, 'the HSM is active again');
}

/**
 * Checks that this HSM encrypts with the key itself, and that another HSM can decrypt the result.
 */
async function expectKeyWorks(on: Member, key: HsmKeyId): Promise<void> {
  const request = call(on);
  const sealed = await fixture.cluster.vault.encrypt(key, input, request);
  expect((request as { servedBy?: string }).servedBy).toBe(on.id);
  const other = members.find((one) => one !== on);
  const opened = await fixture.cluster.vault.decrypt(
    key,
    { ...sealed, aad: input.aad },
    call(other),
  );
  expect(Buffer.from(opened)).toEqual(PLAINTEXT);
}

async function loseCopy(on: Member, key: HsmKeyId): Promise<void> {
  await on.ask('discard', { keyId: key }, deadlineIn(30_000));
}

describe('a copy that was damaged while its HSM was stopped is replaced', () => {
  test('if its file was deleted', async () => {
    const { key, file } = await keyWithFile(member(0));
    await whileStopped(member(0), () => rmSync(file));
    await fixture.clean();
    await expectKeyWorks(member(0), key);
  });

  test('if its file was truncated', async () => {
    const { key, file } = await keyWithFile(member(1));
    const bytes = readFileSync(file);
    await whileStopped(member(1), () => writeFileSync(file, bytes.subarray(0, bytes.length / 2)));
    await fixture.clean();
    await expectKeyWorks(member(1), key);
    const torn = readdirSync(join(fixture.home.hsms, member(1).id, 'torn'));
    expect(torn.map((name) => file.endsWith(name))).toContain(true);
  });

  test('if its file is intact but holds a different key', async () => {
    const { key, file } = await keyWithFile(member(2));
    await whileStopped(member(2), () => changeValue(file));
    await fixture.clean();
    await expectKeyWorks(member(2), key);
  });
});

/**
 * Changes the first byte of a key's value. The value is encrypted with AES-CBC and stored after its
 * IV, so changing a byte of the IV changes one byte of the value and nothing else.
 */
function changeValue(file: string): void {
  const bytes = readFileSync(file);
  const head = Buffer.alloc(2 * WORD);
  head.writeBigUInt64BE(BigInt(CKA.VALUE), 0);
  head.writeBigUInt64BE(3n, WORD);
  const at = bytes.indexOf(head);
  expect(at).toBeGreaterThan(0);
  const first = at + head.length + WORD;
  bytes[first] = (bytes[first] ?? 0) ^ 0xff;
  writeFileSync(file, bytes);
}

test('an unknown copy is kept, reported and not used', async () => {
  const on = member(0);
  const keyId = newHsmKeyId();
  const deadline = deadlineIn(30_000);
  const password = await fixture.secrets.getPassword(fixture.cluster.id, USERS.kms);
  const session = await fixture.cluster.login(USERS.kms, password);
  const fields = { keyId, kind: 'aes-256', label: 'stray' } as const;
  const made = await session.run('generate', fields, call(on));
  fixture.cluster.logout(session);
  await on.ask('insert', { masked: made.masked }, deadline);
  const expected = { clean: false, hsms: [{ unknown: 1 }, { unknown: 0 }, { unknown: 0 }] };
  expect(await fixture.cluster.check(false)).toMatchObject(expected);
  // neither a repair nor a restart of the HSM discards the copy
  expect(await fixture.cluster.check(true)).toMatchObject(expected);
  await whileStopped(on, () => undefined);
  expect(await fixture.cluster.check(true)).toMatchObject(expected);
  await expectCode(fixture.cluster.vault.encrypt(keyId, input, call(on)), 'VaultKeyMissing');
  // the operator's command discards it, and lists the HSMs that could not be reached
  await fixture.cluster.setIntent(member(1).id, 'stop');
  await eventually(async () => (member(1).channel ? undefined : true), 'the HSM is down');
  expect(await fixture.cluster.unknown.discard()).toEqual({
    discarded: [{ hsm: on.id, key: keyId }],
    unasked: [member(1).id],
  });
  await fixture.cluster.setIntent(member(1).id, 'run');
  await fixture.clean();
});

test('an active HSM that lost a copy gets it again after an error', async () => {
  const key = await fixture.makeKeyEverywhere();
  const on = member(1);
  await loseCopy(on, key);
  expect(await fixture.cluster.check(false)).toMatchObject({
    clean: false,
    live: expect.any(Number),
  });
  const request = call(on);
  await fixture.cluster.vault.encrypt(key, input, request);
  // another HSM handled the request, and the one that failed was reported
  expect((request as { servedBy?: string }).servedBy).not.toBe(on.id);
  await fixture.clean();
  await expectKeyWorks(on, key);
});

test('a requested repair copies missing keys', async () => {
  const key = await fixture.makeKeyEverywhere();
  await loseCopy(member(2), key);
  const before = await fixture.cluster.check(false);
  expect(before).toMatchObject({ clean: false, underReplicated: 0, lost: 0 });
  expect(before.hsms.map(({ missing }) => missing)).toEqual([0, 0, 1]);
  const after = await fixture.cluster.check(true);
  expect(after).toMatchObject({ clean: true, live: before.live });
  await expectKeyWorks(member(2), key);
});

test('a key that only an absent HSM still has is unavailable, not lost', async () => {
  const key = await fixture.makeKeyEverywhere();
  await fixture.clean();
  await fixture.cluster.setIntent(member(0).id, 'stop');
  await eventually(async () => (member(0).channel ? undefined : true), 'the HSM is down');
  for (const one of [member(1), member(2)]) {
    await one.ask('discard', { keyId: key }, deadlineIn(30_000));
  }
  await expectCode(fixture.cluster.vault.encrypt(key, input, call()), 'VaultUnavailable');
  await fixture.cluster.setIntent(member(0).id, 'run');
  await eventually(async () => member(0).channel, 'the HSM is active again');
  await expectKeyWorks(member(0), key);
  await fixture.cluster.check(true);
  await fixture.clean();
});

test('a key that is still being restored is missing, and the vault is not unavailable', async () => {
  const { vault, missingCopies } = fixture.cluster;
  const key = newHsmKeyId();
  missingCopies.beginCreate(key, members);
  await expectCode(vault.encrypt(key, input, call()), 'VaultKeyMissing');
  missingCopies.endCreate(key, 'abandoned');
});

test('a deleted key is removed from every HSM and from the ledger', async () => {
  const key = await fixture.makeKeyEverywhere();
  const { live } = await fixture.clean();
  await fixture.store.commit(await fixture.cluster.vault.destroyKey(key));
  const after = await eventually(async () => {
    const check = await fixture.cluster.check(false);
    return check.clean ? check : undefined;
  }, 'the check is clean');
  expect(after).toMatchObject({ destroyed: 0, live: live - 1 });
  expect(after.hsms.map(({ held }) => held)).toEqual([live - 1, live - 1, live - 1]);
  await expectCode(fixture.cluster.vault.encrypt(key, input, call()), 'VaultKeyMissing');
});

test('the ledger keeps a deleted key until an absent HSM returns', async () => {
  const key = await fixture.makeKeyEverywhere();
  await fixture.cluster.setIntent(member(0).id, 'stop');
  await eventually(async () => (member(0).channel ? undefined : true), 'the HSM is down');
  await fixture.store.commit(await fixture.cluster.vault.destroyKey(key));
  expect(await fixture.cluster.check(true)).toMatchObject({ clean: false, destroyed: 1 });
  await fixture.cluster.setIntent(member(0).id, 'run');
  await fixture.clean();
  expect(await fixture.cluster.check(false)).toMatchObject({ destroyed: 0 });
});
