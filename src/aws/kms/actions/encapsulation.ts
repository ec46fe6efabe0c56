import { ciphertextBytes, type MlKemSet } from '../../../core/cryptography/post-quantum.js';
import { KeyspanError } from '../../../core/errors.js';
import { canEncapsulate, type KemVault } from '../../../core/vault.js';
import { authorizeKey } from '../access/authorize.js';
import type { StoredKey } from '../records/records.js';
import type { KmsActions, KmsResponse, KmsContext, KmsRequest } from '../requests/request.js';
import { requireUse } from '../keys/key.js';
import { findKey } from '../keys/key-lookup.js';
import { currentMaterial, getVault, type HeldMaterial } from '../keys/materials.js';
import { dryRun } from './dry-run.js';

export const ENCAPSULATION_ACTIONS = {
  Encapsulate: { scope: 'any key', states: 'use', quota: 'asymmetric', run: encapsulate },
  Decapsulate: {
    scope: 'any key',
    states: 'use',
    quota: 'asymmetric',
    decrypts: true,
    run: decapsulate,
  },
} satisfies KmsActions;

async function encapsulate(
  kms: KmsContext,
  request: KmsRequest<'Encapsulate'>,
): Promise<KmsResponse> {
  const { key, material, vault } = kemKey(kms, request);
  const { secret, ciphertext } = await vault.encapsulate(material.hsmKey, request.call);
  if (request.params.DryRun) throw dryRun(secret);
  request.used = key;
  return {
    KeyId: key.arn,
    SharedSecret: secret,
    SharedSecretCiphertextBlob: ciphertext,
    EncapsulationAlgorithm: request.params.EncapsulationAlgorithm,
  };
}

/** Any ciphertext of the right length yields a secret (implicit rejection, FIPS 203). */
async function decapsulate(
  kms: KmsContext,
  request: KmsRequest<'Decapsulate'>,
): Promise<KmsResponse> {
  const { key, material, vault } = kemKey(kms, request);
  const { SharedSecretCiphertextBlob, EncapsulationAlgorithm } = request.params;
  requireCiphertextLength(key, SharedSecretCiphertextBlob);
  const { hsmKey } = material;
  const secret = await vault.decapsulate(hsmKey, SharedSecretCiphertextBlob, request.call);
  if (request.params.DryRun) throw dryRun(secret);
  request.used = key;
  return { KeyId: key.arn, SharedSecret: secret, EncapsulationAlgorithm };
}

/** @throws InvalidCiphertextException */
function requireCiphertextLength({ spec }: StoredKey, { length }: Uint8Array): void {
  const expected = ciphertextBytes(spec as MlKemSet);
  if (length === expected) return;
  throw new KeyspanError(
    'InvalidCiphertextException',
    `SharedSecretCiphertextBlob length mismatch for ${spec} KeySpec: expected ${expected} bytes, ` +
      `got ${length} bytes.`,
  );
}

interface KemKey {
  readonly key: StoredKey;
  readonly material: HeldMaterial;
  readonly vault: KemVault;
}

function kemKey(kms: KmsContext, request: KmsRequest<'Encapsulate' | 'Decapsulate'>): KemKey {
  const { params } = request;
  const { EncapsulationAlgorithm: algorithm } = params;
  const { key, alias } = findKey(kms.records, request, params.KeyId);
  const keys = (): [string, string[]][] => [['kms:EncapsulationAlgorithm', [algorithm]]];
  authorizeKey(kms, request, key, { alias, keys });
  requireUse(key, request, 'ENCAPSULATE_DECAPSULATE', algorithm);
  const material = currentMaterial(kms, key);
  const vault = getVault(kms, material);
  if (!canEncapsulate(vault)) throw new KeyspanError('VaultUnsupported');
  return { key, material, vault };
}
