import { createDecipheriv, createHash, randomBytes } from 'node:crypto';
import { Socket } from 'node:net';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { changePassword } from '../../../src/cluster/users/user-changes.js';
import { LIMITS } from '../../../src/core/limits.js';
import { KeyUser } from '../../../src/aws/xks-proxy/key-user.js';
import { eventually } from '../../support/daemon/daemon-fixture.js';
import { newCall } from '../../support/cluster/parts-fixture.js';
import { METADATA, type XksCaller, type XksResponse } from '../../support/xks/xks-caller.js';
import { PASSWORD, XksFixture } from '../../support/xks/xks-fixture.js';

let fixture: XksFixture;
let kms: XksCaller;
const orders = randomBytes(32);

beforeAll(async () => {
  fixture = await XksFixture.start(2);
  await fixture.importKey('orders', orders);
  kms = await fixture.caller();
});
afterAll(async () => {
  await fixture?.[Symbol.asyncDispose]();
});

const base64 = (data: Uint8Array | string): string => Buffer.from(data).toString('base64');
const fromBase64 = (value: unknown): Buffer => Buffer.from(String(value), 'base64');
const refusal = ({ status, json }: XksResponse): string =>
  `${status} ${String(json['errorName'])}: ${String(json['errorMessage'])}`;

/** Builds the additional data for AES-GCM as the specification defines it. */
function additionalData(aad: string, metadata: Buffer): Buffer {
  const length = Buffer.alloc(2);
  length.writeUInt16BE(Buffer.byteLength(aad));
  return Buffer.concat([length, Buffer.from(aad), Buffer.of(metadata.length), metadata]);
}

/** Decrypts a response without using the HSMs. */
function decryptLocally({ json }: XksResponse, key: Uint8Array, aad: string): string {
  const iv = fromBase64(json['initializationVector']);
  const decipher = createDecipheriv('aes-256-gcm', key, iv);
  decipher.setAAD(additionalData(aad, fromBase64(json['ciphertextMetadata'])));
  decipher.setAuthTag(fromBase64(json['authenticationTag']));
  const start = decipher.update(fromBase64(json['ciphertext']));
  return Buffer.concat([start, decipher.final()]).toString();
}

const toDecrypt = ({ json }: XksResponse, change: object = {}): object => {
  const { ciphertextDataIntegrityValue: _, ...fields } = json;
  return { ...fields, ...change };
};

