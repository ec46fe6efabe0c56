// Helpers that create keys with imported material on software vaults, as a key's owner would.
import type { KmsFixture } from './kms-fixture.js';
import { wrapMaterial } from './wrapped-material.js';

const DAY_MS = 86_400_000;
export const FOREVER = { ExpirationModel: 'KEY_MATERIAL_DOES_NOT_EXPIRE' };
const WrappingAlgorithm = 'RSAES_OAEP_SHA_256';
export const WRAPPING = { WrappingAlgorithm, WrappingKeySpec: 'RSA_2048' };

export const emptyKey = (
  at: KmsFixture,
  params: object = {},
): ReturnType<KmsFixture['createKey']> => at.createKey({ Origin: 'EXTERNAL', ...params });

/** The parameters of ImportKeyMaterial for this material. */
export async function wrapped(
  at: KmsFixture,
  KeyId: string,
  material: Uint8Array,
): Promise<{ KeyId: string; ImportToken: Uint8Array; EncryptedKeyMaterial: Uint8Array }> {
  const request = { KeyId, ...WRAPPING };
  const { PublicKey, ImportToken } = await at.call('GetParametersForImport', request);
  const EncryptedKeyMaterial = wrapMaterial(PublicKey, WrappingAlgorithm, material);
  return { KeyId, ImportToken, EncryptedKeyMaterial };
}

/** @returns the id of the material */
export async function importInto(
  at: KmsFixture,
  KeyId: string,
  material: Uint8Array,
  params: object = FOREVER,
): Promise<string> {
  const request = { ...(await wrapped(at, KeyId, material)), ...params };
  return (await at.call('ImportKeyMaterial', request)).KeyMaterialId;
}

export const fetchMetadata = async (at: KmsFixture, KeyId: string): Promise<object> =>
  (await at.call('DescribeKey', { KeyId })).KeyMetadata;

export const expiresIn = (at: KmsFixture, days: number): { readonly ValidTo: number } => ({
  ValidTo: Math.floor((at.time.simulated + days * DAY_MS) / 1_000),
});

/** The number of HSM keys in the vaults' ledger. */
export const ledgerSize = async ({ store }: KmsFixture): Promise<number> =>
  (await store.range('ledger/')).entries.length;
