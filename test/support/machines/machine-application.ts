import { basename } from 'node:path';
import { onTestFinished } from 'vitest';
import { CKA, CKM } from '../../../src/core/pkcs11.js';
import { P11_CALLS } from '../../../src/protocol/p11/calls.js';
import { P11_DIALECT } from '../../../src/protocol/p11/wire.js';
import { DirectApplication } from '../pkcs11/direct-application.js';
import { P11Client } from '../pkcs11/p11-client.js';
import { template } from '../pkcs11/p11-fixture.js';
import type { Machine } from './machines.js';

export const TEXT = Buffer.from('sixteen bytes!!!');
const ECB = { type: CKM.AES_ECB };

/** A PKCS #11 application that is logged in on a machine until the test ends. */
export async function openApplication(on: Machine, pin?: string) {
  const { cryptoUser } = await on.operate('Credentials');
  const client = await P11Client.connect(on.started.endpoints.pkcs11, { offer: P11_DIALECT });
  onTestFinished(() => client.close());
  const [slot = 0] = await client.slots();
  const session = await client.open(slot);
  await client.login(session, pin ?? `${cryptoUser?.username}:${cryptoUser?.password}`);
  const find = (label: string) => client.find(session, template({ [CKA.LABEL]: label }));
  const generate = (label: string, isToken = true) => {
    const given = { [CKA.LABEL]: label, [CKA.TOKEN]: isToken, [CKA.VALUE_LEN]: 32 };
    const usage = { [CKA.ENCRYPT]: true, [CKA.DECRYPT]: true };
    return client.generateKey(session, { type: CKM.AES_KEY_GEN }, template({ ...given, ...usage }));
  };
  const use = async (key = 0) => Buffer.from(await client.encrypt(session, ECB, key, TEXT));
  /** Asks for a direct connection to an HSM, as Keyspan's module does. */
  const bypass = async (handle = 0) => {
    const init = P11_CALLS.C_EncryptInit.id;
    const permit = await client.call('C_DirectUse', [session, init, ECB.type, handle]);
    const [socket = '', ticket = ''] = permit.map((value) => value.trim());
    const direct = new DirectApplication(socket, ticket);
    onTestFinished(() => direct[Symbol.dispose]());
    return {
      hsm: basename(socket, '.app'),
      use: () => direct.run('C_Encrypt', ECB, TEXT, { handle }),
    };
  };
  return { client, session, find, generate, use, bypass };
}