describe('Encrypt and Decrypt', () => {
  const aad = 'project=nile';
  const additionalAuthenticatedData = base64(aad);
  const plaintext = base64('Hello World!');

  test('use AES-256-GCM with the key that has the label, and round-trip the plaintext', async () => {
    const sealed = await kms.onKey('orders', 'encrypt', {
      plaintext,
      additionalAuthenticatedData,
    });
    expect(sealed.status).toBe(200);
    expect(decryptLocally(sealed, orders, aad)).toBe('Hello World!');
    expect(sealed.json).not.toHaveProperty('ciphertextDataIntegrityValue');
    const back = await kms.onKey(
      'orders',
      'decrypt',
      toDecrypt(sealed, { additionalAuthenticatedData }),
    );
    expect(back).toEqual({ status: 200, json: { plaintext } });
  });

  test('uses the new key for all requests right after a rotation', async () => {
    const encryptAtOnce = (): Promise<XksResponse[]> =>
      Promise.all([1, 2, 3, 4].map(() => kms.onKey('rotating', 'encrypt', { plaintext })));
    // opens four connections
    await encryptAtOnce();
    for (let rotation = 0; rotation < 10; rotation += 1) {
      const key = randomBytes(32);
      await fixture.importKey('rotating', key);
      for (const sealed of [...(await encryptAtOnce()), ...(await encryptAtOnce())]) {
        expect(decryptLocally(sealed, key, '')).toBe('Hello World!');
      }
    }
  });

  test('return a hash of the response on request', async () => {
    const algorithm = { ciphertextDataIntegrityValueAlgorithm: 'SHA_256' };
    const fields = { plaintext, additionalAuthenticatedData, ...algorithm };
    const { json } = await kms.onKey('orders', 'encrypt', fields);
    const names = ['ciphertextMetadata', 'initializationVector', 'ciphertext', 'authenticationTag'];
    const hash = createHash('sha256').update(aad);
    for (const name of names) hash.update(fromBase64(json[name]));
    expect(json['ciphertextDataIntegrityValue']).toBe(hash.digest('base64'));
  });

  test('accept the sizes that the specification requires, and refuse larger ones', async () => {
    const [data, more] = [randomBytes(4_300), randomBytes(8_192)];
    const fields = { plaintext: base64(data), additionalAuthenticatedData: base64(more) };
    const long = { ...METADATA, awsPrincipalArn: `arn:${'a'.repeat(2_044)}`, newer: { more: [1] } };
    const sealed = await kms.onKey('orders', 'encrypt', { ...fields, requestMetadata: long });
    expect(fromBase64(sealed.json['ciphertext'])).toHaveLength(4_300);
    const { additionalAuthenticatedData: bound } = fields;
    const request = toDecrypt(sealed, { additionalAuthenticatedData: bound, newer: 'ignored' });
    const back = await kms.onKey('orders', 'decrypt', request);
    expect(fromBase64(back.json['plaintext'])).toEqual(data);
    for (const bytes of [20_000, 80_000]) {
      const tooLong = { plaintext: base64(randomBytes(bytes)) };
      expect(refusal(await kms.onKey('orders', 'encrypt', tooLong))).toMatch(
        /^501 UnsupportedOperationException: /,
      );
    }
  });

  test('refuse a ciphertext in which anything was changed', async () => {
    const sealed = await kms.onKey('orders', 'encrypt', { plaintext, additionalAuthenticatedData });
    const bound = { additionalAuthenticatedData };
    const other = (name: string): object => {
      const changed = fromBase64(sealed.json[name]);
      changed[0] = (changed[0] ?? 0) ^ 1;
      return { ...bound, [name]: base64(changed) };
    };
    const changes = [
      {},
      { additionalAuthenticatedData: base64('project=rhein') },
      { ...bound, ciphertextMetadata: undefined },
      { ...bound, initializationVector: base64(randomBytes(16)) },
      ...['ciphertext', 'authenticationTag', 'initializationVector', 'ciphertextMetadata'].map(
        other,
      ),
    ];
    for (const change of changes) {
      const answer = await kms.onKey('orders', 'decrypt', toDecrypt(sealed, change));
      expect(refusal(answer)).toMatch(/^400 InvalidCiphertextException: /);
    }
  });

  test('still decrypt old ciphertexts when another key gets the label', async () => {
    const [first, second] = [randomBytes(32), randomBytes(32)];
    await fixture.importKey('rotated', first);
    const old = await kms.onKey('rotated', 'encrypt', { plaintext });
    await fixture.importKey('rotated', second);
    const recent = await kms.onKey('rotated', 'encrypt', { plaintext });
    expect([decryptLocally(old, first, ''), decryptLocally(recent, second, '')]).toEqual([
      'Hello World!',
      'Hello World!',
    ]);
    for (const sealed of [old, recent]) {
      const back = await kms.onKey('rotated', 'decrypt', toDecrypt(sealed));
      expect(back.json['plaintext']).toBe(plaintext);
    }
    // a key with a different id cannot decrypt it, although the user owns both
    const foreign = await kms.onKey('orders', 'decrypt', toDecrypt(old));
    expect(refusal(foreign)).toMatch(/^400 InvalidCiphertextException: /);
  });
});

