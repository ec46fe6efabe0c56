import { KeyspanError } from '../../../core/errors.js';
import { ExplainedError } from '../../../core/errors/explained-error.js';
import type { HashName } from '../../../core/cryptography/hashes.js';
import { canMac, type MacInput, type MacVault } from '../../../core/vault.js';
import type { KmsParams } from '../../../protocol/aws/kms.js';
import { authorizeKey } from '../access/authorize.js';
import type { StoredKey } from '../records/records.js';
import type { KmsActions, KmsResponse, KmsContext, KmsRequest } from '../requests/request.js';
import { requireUse } from '../keys/key.js';
import { findKey } from '../keys/key-lookup.js';
import { diagnoseMac } from '../keys/mac-diagnosis.js';
import { currentMaterial, getVault, type HeldMaterial } from '../keys/materials.js';
import { dryRun } from './dry-run.js';

export const MAC_ACTIONS = {
  GenerateMac: { scope: 'any key', states: 'use', quota: 'symmetric', run: generateMac },
  VerifyMac: { scope: 'any key', states: 'use', quota: 'symmetric', run: verifyMac },
} satisfies KmsActions;

const HASHES: Readonly<Record<KmsParams<'GenerateMac'>['MacAlgorithm'], HashName>> = {
  HMAC_SHA_224: 'sha224',
  HMAC_SHA_256: 'sha256',
  HMAC_SHA_384: 'sha384',
  HMAC_SHA_512: 'sha512',
};

async function generateMac(
  kms: KmsContext,
  request: KmsRequest<'GenerateMac'>,
): Promise<KmsResponse> {
  const { key, material, vault, input } = macKey(kms, request);
  const { params, call } = request;
  const mac = await vault.mac(material.hsmKey, input, call);
  if (params.DryRun) throw dryRun();
  request.used = key;
  return { KeyId: key.arn, Mac: mac, MacAlgorithm: params.MacAlgorithm };
}

async function verifyMac(kms: KmsContext, request: KmsRequest<'VerifyMac'>): Promise<KmsResponse> {
  const { key, material, vault, input } = macKey(kms, request);
  const { params, call } = request;
  const check = { ...input, mac: params.Mac };
  if (!(await vault.verifyMac(material.hsmKey, check, call))) {
    const reason = await diagnoseMac(check, vault.verifyMac.bind(vault, material.hsmKey), call);
    // AWS returns no message here
    throw new ExplainedError('KMSInvalidMacException', reason);
  }
  if (params.DryRun) throw dryRun();
  request.used = key;
  return { KeyId: key.arn, MacValid: true, MacAlgorithm: params.MacAlgorithm };
}

interface MacKey {
  readonly key: StoredKey;
  readonly material: HeldMaterial;
  readonly vault: MacVault;
  readonly input: MacInput;
}

function macKey(kms: KmsContext, request: KmsRequest<'GenerateMac' | 'VerifyMac'>): MacKey {
  const { params } = request;
  const { MacAlgorithm, Message: data } = params;
  const { key, alias } = findKey(kms.records, request, params.KeyId);
  authorizeKey(kms, request, key, { alias, keys: () => [['kms:MacAlgorithm', [MacAlgorithm]]] });
  requireUse(key, request, 'GENERATE_VERIFY_MAC', MacAlgorithm);
  const material = currentMaterial(kms, key);
  const vault = getVault(kms, material);
  if (!canMac(vault)) throw new KeyspanError('VaultUnsupported');
  return { key, material, vault, input: { hash: HASHES[MacAlgorithm], data } };
}
