import { createCipheriv } from 'node:crypto';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { CKA, CKM, CKR } from '../../../src/core/pkcs11.js';
import { P11_CALLS } from '../../../src/protocol/p11/calls.js';
import { DirectApplication } from '../../support/pkcs11/direct-application.js';
import { template, type OpenedSession } from '../../support/pkcs11/p11-fixture.js';
import { createAes, SO_PIN, SoftHsmFixture } from '../../support/pkcs11/softhsm-fixture.js';

let fixture: SoftHsmFixture;
beforeAll(async () => {
  fixture = await SoftHsmFixture.start();
});
afterAll(() => fixture[Symbol.asyncDispose]());

const BLOCK = Buffer.alloc(16, 9);
const ENCRYPTED = createCipheriv('aes-128-ecb', Buffer.alloc(16, 1), null).update(BLOCK);

interface Scene extends OpenedSession, Disposable {
  readonly key: number;
  /** encrypts on the HSM's own socket */
  encrypt(options?: { handle?: number; capacity?: number }): Promise<Buffer | number>;
}

async function useDirectly(user: OpenedSession, attributes = {}): Promise<Scene> {
  const key = await createAes(user, 1, attributes);
  const use = [P11_CALLS.C_EncryptInit.id, CKM.AES_ECB, key] as const;
  const direct = new DirectApplication(
    ...(await user.client.call('C_DirectUse', [user.session, ...use])),
  );
  const encrypt: Scene['encrypt'] = (options) =>
    direct.run('C_Encrypt', { type: CKM.AES_ECB }, BLOCK, { handle: key, ...options });
  expect(await encrypt()).toEqual(ENCRYPTED);
  return { ...user, key, encrypt, [Symbol.dispose]: () => direct[Symbol.dispose]() };
}

/** Another application's session, and its handle of the only key. */
async function findElsewhere({ slot }: Scene): Promise<OpenedSession & { key: number }> {
  const other = await fixture.open(slot);
  const [key = 0] = await other.client.find(other.session);
  return { ...other, key };
}

test.each([
  ['a token key', {}],
  ['a sensitive key', { [CKA.SENSITIVE]: true, [CKA.DESTROYABLE]: Buffer.of(0) }],
  ['a key that cannot be copied', { [CKA.COPYABLE]: false }],
  ['a session key', { [CKA.TOKEN]: false }],
])('%s is used directly, and no other key or copy shows', async (_, attributes) => {
  using scene = await useDirectly(await fixture.openNew(), attributes);
  expect(await scene.client.find(scene.session)).toEqual([scene.key]);
  expect(await scene.client.attribute(scene.session, scene.key, CKA.VALUE)).toBeUndefined();
  expect(await scene.encrypt({ handle: await createAes(scene, 2) })).toBe(CKR.FUNCTION_REJECTED);
  expect(await scene.encrypt({ capacity: 1 })).toBe(CKR.FUNCTION_REJECTED);
  expect(await scene.encrypt()).toEqual(ENCRYPTED);
});

test("a working copy has its key's limits, and a session key's ends with its session", async () => {
  const user = await fixture.openNew();
  const attributes = {
    [CKA.TOKEN]: false,
    [CKA.ALLOWED_MECHANISMS]: [CKM.AES_ECB],
    [CKA.DECRYPT]: false,
  };
  using scene = await useDirectly(user, attributes);
  const { client, session, key } = scene;
  const cmac = [P11_CALLS.C_SignInit.id, CKM.AES_CMAC, key] as const;
  await client.call('C_DirectUse', [session, P11_CALLS.C_DecryptInit.id, CKM.AES_ECB, key]);
  using direct = new DirectApplication(...(await client.call('C_DirectUse', [session, ...cmac])));
  const results = [
    await direct.run('C_Decrypt', { type: CKM.AES_ECB }, BLOCK, { handle: key }),
    await direct.run('C_Sign', { type: CKM.AES_CMAC }, BLOCK, { handle: key }),
  ];
  await client.open(user.slot);
  await client.call('C_CloseSession', [session]);
  results.push(await scene.encrypt());
  expect(results).toEqual(results.map(() => CKR.FUNCTION_REJECTED));
});

const REVOCATIONS: Readonly<Record<string, (scene: Scene) => Promise<unknown>>> = {
  'a logout': ({ client, session }) => client.logout(session),
  'the end of the last session': ({ client, session }) => client.call('C_CloseSession', [session]),
  'another application destroying the key': async (scene) => {
    const { client, session, key } = await findElsewhere(scene);
    await client.destroy(session, key);
  },
  'another application forbidding the use': async (scene) => {
    const { client, session, key } = await findElsewhere(scene);
    await client.setAttributes(session, key, template({ [CKA.ENCRYPT]: false }));
  },
  'reinitializing the token': async ({ slot }) =>
    (await fixture.connect()).call('C_InitToken2', [slot, Buffer.from(SO_PIN), 'erased']),
  'deleting the token': async ({ slot }) =>
    fixture.operate('TokenDelete', { serial: (await fixture.findToken(slot))?.serial }),
};

test.each(Object.entries(REVOCATIONS))('%s ends the direct use', async (_, revoke) => {
  using scene = await useDirectly(await fixture.openNew());
  await revoke(scene);
  expect(await scene.encrypt()).toBe(CKR.FUNCTION_REJECTED);
});

test('restoring a snapshot without the key ends the direct use', async () => {
  const user = await fixture.openNew();
  const { id } = await fixture.operate('SnapshotTake');
  using scene = await useDirectly(user);
  await fixture.operate('SnapshotRestore', { id });
  expect(await scene.encrypt()).toBe(CKR.FUNCTION_REJECTED);
});

test('an HSM that was stopped while the key was destroyed refuses what waited for it', async () => {
  using scene = await useDirectly(await fixture.openNew());
  const id = await fixture.signalHost(scene.slot, 'SIGSTOP');
  const { pid } = await fixture.daemon.hsm(id, 'HUNG');
  await scene.client.destroy(scene.session, scene.key);
  const waiting = scene.encrypt();
  process.kill(pid ?? NaN, 'SIGCONT');
  expect(await waiting).toBe(CKR.FUNCTION_REJECTED);
});