describe('keys', () => {
  test('have the usages that their attributes allow', async () => {
    await fixture.importKey('reader', randomBytes(32), { given: { decrypt: true, unwrap: true } });
    expect(await kms.onKey('reader', 'metadata')).toEqual({
      status: 200,
      json: { keySpec: 'AES_256', keyUsage: ['DECRYPT', 'UNWRAP'], keyStatus: 'ENABLED' },
    });
    const answer = await kms.onKey('reader', 'encrypt', { plaintext: base64('a') });
    expect(refusal(answer)).toMatch(/^400 InvalidKeyUsageException: /);
    await fixture.importKey('short', randomBytes(16));
    expect((await kms.onKey('short', 'metadata')).json['keySpec']).toBe('AES_128');
    const short = await kms.onKey('short', 'encrypt', { plaintext: base64('a') });
    expect(refusal(short)).toBe('400 InvalidKeyUsageException: The key is not an AES-256 key.');
  });

  test('refuse a Decrypt for their usage before they look at its ciphertext', async () => {
    await fixture.importKey('writer', randomBytes(32));
    const plaintext = base64('a');
    const old = await kms.onKey('writer', 'encrypt', { plaintext });
    const foreign = await kms.onKey('orders', 'encrypt', { plaintext });
    await fixture.importKey('writer', randomBytes(32), { given: { encrypt: true } });
    await fixture.importKey('small', randomBytes(16));
    for (const keyId of ['writer', 'small']) {
      const answer = await kms.onKey(keyId, 'decrypt', toDecrypt(foreign));
      expect(refusal(answer)).toMatch(/^400 InvalidKeyUsageException: /);
    }
    // the older key with that label has its own usage
    expect((await kms.onKey('writer', 'decrypt', toDecrypt(old))).json).toEqual({ plaintext });
  });

  test('can also be found by reference, including keys that other users share', async () => {
    const { cluster } = fixture.hsms;
    const bob = fixture.sessions.get('bob');
    if (!bob) throw new Error('the user bob does not exist');
    const secret = randomBytes(32);
    const id = await fixture.importKey('orders', secret, { user: 'bob' });
    const objects = await cluster.objects.find(bob, [id], newCall());
    const reference = objects[0]?.object.reference ?? '';
    expect(refusal(await kms.onKey(reference, 'metadata'))).toMatch(/^404 KeyNotFoundException/);
    await cluster.objects.change(bob, id, { change: { share: ['alice'] } }, newCall());
    const shared = await eventually(async () => {
      const sealed = await kms.onKey(reference, 'encrypt', { plaintext: base64('shared') });
      return sealed.status === 200 ? sealed : undefined;
    }, 'the key is shared');
    expect(decryptLocally(shared, secret, '')).toBe('shared');
    // Bob's key with the same label does not shadow Alice's key
    const own = await kms.onKey('orders', 'encrypt', { plaintext: base64('own') });
    expect(decryptLocally(own, orders, '')).toBe('own');
  });

  test('become unusable as soon as they are deleted', async () => {
    const id = await fixture.importKey('brief', randomBytes(32));
    const sealed = await kms.onKey('brief', 'encrypt', { plaintext: base64('a') });
    const alice = fixture.sessions.get('alice');
    if (!alice) throw new Error('the user alice does not exist');
    await fixture.hsms.cluster.objects.delete(alice, id, newCall());
    const answer = await kms.onKey('brief', 'decrypt', toDecrypt(sealed));
    expect(refusal(answer)).toMatch(/^404 KeyNotFoundException: .* reference brief\.$/);
  });
});

