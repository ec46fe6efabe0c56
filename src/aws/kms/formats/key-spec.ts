import { getAwsPartition } from '../../../core/arn.js';
import { KeyspanError } from '../../../core/errors.js';
import { withAwsMessage } from '../../../core/errors/explained-error.js';
import { SYMMETRIC, type VaultKeyKind } from '../../../core/vault.js';
import type { KmsParams } from '../../../protocol/aws/kms.js';
import { ALGORITHMS, type Algorithms } from '../../../protocol/aws/kms-algorithms.js';
import type { KeySpec, KeyUsage } from '../../../protocol/aws/kms-fields.js';

/** For each usage, the KeyMetadata field that lists its algorithms. */
const ALGORITHM_FIELDS = {
  ENCRYPT_DECRYPT: 'EncryptionAlgorithms',
  SIGN_VERIFY: 'SigningAlgorithms',
  GENERATE_VERIFY_MAC: 'MacAlgorithms',
  KEY_AGREEMENT: 'KeyAgreementAlgorithms',
  ENCAPSULATE_DECAPSULATE: 'EncapsulationAlgorithms',
} as const satisfies Record<KeyUsage, string>;

/**
 * Whether an alias can move between two keys (UpdateAlias): all asymmetric keys count as one type.
 */
export const isSameType = (a: SpecAndUsage, b: SpecAndUsage): boolean =>
  a.usage === b.usage && (a.spec === 'SYMMETRIC_DEFAULT') === (b.spec === 'SYMMETRIC_DEFAULT');

/** Whether a key encrypts with AES-256-GCM. Only such keys have several materials. */
export const isSymmetric = ({ spec }: Pick<SpecAndUsage, 'spec'>): boolean =>
  spec === 'SYMMETRIC_DEFAULT';

/** AWS's regions in China lack some of KMS's newer algorithms. */
export const isInChina = ({ region }: { readonly region: string }): boolean =>
  region.startsWith('cn-');

/** The spec and usage of a key. */
export interface SpecAndUsage {
  readonly spec: KeySpec;
  readonly usage: KeyUsage;
}

const getAlgorithms = ({ spec, usage }: SpecAndUsage): readonly string[] =>
  (ALGORITHMS[spec] as Algorithms)[usage] ?? [];

/** The algorithms of a key, as KeyMetadata and GetPublicKey list them. */
export const algorithmFields = (
  key: SpecAndUsage,
): Readonly<Record<string, readonly string[]>> => ({
  [ALGORITHM_FIELDS[key.usage]]: getAlgorithms(key),
});

const PURPOSES = {
  ENCRYPT_DECRYPT: 'decrypt',
  SIGN_VERIFY: 'sign',
  GENERATE_VERIFY_MAC: 'mac',
  KEY_AGREEMENT: 'agree',
  ENCAPSULATE_DECAPSULATE: 'encapsulate',
} as const;

/**
 * The kind of key that a vault must create for a KMS key.
 * @throws UnsupportedOperationException for a spec that Keyspan does not support
 */
export function toVaultKeyKind({ spec, usage }: SpecAndUsage): VaultKeyKind {
  if (spec === 'SYMMETRIC_DEFAULT') return SYMMETRIC;
  if (spec === 'SM2') throw unsupportedSm2('KeySpec');
  return { spec, purpose: PURPOSES[usage] };
}

/**
 * Validates spec, usage and origin of a CreateKey request as AWS does.
 * @throws ValidationException, UnsupportedOperationException
 */
export function readKeyKind(params: KmsParams<'CreateKey'>): SpecAndUsage {
  if (params.KeySpec !== undefined && params.CustomerMasterKeySpec !== undefined) {
    throw invalid(
      'You cannot specify KeySpec and CustomerMasterKeySpec in the same request. ' +
        'CustomerMasterKeySpec is deprecated.',
    );
  }
  const spec = params.KeySpec ?? params.CustomerMasterKeySpec ?? 'SYMMETRIC_DEFAULT';
  const symmetric = spec === 'SYMMETRIC_DEFAULT';
  if (!symmetric && params.KeyUsage === undefined) {
    throw invalid(
      'You must specify a KeyUsage value for all KMS keys except for symmetric encryption keys.',
    );
  }
  const usage = params.KeyUsage ?? 'ENCRYPT_DECRYPT';
  if (getAlgorithms({ spec, usage }).length === 0) {
    throw invalid(`KeyUsage ${usage} is not compatible with KeySpec ${spec}`);
  }
  toVaultKeyKind({ spec, usage });
  checkKeyStore(params, spec);
  return { spec, usage };
}

/**
 * Checks the parameters that keys in custom key stores require and other keys must not have.
 * @throws ValidationException
 */
function checkKeyStore(params: KmsParams<'CreateKey'>, spec: KeySpec): void {
  const { Origin: origin = 'AWS_KMS', CustomKeyStoreId: store, XksKeyId: xksKey } = params;
  const isInStore = origin === 'AWS_CLOUDHSM' || origin === 'EXTERNAL_KEY_STORE';
  if ((origin === 'EXTERNAL_KEY_STORE') !== (xksKey !== undefined)) {
    throw invalid(
      xksKey === undefined
        ? 'An XksKeyId is required to create a KMS key in an external key store.'
        : 'If you specify an XksKeyId, the value of Origin must be EXTERNAL_KEY_STORE',
    );
  }
  if (isInStore && store === undefined) {
    const message = `CustomKeyStoreId is required with Origin ${origin}.`;
    throw invalid(message, 'Please specify Custom Key Store ID');
  }
  if (!isInStore && store !== undefined) {
    throw invalid(
      `CustomKeyStoreId is not valid with Origin ${origin}. Set Origin to AWS_CLOUDHSM, or to ` +
        'EXTERNAL_KEY_STORE for an external key store.',
    );
  }
  if (!isInStore) return;
  if (spec !== 'SYMMETRIC_DEFAULT') throw invalid(describeWrongOrigin(`KeySpec ${spec}`, origin));
  if (params.MultiRegion) throw invalid(describeWrongOrigin('MultiRegion', origin));
}

export const describeWrongOrigin = (what: string, origin: string): string =>
  `${what} is not supported for Origin ${origin}`;

/** @throws InvalidKeyUsageException when the key does not support the algorithm */
export function requireAlgorithm(key: SpecAndUsage, algorithm: string): void {
  if (getAlgorithms(key).includes(algorithm)) return;
  throw new KeyspanError(
    'InvalidKeyUsageException',
    `Algorithm ${algorithm} is incompatible with key spec ${key.spec}.`,
  );
}

/** AWS has SM2 only in China. Elsewhere, it refuses SM2 too. */
export function unsupportedSm2(field: 'KeySpec' | 'DataKeyPairSpec'): KeyspanError {
  const error = unsupported(`${field} SM2`, 'SoftHSM does not implement it');
  if (getAwsPartition() === 'aws-cn') return error;
  return withAwsMessage(error, `${field} SM2 is not supported in this Region`);
}

/** The error for features that Keyspan does not support. */
export const unsupported = (what: string, why?: string): KeyspanError => {
  const message = `${what} is not supported by Keyspan${why ? `: ${why}` : ''}.`;
  return new KeyspanError('UnsupportedOperationException', message);
};

/** @param awsMessage what AWS says in place of the message, if it says less */
export const invalid = (message: string, awsMessage?: string): KeyspanError =>
  new KeyspanError('ValidationException', message, { awsMessage });
