import { appendFileSync, mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { certifyBackupKey } from '../../../src/cluster/trust/certificates.js';
import { deadlineIn } from '../../../src/core/deadline.js';
import type { ErrorCode } from '../../../src/core/errors.js';
import { newHsmKeyId } from '../../../src/core/ids.js';
import { LIMITS } from '../../../src/core/limits.js';
import {
  formatAuditEntry,
  readAuditLine,
  type HsmAuditEntry,
} from '../../../src/protocol/hsm/audit.js';
import { smallDisk } from '../../support/faults/full-disk.js';
import { HsmHost, PASSWORDS, type FrameClient, type TestHsm } from '../../support/hsm/hsm-host.js';
import { TokenSigner } from '../../support/hsm/token-signer.js';
import { rsaPair } from '../../support/cryptography/rsa-pair.js';
import { refused } from '../../support/refusal.js';

const SUCCESS = '0:HSM Return: SUCCESS';
const NO_AAD = Buffer.alloc(0);

let host: HsmHost;
let hsm: TestHsm;
let client: FrameClient;
const sessions = { admin: 0, appliance: 0, alice: 0 };

/** what the HSM logged when it was founded, and the session of its first admin */
let founding: { entries: HsmAuditEntry[]; session: number };

async function foundHsm(): Promise<void> {
  hsm = await host.newHsm().start();
  client = await hsm.connect();
  const session = await host.found(hsm, client);
  founding = { entries: readEntries(hsm), session };
  for (const username of ['alice', 'bob']) await createUser(username, session);
  sessions.admin = session;
  sessions.alice = await client.login('alice', PASSWORDS.user);
  sessions.appliance = await client.login('app_user', PASSWORDS.appUser);
}

const createUser = (username: string, session = sessions.admin): Promise<unknown> =>
  client.ask(
    'user-create',
    { username, role: 'crypto-user', password: PASSWORDS.user },
    { session },
  );

beforeAll(async () => {
  host = await HsmHost.open();
  await foundHsm();
});
afterAll(() => host[Symbol.asyncDispose]());

const readEntries = (of: TestHsm): HsmAuditEntry[] =>
  readFileSync(of.launch.audit, 'utf8')
    .split('\n')
    .slice(0, -1)
    .map((line) => readAuditLine(line) as HsmAuditEntry);

/** Runs `work` and returns the audit entries that it added. */
async function captureEntries(work: () => Promise<unknown>, of = hsm): Promise<HsmAuditEntry[]> {
  const before = readEntries(of).length;
  await work();
  return readEntries(of).slice(before);
}

const codes = (entries: readonly HsmAuditEntry[]): string[] => entries.map(({ opcode }) => opcode);

test("the first HSM of a cluster logs the entries that AWS's reference lists", () => {
  const { entries, session } = founding;
  expect(codes(entries)).toEqual([
    'CN_INIT_TOKEN',
    'CN_GEN_PSWD_ENC_KEY',
    'CN_CREATE_APPLIANCE_USER',
    'CN_INIT_DONE',
    'CN_GEN_KEY_ENC_KEY',
    'CN_CREATE_CO',
    'CN_LOGIN',
    'CN_CHANGE_PSWD',
    'CN_LOGIN',
  ]);
  expect(entries.map(({ sequence }) => sequence)).toEqual([...entries.keys()]);
  expect(new Set(entries.map(({ response }) => response))).toEqual(new Set([SUCCESS]));
  const preco = { userName: 'admin', userType: 'CN_CRYPTO_PRE_OFFICER' };
  expect(entries[2]).toMatchObject({ userName: 'app_user', userType: 'CN_APPLIANCE_USER' });
  expect(entries.slice(5)).toMatchObject([
    preco,
    { ...preco, session: entries[7]?.session },
    preco,
    { userName: 'admin', userType: 'CN_CRYPTO_OFFICER', session },
  ]);
});

test('user commands are logged', async () => {
  const as = { session: sessions.admin };
  const user = { username: 'dora', role: 'crypto-user', password: PASSWORDS.user };
  const dora = { userName: 'dora', userType: 'CN_CRYPTO_USER', response: SUCCESS };
  let second = 0;
  const found = await captureEntries(async () => {
    await client.ask('user-create', user, as);
    await client.login('dora', PASSWORDS.user);
    await client.ask('user-change-password', user, as);
    second = await client.login('dora', PASSWORDS.user);
    await client.login('app_user', PASSWORDS.appUser);
    await client.ask('user-create', { ...user, username: 'carol', role: 'admin' }, as);
    await client.ask('user-delete', { username: 'carol', role: 'admin' }, as);
    await client.ask('user-list', {});
    const session = await client.login('dora', PASSWORDS.user);
    await client.ask('logout', {}, { session });
  });
  const carol = { userName: 'carol', userType: 'CN_CRYPTO_OFFICER', session: sessions.admin };
  expect(found).toMatchObject([
    { opcode: 'CN_CREATE_USER', ...dora, session: sessions.admin },
    { opcode: 'CN_LOGIN', ...dora },
    { opcode: 'CN_CHANGE_PSWD', ...dora, session: sessions.admin },
    { opcode: 'CN_LOGIN', ...dora, session: second },
    { opcode: 'CN_LOGIN', userType: 'CN_APPLIANCE_USER' },
    { opcode: 'CN_CREATE_CO', ...carol },
    { opcode: 'CN_DELETE_USER', ...carol },
    { opcode: 'CN_LOGIN', ...dora },
    { opcode: 'CN_LOGOUT', ...dora },
  ]);
  expect(found[8]?.session).toBe(found[7]?.session);
});

test('quorum commands are logged', async () => {
  using signer = new TokenSigner();
  const as = { session: sessions.admin };
  const user = { role: 'admin', password: PASSWORDS.user };
  const give = async (service: string): Promise<Uint8Array> =>
    (await client.ask<'token-create'>('token-create', { service }, as)).token;
  const found = await captureEntries(async () => {
    const token = await give('registration');
    const proof = { token, signature: signer.sign(token) };
    await client.ask('user-change-quorum', { publicKey: signer.der, proof }, as);
    await client.ask('user-create', { ...user, username: 'carol' }, as);
    const session = await client.login('carol', PASSWORDS.user);
    const carols = { service: 'registration' };
    const second = await client.ask<'token-create'>('token-create', carols, { session });
    const proven = { token: second.token, signature: signer.sign(second.token) };
    await client.ask('user-change-quorum', { publicKey: signer.der, proof: proven }, { session });
    await client.ask('quorum-set', { service: 'quorum', value: 2 }, as);
    const data = await give('quorum');
    const signature = signer.sign(data);
    const signatures = ['admin', 'carol'].map((username) => ({ username, signature }));
    const value = { service: 'quorum', value: 1, approval: { data, signatures } };
    await client.ask('quorum-set', value, as);
    await client.ask('token-delete', { scope: 'all' }, as);
    await client.ask('user-extract', { username: 'carol', role: 'admin' }, as);
    await client.ask('user-delete', { username: 'carol', role: 'admin' }, as);
  });
  expect(codes(found)).toEqual([
    'CN_GET_TOKEN',
    'CN_CHANGE_PSWD',
    'CN_CREATE_CO',
    'CN_LOGIN',
    'CN_GET_TOKEN',
    'CN_CHANGE_PSWD',
    'CN_SET_M_VALUE',
    'CN_GET_TOKEN',
    'CN_APPROVE_TOKEN',
    'CN_APPROVE_TOKEN',
    'CN_SET_M_VALUE',
    'CN_DELETE_TOKEN',
    'CN_EXTRACT_MASKED_OBJECT_USER',
    'CN_DELETE_USER',
  ]);
  const approved = found.filter(({ opcode }) => opcode === 'CN_APPROVE_TOKEN');
  expect(approved).toMatchObject([
    { userName: 'admin', userType: 'CN_CRYPTO_OFFICER', session: sessions.admin },
    { userName: 'carol', userType: 'CN_CRYPTO_OFFICER', session: sessions.admin },
  ]);
  expect(found.at(-2)).toMatchObject({ userName: 'carol', logType: 'MGMT_USER_DETAILS_LOG' });
});

test('changes to mutual TLS are logged', async () => {
  const as = { session: sessions.admin };
  const found = await captureEntries(async () => {
    await client.ask('mtls-register', { certificate: 'PEM' }, as);
    await client.ask('mtls-enforce', { level: 'none', isMutual: true }, as);
    await client.ask('mtls-deregister', { reference: 1 }, as);
  });
  expect(codes(found)).toEqual([
    'CN_CERT_AUTH_STORE_CERT',
    'CN_SET_POLICY',
    'CN_CERT_AUTH_REMOVE_CERT',
  ]);
});

test('key commands are logged', async () => {
  const as = { session: sessions.alice };
  const appliance = { session: sessions.appliance };
  let keyId = '';
  const found = await captureEntries(async () => {
    ({ keyId } = await client.newKey(sessions.alice));
    await client.ask('extract', { keyId }, as);
    for (const change of [{ share: ['bob'] }, { label: 'new' }]) {
      const { masked } = await client.ask<'record-prepare'>(
        'record-prepare',
        { keyId, change },
        as,
      );
      await client.ask('record-apply', { masked }, appliance);
    }
    await client.ask('discard', { keyId }, appliance);
  });
  expect(codes(found)).toEqual([
    'CN_GENERATE_KEY',
    'CN_INSERT_MASKED_OBJECT_USER',
    'CN_EXTRACT_MASKED_OBJECT_USER',
    'CN_SHARE_OBJECT',
    'CN_MODIFY_OBJECT',
    'CN_MODIFY_OBJECT',
    'CN_MODIFY_OBJECT',
    'CN_TOMBSTONE_OBJECT',
  ]);
  const about = { key: keyId, logType: 'MGMT_KEY_DETAILS_LOG', response: SUCCESS };
  expect(found).toMatchObject(found.map(() => about));
});

test('PKCS #11 object commands are logged', async () => {
  const as = { session: sessions.alice };
  const ids: string[] = [];
  const making = (given: object): object => {
    const keyId = newHsmKeyId();
    ids.push(keyId);
    const reference = `0x${String(ids.length).padStart(16, '0')}`;
    return { keyId, reference, label: '', given, pkcs11: true };
  };
  const create = async (content: object, given: object): Promise<void> => {
    const fields = { key: making(given), content, isSession: true };
    await client.ask('object-create', fields, as);
  };
  const found = await captureEntries(async () => {
    const value = Buffer.alloc(16, 7);
    await create({ kind: 'secret-key', type: 'aes', value }, { extractable: true });
    await create({ kind: 'certificate', value }, {});
    await client.ask('object-copy', { fromId: ids[1], key: making({}), isSession: true }, as);
    for (const keyId of ids) await client.ask('object-reveal', { keyId }, as);
    await client.ask('object-find', { limit: 10 }, as);
  });
  const created = { opcode: 'CN_CREATE_OBJECT' };
  const told = { opcode: 'CN_WRAP_KEY', key: ids[0] };
  expect(found).toMatchObject([...ids.map((key) => ({ ...created, key })), told]);
  const absent = { keyId: newHsmKeyId() };
  const failed = await captureEntries(async () => {
    await expect(client.ask('object-reveal', absent, as)).rejects.toThrow(
      refused('HsmKeyNotFound'),
    );
  });
  expect(failed).toMatchObject([{ opcode: 'CN_WRAP_KEY', key: absent.keyId }]);
});

test('importing key material is logged, without the key', async () => {
  const fields = { keyId: newHsmKeyId(), material: Buffer.alloc(32, 'secret'), label: '' };
  const as = { session: sessions.alice };
  const found = await captureEntries(() => client.ask('import', fields, as));
  expect(found).toMatchObject([{ opcode: 'CN_CREATE_OBJECT', key: fields.keyId }]);
  const { material } = fields;
  const text = readFileSync(hsm.launch.audit, 'latin1');
  for (const encoding of ['latin1', 'hex', 'base64'] as const) {
    expect(text).not.toContain(material.toString(encoding));
  }
});

test('cryptographic operations are not logged, and entries contain no secrets', async () => {
  const { keyId } = await client.newKey(sessions.alice);
  const as = { session: sessions.alice };
  const work = { keyId, aad: NO_AAD };
  const found = await captureEntries(async () => {
    const data = Buffer.from('plain');
    const sealed = await client.ask<'encrypt'>('encrypt', { ...work, data }, as);
    await client.ask('decrypt', { ...work, ...sealed }, as);
    await client.ask('data-key', { ...work, length: 32, withPlaintext: true }, as);
    await client.ask('random', { length: 32 }, as);
    await client.ask('key-find', { filter: { attributes: {} }, limit: 100, verbose: false }, as);
    await client.ask('info', {});
    const wrong = client.ask('decrypt', { ...work, ...sealed, iv: Buffer.alloc(12) }, as);
    await expect(wrong).rejects.toThrow(refused('HsmDataInvalid'));
  });
  expect(found).toEqual([]);
  const text = readFileSync(hsm.launch.audit, 'utf8');
  for (const secret of Object.values(PASSWORDS)) expect(text).not.toContain(secret);
});

describe('failed commands are logged', () => {
  const failing = async (
    code: ErrorCode,
    ...asked: Parameters<FrameClient['ask']>
  ): Promise<unknown> => {
    const found = await captureEntries(() =>
      expect(client.ask(...asked)).rejects.toThrow(refused(code)),
    );
    expect(found).toHaveLength(1);
    return found[0];
  };

  test('a wrong password and an unknown user', async () => {
    const wrong = { username: 'alice', password: 'not-a-password' };
    expect(await failing('HsmCredentialsRefused', 'login', wrong)).toMatchObject({
      response: '163:HSM Error: RET_USER_LOGIN_FAILURE',
      userName: 'alice',
      userType: 'CN_CRYPTO_USER',
      session: 0,
    });
    const nobody = await failing('HsmCredentialsRefused', 'login', {
      ...wrong,
      username: 'nobody',
    });
    expect(nobody).toMatchObject({
      response: expect.stringMatching(/^157:HSM Error: /) as string,
      userName: 'nobody',
    });
    expect(nobody).not.toHaveProperty('userType');
  });

  test('refused commands', async () => {
    const bob = { username: 'bob', role: 'crypto-user' };
    const asked = await failing('HsmRoleRefused', 'user-delete', bob, { session: sessions.alice });
    const response = '1:HSM Error: HsmRoleRefused';
    expect(asked).toMatchObject({ opcode: 'CN_DELETE_USER', userName: 'bob', response });
    expect(asked).toMatchObject({ session: sessions.alice });
    expect(await failing('HsmNotLoggedIn', 'insert', { masked: Buffer.alloc(64) })).toMatchObject({
      opcode: 'CN_INSERT_MASKED_OBJECT_USER',
      logType: 'MINIMAL_LOG_ENTRY',
      response: '1:HSM Error: HsmNotLoggedIn',
    });
  });

  test('but not cryptographic operations or invalid frames', async () => {
    const found = await captureEntries(async () => {
      const encrypt = client.ask('encrypt', { keyId: 'x' });
      await expect(encrypt).rejects.toEqual(refused('HsmNotLoggedIn'));
      await expect(client.ask('generate', {})).rejects.toEqual(refused('HsmNotLoggedIn'));
      await expect(client.ask('no-such', {})).rejects.toEqual(refused('HsmBadFrame'));
    });
    expect(found).toEqual([]);
  });
});

test('the end of a session without a logout is logged', async () => {
  const other = await hsm.connect();
  const session = await other.login('alice', PASSWORDS.user);
  const before = readEntries(hsm).length;
  other.end();
  await other.closed;
  await expect.poll(() => readEntries(hsm).length).toBe(before + 1);
  const told = { opcode: 'CN_CLOSE_SESSION', session, userName: 'alice' };
  expect(readEntries(hsm).at(-1)).toMatchObject(told);
});

test('joining is logged as a restore, a handover as a backup', async () => {
  const joiner = await host.newHsm().start();
  const connection = await joiner.connect();
  const given = await captureEntries(async () => {
    const { publicKey } = await connection.ask<'identity'>('identity', {});
    const certificates = await host.certify(joiner.id, publicKey);
    const offer = await connection.ask<'join-offer'>('join-offer', {});
    const fields = { hsm: joiner.id, certificates, ...offer };
    const as = { session: sessions.appliance };
    const handed = await client.ask<'handover'>('handover', fields, as);
    await connection.ask('join', { ...handed, certificates, root: host.manufacturer.certificate });
    await connection.login('alice', PASSWORDS.user);
  });
  expect(codes(given)).toEqual(['CN_BACKUP_BEGIN', 'CN_BACKUP_END']);
  expect(readEntries(joiner)).toMatchObject([
    { sequence: 0, opcode: 'CN_RESTORE_BEGIN' },
    { sequence: 1, opcode: 'CN_CERT_AUTH_STORE_CERT', commandType: 'CN_CERT_AUTH_CMD' },
    { sequence: 2, opcode: 'CN_RESTORE_END' },
    { sequence: 3, opcode: 'CN_LOGIN', userName: 'alice' },
  ]);
});

test('changes from another HSM are logged like direct ones', async () => {
  const as = { session: sessions.appliance };
  const erin = { username: 'erin', role: 'crypto-user' };
  await createUser('erin');
  const older = await client.ask<'users-extract'>('users-extract', { stamp: 7 }, as);
  await client.ask('user-delete', erin, { session: sessions.admin });
  const fields = { stamp: 7, below: 7, sealed: older.sealed };
  const found = await captureEntries(() => client.ask('users-apply', fields, as));
  expect(found).toMatchObject([{ opcode: 'CN_CREATE_USER', userName: 'erin' }]);
});

test('a backup is logged once, not for each key', async () => {
  const { keyId } = await client.newKey(sessions.alice);
  const { publicKey } = rsaPair();
  const spki = publicKey.export({ format: 'der', type: 'spki' });
  const { hardware } = host;
  const leaf = certifyBackupKey({ hardware, publicKey: spki });
  const as = { session: sessions.appliance };
  const found = await captureEntries(async () => {
    await client.ask('backup', { certificates: [leaf, hardware.certificate] }, as);
    await client.ask('backup-keys', { keyIds: [keyId] }, as);
  });
  expect(codes(found)).toEqual(['CN_BACKUP_BEGIN', 'CN_BACKUP_END']);
});

describe('across restarts', () => {
  afterEach(foundHsm);
  const gapless = (): void => {
    const entries = readEntries(hsm);
    expect(entries.map(({ sequence }) => sequence)).toEqual([...entries.keys()]);
  };

  test('kill -9 loses no entry of an answered command', async () => {
    const { reboot } = readEntries(hsm).at(-1) as HsmAuditEntry;
    for (let round = 1; round <= 3; round += 1) {
      const answered: string[] = [];
      const asking = (async () => {
        for (;;) answered.push((await client.newKey(sessions.alice)).keyId);
      })().catch(() => undefined);
      await expect.poll(() => answered.length).toBeGreaterThan(2);
      await hsm.kill();
      await asking;
      // leave a partial line, as a kill during a write would
      appendFileSync(hsm.launch.audit, '{"version":1,"usecs":1795590736');
      await hsm.start();
      client = await hsm.connect();
      sessions.alice = await client.login('alice', PASSWORDS.user);
      gapless();
      expect(readEntries(hsm).at(-1)).toMatchObject({ opcode: 'CN_LOGIN', reboot: reboot + round });
      const told = readEntries(hsm).filter(
        ({ opcode }) => opcode === 'CN_INSERT_MASKED_OBJECT_USER',
      );
      expect(told.map(({ key }) => key)).toEqual(expect.arrayContaining(answered));
    }
  });

  test('a clean stop logs the end of sessions', async () => {
    client = await hsm.restart();
    await client.login('alice', PASSWORDS.user);
    const found = await captureEntries(async () => {
      await hsm.process?.stop(deadlineIn(LIMITS.hsm_stop_timeout_ms));
      await hsm.exited();
    });
    expect(codes(found)).toEqual(['CN_CLOSE_SESSION']);
    await hsm.start();
    client = await hsm.connect();
    sessions.alice = await client.login('alice', PASSWORDS.user);
    gapless();
  });
});

test('on a full disk commands continue and entries are written later', async () => {
  const folder = join(host.folder, 'small');
  mkdirSync(folder);
  const member = host.newHsm();
  Object.assign(member.launch, { audit: join(folder, 'hsm.jsonl') });
  using disk = smallDisk(folder, 256);
  await member.start();
  const connection = await member.connect();
  await host.found(member, connection);
  const pid = member.process?.pid ?? 0;
  disk.fill(pid);
  const before = readEntries(member).length;
  for (let at = 0; at < 30; at += 1) await connection.login('app_user', PASSWORDS.appUser);
  expect(readEntries(member).length).toBeLessThan(before + 30);
  disk.free(pid);
  await connection.login('app_user', PASSWORDS.appUser);
  const entries = readEntries(member);
  expect(entries).toHaveLength(before + 31);
  expect(entries.map(({ sequence }) => sequence)).toEqual([...entries.keys()]);
  const said = (): string[] => readFileSync(member.launch.log, 'utf8').trim().split('\n');
  await expect.poll(() => said().length).toBe(2);
  expect(said()[0]).toContain('audit entries cannot be written');
  await member.kill();
});

test('the end marker is the last entry of an HSM that leaves', async () => {
  onTestFinished(foundHsm);
  const session = await client.login('app_user', PASSWORDS.appUser);
  const found = await captureEntries(async () => {
    await client.ask('leave', {}, { session });
    await client.login('alice', PASSWORDS.user);
    await hsm.kill();
  });
  expect(codes(found)).toEqual(['END_MARKER_OPCODE']);
  expect(found.map(formatAuditEntry).join()).toContain('END_MARKER_OPCODE (0xffff)');
});