describe('requests', () => {
  const HEALTH = '/kms/xks/v1/health';
  const health = { requestMetadata: { kmsRequestId: 'any thing', kmsOperation: 'NewOperation' } };

  test('need the right signature, time, service and body', async () => {
    const minutes = (count: number): Date => new Date(Date.now() + count * 60_000);
    expect((await kms.call(HEALTH, health, { date: minutes(-4) })).status).toBe(200);
    expect((await kms.call(HEALTH, health, { date: minutes(4) })).status).toBe(200);
    const wrong = [
      { signed: false },
      { date: minutes(-6) },
      { date: minutes(6) },
      { secretAccessKey: 'x'.repeat(44) },
      { accessKeyId: 'A'.repeat(26) },
      { service: 'kms' },
      { sent: '{}' },
    ];
    for (const options of wrong) {
      const answer = await kms.call(HEALTH, health, options);
      expect(refusal(answer)).toMatch(/^401 AuthenticationFailedException: [ -~]{10,511}$/);
    }
  });

  test('need the exact path of their tenant', async () => {
    const team = await fixture.caller({ uriPath: '/team/a/kms/xks/v1', user: 'bob' });
    expect((await team.call(`/team/a${HEALTH}`, health)).status).toBe(200);
    const paths = [HEALTH, `/team${HEALTH}`, `/team/a${HEALTH}/`, `/team/a${HEALTH}?a=b`, '/a'];
    for (const path of paths) {
      expect(refusal(await team.call(path, health))).toMatch(/^404 InvalidUriPathException: /);
    }
    await fixture.importKey('of-alice', randomBytes(32));
    const other = await team.onKey('of-alice', 'metadata', {}, { prefix: '/team/a' });
    expect(refusal(other)).toMatch(/^404 KeyNotFoundException: /);
  });

  test('must match the schema of the specification', async () => {
    const good = { plaintext: base64('a') };
    const wrong = [
      {},
      { plaintext: '' },
      { plaintext: 'not Base64' },
      { plaintext: 'YQ' },
      { ...good, encryptionAlgorithm: 'AES_CBC' },
      { ...good, ciphertextDataIntegrityValueAlgorithm: 'MD5' },
      { ...good, requestMetadata: { kmsOperation: 'Encrypt' } },
      { ...good, requestMetadata: undefined },
    ];
    for (const fields of wrong) {
      const answer = await kms.onKey('orders', 'encrypt', fields);
      expect(refusal(answer)).toMatch(/^400 ValidationException: /);
    }
    for (const body of ['', '{', '[]', 'null', '"\ud800"']) {
      const answer = await kms.call('/kms/xks/v1/keys/orders/encrypt', body);
      expect(refusal(answer)).toMatch(/^400 ValidationException: /);
    }
  });

  test('are authorized by the policy of their path, except for health checks', async () => {
    const allowed = { Effect: 'Allow', Action: 'xks:Encrypt', Resource: METADATA.kmsKeyArn };
    const policy = JSON.stringify({ Statement: allowed });
    const uriPath = '/strict/kms/xks/v1';
    const strict = await fixture.caller({ uriPath, policy });
    const [prefix, plaintext] = ['/strict', base64('a')];
    expect((await strict.call(`/strict${HEALTH}`, health)).status).toBe(200);
    const sealed = await strict.onKey('orders', 'encrypt', { plaintext }, { prefix });
    expect(sealed.status).toBe(200);
    const refused = await strict.onKey('orders', 'decrypt', toDecrypt(sealed), { prefix });
    expect(refusal(refused)).toMatch(/^403 AccessDeniedException: .* does not allow xks:Decrypt /);
    await fixture.tenants.setPolicy(uriPath, undefined);
    const back = await strict.onKey('orders', 'decrypt', toDecrypt(sealed), { prefix });
    expect(back.json['plaintext']).toBe(plaintext);
  });

  test('are refused immediately while too many are in progress', async () => {
    const socket = new Socket();
    const request = { method: 'POST', url: HEALTH, rawHeaders: [], socket };
    const body = Buffer.from('{}');
    await expect(fixture.proxy.perform({ request, body, isFull: true })).rejects.toMatchObject({
      errorName: 'ThrottlingException',
    });
  });

  test('from load balancers need no signature', async () => {
    for (const path of ['/', '/ping']) {
      const ping = await kms.call(path, {}, { method: 'GET', signed: false });
      expect(ping.status).toBe(200);
    }
    const get = await kms.call(HEALTH, {}, { method: 'GET', signed: false });
    expect(get.status).toBe(405);
  });

  test("are recorded in the audit log under KMS's request id, without their data", async () => {
    const secret = base64('a secret of Alice');
    const requestMetadata = { ...METADATA, kmsRequestId: 'request-of-kms' };
    await kms.onKey('orders', 'encrypt', { plaintext: secret, requestMetadata });
    const line = await eventually(async () => {
      const lines = fixture.auditText().split('\n');
      return lines.find((one) => one.includes('request-of-kms'));
    }, 'the request is in the log');
    expect(JSON.parse(line)).toMatchObject({
      door: 'xks',
      principal: METADATA.awsPrincipalArn,
      action: 'Encrypt',
      resource: 'orders',
    });
    expect(fixture.auditText()).not.toContain(secret);
  });
});

describe('users', () => {
  test('with a wrong password are not retried repeatedly', async () => {
    const wrong = Buffer.from('not-the-password');
    const uriPath = '/wrong/kms/xks/v1';
    const lost = await fixture.caller({ uriPath, user: 'carol', password: wrong });
    for (let count = 0; count < 8; count += 1) {
      const answer = await lost.onKey('orders', 'metadata', {}, { prefix: '/wrong' });
      expect(refusal(answer)).toMatch(/^400 InvalidStateException: .* cannot log in/);
    }
  });

  test('are not locked by an outdated password, however often it is tried', async () => {
    const { cluster } = fixture.hsms;
    const password = () => Promise.resolve('an-earlier-password');
    // as after each restart, and on each machine
    for (let count = 0; count < LIMITS.hsm_login_failures_max; count += 1) {
      using user = new KeyUser({ cluster, username: 'bob', password });
      const login = user.session(newCall());
      await expect(login).rejects.toMatchObject({ code: 'HsmCredentialsRefused' });
    }
    cluster.logout(await cluster.login('bob', PASSWORD));
  });

  /** Creates a user with a key and a path of its own. */
  async function addTenant(user: string) {
    const session = await fixture.addUser(user);
    await fixture.importKey('orders', orders, { user });
    const uriPath = `/${user}/kms/xks/v1`;
    const caller = await fixture.caller({ uriPath, user });
    const ask = () => caller.onKey('orders', 'metadata', {}, { prefix: `/${user}` });
    expect((await ask()).status).toBe(200);
    return { session, uriPath, ask };
  }

  test('log in again with a new password', async () => {
    const { session, uriPath, ask } = await addTenant('dave');
    const password = 'another-password';
    const change = { username: 'dave', role: 'crypto-user', password } as const;
    await session.runOnEach('user-change-password', change);
    expect(refusal(await ask())).toMatch(/^400 InvalidStateException: /);
    await fixture.tenants.create({ uriPath, user: 'dave', password: Buffer.from(password) }, 0);
    expect((await ask()).status).toBe(200);
  });

  test('try a refused password again after the user has changed', async () => {
    const { session, ask } = await addTenant('erin');
    const user = { username: 'erin', role: 'crypto-user' } as const;
    await changePassword(session, { ...user, password: 'for-a-moment' });
    expect(refusal(await ask())).toMatch(/^400 InvalidStateException: /);
    await changePassword(session, { ...user, password: PASSWORD });
    expect((await ask()).status).toBe(200);
  });
});

