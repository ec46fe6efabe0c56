import { ecdsaToDer } from '../../../core/cryptography/der.js';
import { ExplainedError } from '../../../core/errors/explained-error.js';
import type { SignInput } from '../../../core/vault.js';
import type { KmsParams } from '../../../protocol/aws/kms.js';
import { authorizeKey } from '../access/authorize.js';
import type { StoredKey } from '../records/records.js';
import type { KmsActions, KmsResponse, KmsContext, KmsRequest } from '../requests/request.js';
import { diagnoseSignature } from '../keys/signature-diagnosis.js';
import { signInput, toRawSignature } from '../keys/signing.js';
import { requirePairVault } from '../keys/encryption.js';
import { requireUse } from '../keys/key.js';
import { findKey } from '../keys/key-lookup.js';
import { currentMaterial, getVault, type HeldMaterial } from '../keys/materials.js';
import { dryRun } from './dry-run.js';

const defaults = { MessageType: 'RAW' } as const;

export const SIGNATURE_ACTIONS = {
  Sign: { scope: 'any key', states: 'use', quota: 'asymmetric', defaults, run: sign },
  Verify: { scope: 'any key', states: 'use', quota: 'asymmetric', defaults, run: verify },
} satisfies KmsActions;

async function sign(kms: KmsContext, request: KmsRequest<'Sign'>): Promise<KmsResponse> {
  const { key, material, input } = signingKey(kms, request);
  const vault = requirePairVault(getVault(kms, material));
  const signature = await vault.sign(material.hsmKey, input, request.call);
  if (request.params.DryRun) throw dryRun();
  request.used = key;
  return {
    KeyId: key.arn,
    Signature: input.scheme.name === 'ecdsa' ? ecdsaToDer(signature) : signature,
    SigningAlgorithm: request.params.SigningAlgorithm,
  };
}

async function verify(kms: KmsContext, request: KmsRequest<'Verify'>): Promise<KmsResponse> {
  const { key, material, input } = signingKey(kms, request);
  const { params, call } = request;
  const signature = toRawSignature(key, input, params.Signature);
  const vault = requirePairVault(getVault(kms, material));
  const isValid = signature && (await vault.verify(material.hsmKey, { ...input, signature }, call));
  if (!isValid) {
    const failed = { key, input, signature: params.Signature };
    const reason = await diagnoseSignature(failed, vault.verify.bind(vault, material.hsmKey), call);
    // AWS returns no message here
    throw new ExplainedError('KMSInvalidSignatureException', reason);
  }
  if (params.DryRun) throw dryRun();
  request.used = key;
  return { KeyId: key.arn, SignatureValid: true, SigningAlgorithm: params.SigningAlgorithm };
}

interface SigningKey {
  readonly key: StoredKey;
  readonly material: HeldMaterial;
  readonly input: SignInput;
}

function signingKey(kms: KmsContext, request: KmsRequest<'Sign' | 'Verify'>): SigningKey {
  const { params } = request;
  const { key, alias } = findKey(kms.records, request, params.KeyId);
  authorizeKey(kms, request, key, { alias, keys: () => conditionKeys(params) });
  requireUse(key, request, 'SIGN_VERIFY', params.SigningAlgorithm);
  return { key, material: currentMaterial(kms, key), input: signInput(key, params) };
}

const conditionKeys = (params: KmsParams<'Sign'>): [string, string[]][] => [
  ['kms:SigningAlgorithm', [params.SigningAlgorithm]],
  ['kms:MessageType', [params.MessageType ?? 'RAW']],
];
