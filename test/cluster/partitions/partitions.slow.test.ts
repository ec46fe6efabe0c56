import { randomBytes } from 'node:crypto';
import { readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { callOperator } from '../../../src/installation/operator-client.js';
import { LIMITS } from '../../../src/core/limits.js';
import { CKA, CKM, CKR, CKU } from '../../../src/core/pkcs11.js';
import { CloudHsmAccount } from '../../support/aws/cloudhsm-account.js';
import { eventually } from '../../support/daemon/daemon-fixture.js';
import { needsOneMachine, NO_SNAPSHOTS } from '../../support/machines/follower.js';
import { P11Client } from '../../support/pkcs11/p11-client.js';
import { refusal } from '../../support/pkcs11/p11-connection.js';
import { template } from '../../support/pkcs11/p11-fixture.js';
import {
  createAes,
  dataObject,
  listLabels,
  PIN,
  SO_PIN,
  SoftHsmFixture,
} from '../../support/pkcs11/softhsm-fixture.js';

let fixture: SoftHsmFixture;
beforeAll(async () => {
  fixture = await SoftHsmFixture.start({ port: 0 });
});
afterAll(() => fixture[Symbol.asyncDispose]());

const PUBLIC = { [CKA.PRIVATE]: false };

describe('isolation', () => {
  test("a token's PIN, session and handles reach nothing in another token", async () => {
    const mine = await fixture.openNew();
    const { slot } = await fixture.createToken('other', 'other pin');
    const key = await createAes(mine, 1, PUBLIC);
    const { client } = mine;
    const session = await client.open(slot);
    expect(await refusal(client.login(session, PIN))).toBe(CKR.PIN_INCORRECT);
    expect(await refusal(client.create(session, dataObject('a')))).toBe(CKR.USER_NOT_LOGGED_IN);
    await client.login(session, 'other pin');
    expect(await client.find(session)).toEqual([]);
    expect(await client.code('C_EncryptInit', [session, { type: CKM.AES_ECB }, key])).toBe(
      CKR.OBJECT_HANDLE_INVALID,
    );
  });

  test('HSM users and tokens share neither passwords nor objects', async () => {
    const { cryptoUser, admin } = await fixture.operate('Credentials');
    const token = await fixture.open((await fixture.createToken()).slot, null);
    const pin = `${cryptoUser?.username}:${cryptoUser?.password}`;
    expect(await refusal(token.client.login(token.session, pin))).toBe(CKR.PIN_INCORRECT);
    await token.client.create(token.session, dataObject('of the token', PUBLIC));

    await fixture.restart('pkcs11');
    const user = await fixture.open(1, null);
    expect(await refusal(user.client.login(user.session, `${cryptoUser?.username}:${PIN}`))).toBe(
      CKR.PIN_INCORRECT,
    );
    await user.client.login(user.session, `${admin?.username}:${admin?.password}`, 0);
    expect(await listLabels(user)).toEqual([]);
    await user.client.logout(user.session);
    await user.client.login(user.session, pin);
    expect(await listLabels(user)).toEqual([]);
    await user.client.create(user.session, dataObject('of the user', PUBLIC));

    await fixture.restart('softhsm');
    expect(await listLabels(await fixture.open(token.slot))).toEqual(['of the token']);
    expect((await fixture.operate('ClusterCheck')).live).toBe(1);
  });

  test("neither of a token's PINs reaches a KMS key", async () => {
    const { kms } = await fixture.daemon.client();
    const { KeyId } = await kms.createKey();
    const { CiphertextBlob } = await kms.encrypt({ KeyId, Plaintext: Buffer.from('a') });
    const { client, slot, session } = await fixture.openNew();
    const handles = Array.from({ length: 64 }, (_, i) => i + 1);
    const expectNoKey = async (): Promise<void> => {
      expect(await client.find(session)).toEqual([]);
      for (const handle of handles) {
        const code = await client.code('C_DestroyObject', [session, handle]);
        expect(code).toBe(CKR.OBJECT_HANDLE_INVALID);
      }
    };
    await expectNoKey();
    await client.logout(session);
    await client.login(session, SO_PIN, CKU.SO);
    await expectNoKey();
    await client.call('C_CloseAllSessions', [slot]);
    await client.call('C_InitToken2', [slot, Buffer.from(SO_PIN), 'erased']);
    const { Plaintext } = await kms.decrypt({ CiphertextBlob });
    expect(Buffer.from(Plaintext).toString()).toBe('a');
  });
});

test('an HSM that was away catches up, and then serves the token alone', async () => {
  const user = await fixture.openNew();
  const { client, slot, session } = user;
  const old = await client.create(session, dataObject('old'));
  const [away, ...others] = await fixture.daemon.allActive();
  await fixture.operate('HsmStop', { id: away?.id });
  await client.setAttributes(session, old, template({ [CKA.LABEL]: 'renamed' }));
  await client.create(session, dataObject('new'));
  await client.call('C_SetPIN', [session, Buffer.from(PIN), Buffer.from('4321')]);
  await fixture.operate('HsmStart', { id: away?.id });
  await fixture.daemon.allActive();
  for (const { id } of others) await fixture.operate('HsmStop', { id });

  expect(await listLabels(await fixture.open(slot, '4321'))).toEqual(['new', 'renamed']);
  // a change needs two copies, and one that fails leaves no trace
  expect(await refusal(client.create(session, dataObject('lost')))).toBe(CKR.DEVICE_ERROR);
  expect(await listLabels(user)).toEqual(['new', 'renamed']);
  const directories = readdirSync(fixture.daemon.home.runtime).filter((one) =>
    one.endsWith('.tokens'),
  );
  expect(directories).toEqual([`${away?.id}.tokens`]);
  for (const { id } of others) await fixture.operate('HsmStart', { id });
  await fixture.daemon.allActive();
});

test('a snapshot brings back tokens, PINs and objects, and removes later ones', async () => {
  needsOneMachine(NO_SNAPSHOTS);
  const [kept, erased] = [await fixture.openNew(), await fixture.openNew()];
  const { client, session } = kept;
  const [a, b] = [
    await client.create(session, dataObject('a')),
    await client.create(session, dataObject('b')),
  ];
  await erased.client.create(erased.session, dataObject('c'));
  const describeAll = async (): Promise<object[]> =>
    (await fixture.operate('TokenList')).tokens.map((token) => ({ ...token, hsm: null }));
  const before = await describeAll();
  const { id } = await fixture.operate('SnapshotTake');

  for (let round = 0; round < 2; round += 1) {
    const [first = 0, second = 0] = round === 0 ? [a, b] : await client.find(session);
    await client.destroy(session, first);
    await client.setAttributes(session, second, template({ [CKA.LABEL]: 'changed' }));
    await client.create(session, dataObject('later'));
    await client.call('C_InitToken2', [erased.slot, Buffer.from(SO_PIN), 'erased']);
    await fixture.createToken('later');
    await fixture.operate('SnapshotRestore', { id });
    expect(await listLabels(kept)).toEqual(['a', 'b']);
    expect(await describeAll()).toEqual(before);
    expect(await listLabels(await fixture.open(erased.slot))).toEqual(['c']);
  }
  await fixture.operate('SnapshotDelete', { id });
});

test('the sessions of a token end when a snapshot removes it, even if it returns', async () => {
  needsOneMachine(NO_SNAPSHOTS);
  const without = await fixture.operate('SnapshotTake');
  const user = await fixture.openNew();
  const withToken = await fixture.operate('SnapshotTake');
  for (const { id } of [without, withToken]) await fixture.operate('SnapshotRestore', { id });
  expect(await refusal(listLabels(user))).toBe(CKR.SESSION_HANDLE_INVALID);
  expect(await listLabels(await fixture.open(user.slot))).toEqual([]);
  for (const { id } of [without, withToken]) await fixture.operate('SnapshotDelete', { id });
});

test('a backup carries tokens to another installation', async () => {
  const user = await fixture.openNew();
  const value = randomBytes(LIMITS.partition_file_max_bytes - 8_192);
  for (const label of ['a', 'b', 'c']) {
    await user.client.create(user.session, dataObject(label, { [CKA.VALUE]: value }));
  }
  const known = new Set((await fixture.operate('BackupList')).backups.map(({ id }) => id));
  // a new member makes a backup due
  await fixture.operate('HsmAdd');
  const { id } = await eventually(async () => {
    const { backups } = await fixture.operate('BackupList');
    return backups.find((one) => one.state === 'READY' && !known.has(one.id));
  }, 'a new backup');
  const file = { path: join(fixture.daemon.home.root, 'moved'), passphrase: 'a long passphrase' };
  await fixture.operate('BackupExport', { id, ...file });

  await using there = await CloudHsmAccount.open();
  await there.daemon.down();
  writeFileSync(there.daemon.home.config, 'pkcs11Profile: softhsm\n');
  await there.up();
  const imported = await callOperator(there.daemon.home, 'BackupImport', file, 60_000);
  const { ClusterId } = await there.create({
    SourceBackupId: imported.id,
    HsmType: 'hsm2m.medium',
  });
  await there.createHsm(ClusterId);
  await there.active(ClusterId, 1);
  await using client = await P11Client.connect(there.daemon.home.pkcs11Socket);
  await eventually(async () => (await client.slots()).includes(user.slot) || undefined, 'the slot');
  const session = await client.open(user.slot);
  await client.login(session, PIN);
  const [object = 0] = await client.find(session, template({ [CKA.LABEL]: 'b' }));
  expect(
    value.equals((await client.attribute(session, object, CKA.VALUE, value.length)) as Buffer),
  ).toBe(true);
});