describe('HSMs', () => {
  interface HsmRow {
    readonly id: string;
    readonly model: string;
    readonly healthStatus: string;
  }

  async function health(): Promise<readonly HsmRow[]> {
    const requestMetadata = { kmsRequestId: 'a', kmsOperation: 'KmsHealthCheck' };
    const { json } = await kms.call('/kms/xks/v1/health', { requestMetadata });
    return json['ekmFleetDetails'] as readonly HsmRow[];
  }

  const until = (statuses: string): Promise<true> =>
    eventually(async () => {
      const found = (await health()).map(({ healthStatus }) => healthStatus);
      return found.join(' ') === statuses ? true : undefined;
    }, `the HSMs are ${statuses}`);

  /** Sends requests while `disturb` runs, and returns the errors of those that were refused. */
  async function refusedWhile(disturb: () => Promise<unknown>): Promise<readonly string[]> {
    const load = { isOver: false, count: 0 };
    const refused: string[] = [];
    const worker = async (): Promise<void> => {
      while (!load.isOver) {
        const answer = await kms.onKey('orders', 'encrypt', { plaintext: base64('under load') });
        load.count += 1;
        if (answer.status !== 200) refused.push(refusal(answer));
      }
    };
    const workers = Array.from({ length: 8 }, worker);
    const more = async (): Promise<void> => {
      const before = load.count;
      await eventually(
        async () => (load.count > before + 50 ? true : undefined),
        'the proxy works again',
      );
    };
    await more();
    await disturb();
    await more();
    load.isOver = true;
    await Promise.all(workers);
    return refused;
  }

  test('each encrypt and decrypt during a health check', async () => {
    await until('ACTIVE ACTIVE');
    expect(await health()).toEqual(
      fixture.hsms.cluster.members.map(({ id }) => ({
        id,
        model: 'SoftHSM2',
        healthStatus: 'ACTIVE',
      })),
    );
  });

  test('are reported as unavailable as soon as they were paused', async () => {
    const { cluster } = fixture.hsms;
    const [first = ''] = cluster.members.map(({ id }) => id);
    await until('ACTIVE ACTIVE');
    await cluster.setIntent(first, 'pause');
    expect((await health()).at(-1)).toMatchObject({ id: first, healthStatus: 'UNAVAILABLE' });
    await cluster.setIntent(first, 'run');
    await until('ACTIVE ACTIVE');
  });

  test('that hang or die cause no failed requests while another HSM is left', async () => {
    const { cluster } = fixture.hsms;
    const [first = '', second = ''] = cluster.members.map(({ id }) => id);
    onTestFinished(async () => {
      for (const id of [first, second]) await cluster.setIntent(id, 'run');
      await until('ACTIVE ACTIVE');
      for (const user of ['alice', 'bob']) {
        fixture.sessions.set(user, await cluster.login(user, PASSWORD));
      }
    });
    expect(await refusedWhile(() => cluster.setIntent(first, 'pause'))).toEqual([]);
    await until('ACTIVE UNAVAILABLE');
    expect((await health()).at(-1)?.id).toBe(first);
    await cluster.setIntent(first, 'run');
    await until('ACTIVE ACTIVE');
    expect(await refusedWhile(() => cluster.setIntent(second, 'kill'))).toEqual([]);
    await until('ACTIVE UNAVAILABLE');
    expect((await kms.call('/ping', {}, { method: 'GET', signed: false })).status).toBe(200);
    await cluster.setIntent(first, 'kill');
    await until('UNAVAILABLE UNAVAILABLE');
    expect((await kms.call('/ping', {}, { method: 'GET', signed: false })).status).toBe(503);
    const answer = await kms.onKey('orders', 'encrypt', { plaintext: base64('a') });
    expect(refusal(answer)).toBe('500 InternalException: No HSM is active.');
  });
});
