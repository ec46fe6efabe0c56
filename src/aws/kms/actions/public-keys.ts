import { KeyspanError } from '../../../core/errors.js';
import { detectPairSpec, extractPublicKeyBits } from '../../../core/cryptography/spki.js';
import { ExplainedError } from '../../../core/errors/explained-error.js';
import { authorizeKey } from '../access/authorize.js';
import { algorithmFields } from '../formats/key-spec.js';
import type { KmsActions, KmsResponse, KmsContext, KmsRequest } from '../requests/request.js';
import { requirePairVault } from '../keys/encryption.js';
import { requireState, requireUse } from '../keys/key.js';
import { findKey } from '../keys/key-lookup.js';
import { currentMaterial, getVault } from '../keys/materials.js';
import { verifyRecipient, secretField, withRecipient } from '../recipients/recipient.js';
import { dryRun } from './dry-run.js';

export const PUBLIC_KEY_ACTIONS = {
  GetPublicKey: { scope: 'any key', states: 'public-key', quota: 2_000, run: getPublicKey },
  DeriveSharedSecret: {
    scope: 'any key',
    states: 'use',
    quota: 'asymmetric',
    logs: ['KeyAgreementAlgorithm'],
    run: deriveSharedSecret,
  },
} satisfies KmsActions;

/** Works even if no HSM is in service, because the public key is in the key's record. */
async function getPublicKey(
  kms: KmsContext,
  request: KmsRequest<'GetPublicKey'>,
): Promise<KmsResponse> {
  const { key, alias } = findKey(kms.records, request, request.params.KeyId);
  authorizeKey(kms, request, key, { alias });
  requireState(key, request.rules);
  const { publicKey } = currentMaterial(kms, key);
  if (!publicKey) {
    const message = `${key.arn} key spec is ${key.spec} which is not valid for this operation.`;
    throw new KeyspanError('UnsupportedOperationException', message, { awsMessage: '' });
  }
  return {
    KeyId: key.arn,
    PublicKey: publicKey,
    CustomerMasterKeySpec: key.spec,
    KeySpec: key.spec,
    KeyUsage: key.usage,
    ...algorithmFields(key),
  };
}

/** Runs ECDH. The secret is the x-coordinate of the shared point. */
async function deriveSharedSecret(
  kms: KmsContext,
  request: KmsRequest<'DeriveSharedSecret'>,
): Promise<KmsResponse> {
  const { params, call } = request;
  const { KeyAgreementAlgorithm: algorithm } = params;
  const { key, alias } = findKey(kms.records, request, params.KeyId);
  const recipient = verifyRecipient(kms, request);
  const condition = ['kms:KeyAgreementAlgorithm', [algorithm]] as const;
  authorizeKey(kms, request, key, { alias, keys: () => withRecipient(recipient, [condition]) });
  requireUse(key, request, 'KEY_AGREEMENT', algorithm);
  if (detectPairSpec(params.PublicKey) !== key.spec) {
    const reason = `PublicKey is not a SubjectPublicKeyInfo of spec ${key.spec} in DER`;
    throw new ExplainedError('ValidationException', reason);
  }
  const material = currentMaterial(kms, key);
  const vault = requirePairVault(getVault(kms, material));
  const secret = await vault.agree(material.hsmKey, extractPublicKeyBits(params.PublicKey), call);
  if (params.DryRun) throw dryRun(secret);
  request.used = key;
  return {
    KeyId: key.arn,
    ...secretField(recipient, 'SharedSecret', secret),
    KeyAgreementAlgorithm: algorithm,
    KeyOrigin: key.origin,
  };
}
