import { CKA, CKK, CKM } from '../../../src/core/pkcs11.js';
import { requireBytes } from './p11-client.js';
import { template, type OpenedSession } from './p11-fixture.js';

export type Values = Parameters<typeof template>[0];

export const ML_KEM = { type: CKM.ML_KEM };
/** The template of a shared secret whose value can be read. */
export const READABLE: Values = { [CKA.KEY_TYPE]: CKK.GENERIC_SECRET, [CKA.SENSITIVE]: false };

/** ML-KEM in one session. */
export function kemClient({ client, session }: Pick<OpenedSession, 'client' | 'session'>) {
  return {
    generate: (publicKey: Values = {}, privateKey: Values = {}) =>
      client.generateKeyPair(
        session,
        { type: CKM.ML_KEM_KEY_PAIR_GEN },
        {
          publicKey: template({ [CKA.PARAMETER_SET]: 1, ...publicKey }),
          privateKey: template(privateKey),
        },
      ),
    async encapsulate(key: number, values = READABLE) {
      const [output, secret] = await client.call('C_EncapsulateKey', [
        session,
        ML_KEM,
        key,
        template(values),
        2_000,
      ]);
      return { ciphertext: requireBytes(output), secret };
    },
    decapsulate: async (key: number, ciphertext: Uint8Array, values = READABLE) =>
      (
        await client.call('C_DecapsulateKey', [session, ML_KEM, key, template(values), ciphertext])
      )[0],
    read: (key: number) => client.readValue(session, key),
  };
}
