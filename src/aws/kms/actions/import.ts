import { applyRule, noteBreach } from '../../../auth/enforcement.js';
import { joinParts } from '../../../core/commit.js';
import { completionPart } from '../../../core/completion.js';
import { materialLabel } from '../../../core/cryptography/material-ids.js';
import { isKeyspanError, KeyspanError } from '../../../core/errors.js';
import { ExplainedError } from '../../../core/errors/explained-error.js';
import type { MaterialId } from '../../../core/ids.js';
import { LIMITS } from '../../../core/limits.js';
import {
  canUnwrap,
  isPairSpec,
  MODULUS_BYTES,
  type RsaSpec,
  type UnwrappedKey,
} from '../../../core/vault.js';
import type { KmsParams } from '../../../protocol/aws/kms.js';
import { findAuthorized } from '../access/authorize.js';
import type { ImportTerms } from '../tokens/import-tokens.js';
import { invalid, isSymmetric, unsupported, toVaultKeyKind } from '../formats/key-spec.js';
import {
  simulatedSeconds,
  simulatedSecondsAfter,
  isReplica,
  type StoredKey,
  type MaterialRecord,
} from '../records/records.js';
import type { KmsActions, KmsResponse, KmsContext, KmsRequest } from '../requests/request.js';
import {
  changeMaterialPart,
  destroyMaterialPart,
  findPendingMaterial,
  forgetMaterialPart,
  rememberPart,
} from '../keys/imported-materials.js';
import { requireOrigin, requireState } from '../keys/key.js';
import { commitPrepared, isHeld, unwrappedMaterialId } from '../keys/materials.js';
import { relatedKeys } from '../keys/related-keys.js';
import { takeWrappingKey } from '../keys/wrapping-keys.js';

export const IMPORT_ACTIONS = {
  GetParametersForImport: {
    scope: 'own key',
    states: 'import',
    quota: 1,
    logs: ['WrappingAlgorithm', 'WrappingKeySpec'],
    // it creates a wrapping key
    needsLeader: true,
    run: getParametersForImport,
  },
  ImportKeyMaterial: {
    scope: 'own key',
    states: 'import',
    quota: 15,
    logs: ['ExpirationModel', 'ImportType', 'KeyMaterialDescription', 'ValidTo'],
    decrypts: true,
    run: importKeyMaterial,
  },
  DeleteImportedKeyMaterial: {
    scope: 'own key',
    states: 'any',
    quota: 15,
    run: deleteImportedKeyMaterial,
  },
} satisfies KmsActions;

/** Maps the wrapping algorithms of the KMS API to HSM mechanisms. */
const MECHANISMS = {
  RSAES_OAEP_SHA_1: { name: 'rsa-oaep', hash: 'sha1' },
  RSAES_OAEP_SHA_256: { name: 'rsa-oaep', hash: 'sha256' },
  RSA_AES_KEY_WRAP_SHA_1: { name: 'rsa-aes', hash: 'sha1' },
  RSA_AES_KEY_WRAP_SHA_256: { name: 'rsa-aes', hash: 'sha256' },
} as const;
type Supported = keyof typeof MECHANISMS;
const isSupported = (algorithm: string): algorithm is Supported =>
  Object.hasOwn(MECHANISMS, algorithm);

/**
 * Returns a public wrapping key from the HSMs, and a token for importing material wrapped with it.
 */
async function getParametersForImport(
  kms: KmsContext,
  request: KmsRequest<'GetParametersForImport'>,
): Promise<KmsResponse> {
  const { WrappingAlgorithm: algorithm, WrappingKeySpec: spec } = request.params;
  const key = findAuthorized(kms, request, {
    keys: () => [
      ['kms:WrappingAlgorithm', [algorithm]],
      ['kms:WrappingKeySpec', [spec]],
    ],
  });
  requireOrigin(key, 'EXTERNAL');
  requireState(key, request.rules);
  if (algorithm === 'SM2PKE') throw unsupported(`WrappingAlgorithm ${algorithm}`);
  if (spec === 'SM2') throw unsupported('WrappingKeySpec SM2');
  if (!isSupported(algorithm) || !canWrap(key, algorithm, spec)) {
    throw invalid(
      `Wrapping algorithm ${algorithm} and wrapping key spec ${spec} cannot be used to import a ` +
        `${key.spec} key.`,
    );
  }
  if (key.spec === 'ECC_NIST_EDWARDS25519' && isSmallestOaep(algorithm, spec)) {
    const subject = `wrapping Ed25519 material with ${algorithm} and ${spec}`;
    noteBreach(request.call, { rule: 'ed25519-wrapping', subject });
  }
  const vault = kms.vaults.own(key.region);
  const { hsmKey, publicKey } = await takeWrappingKey(kms, { vault, spec }, key, request.call);
  const validTo = simulatedSecondsAfter(LIMITS.kms_import_token_days, kms.clock);
  const token = { key: key.path, vault: vault.id, wrappingKey: hsmKey, spec, algorithm, validTo };
  return {
    KeyId: key.arn,
    ImportToken: kms.importTokens.issue(token),
    PublicKey: publicKey,
    ParametersValidTo: validTo,
  };
}

const isSmallestOaep = (algorithm: Supported, wrapping: RsaSpec): boolean =>
  MECHANISMS[algorithm].name === 'rsa-oaep' && wrapping === 'RSA_2048';

/**
 * RSA with AES wraps only private keys. Plain RSA-OAEP cannot wrap an RSA private key, and with
 * RSA_2048 it cannot wrap a P-521 key either (API reference).
 */
function canWrap(key: StoredKey, algorithm: Supported, wrapping: RsaSpec): boolean {
  if (MECHANISMS[algorithm].name === 'rsa-aes') return isPairSpec(toVaultKeyKind(key).spec);
  if (key.spec === 'ECC_NIST_P521') return !isSmallestOaep(algorithm, wrapping);
  return !key.spec.startsWith('RSA_');
}

/**
 * Imports or reimports key material. The material is in plaintext only inside HSMs. As on AWS, the
 * import enables the key, even if it was disabled.
 */
async function importKeyMaterial(
  kms: KmsContext,
  request: KmsRequest<'ImportKeyMaterial'>,
): Promise<KmsResponse> {
  const { params, call } = request;
  const key = findImportable(kms, request);
  const validTo = readValidTo(kms, params);
  const terms = kms.importTokens.read(params.ImportToken, key, simulatedSeconds(kms.clock));
  const unwrapped = await unwrap(kms, request, key, terms);
  const id = unwrappedMaterialId(key.id, unwrapped);
  // keep an existing HSM key, because requests in flight may be using it
  const isPresent = isHeld(kms.records.material(key, id));
  if (isPresent) unwrapped.abandon();
  const response = { KeyId: key.arn, ...(isSymmetric(key) && { KeyMaterialId: id }) };
  await commitPrepared(kms, call, isPresent ? [] : [unwrapped], () => {
    // the key may have changed while the HSMs were working
    const now = findImportable(kms, request);
    const known = kms.records.material(now, id);
    if (isHeld(known) !== isPresent) throw new KeyspanError('StoreConflict');
    requireExpected(kms, now, id, params);
    if (unwrapped.isMultiPrime) applyPrimesRule(kms, request, known);
    const { publicKey } = unwrapped;
    const held = known?.hsmKey ? known : { vault: terms.vault, hsmKey: unwrapped.id, publicKey };
    const createdAt = known?.createdAt ?? simulatedSeconds(kms.clock);
    const imported = buildImportedFields(now, known, params, validTo);
    const to = { ...known, ...held, id, key: now.id, createdAt, imported };
    const changes = { state: 'Enabled', currentMaterial: now.currentMaterial ?? id } as const;
    return joinParts(
      changeMaterialPart(kms, now, { id, to }, changes),
      rememberPart(known ? [] : relatedKeys(kms.records, now), [to]),
      completionPart(call, response),
    );
  });
  await kms.step?.('import.done');
  return response;
}

/**
 * A key can always get its own material back, or what it has encrypted would be lost.
 * @throws InvalidCiphertextException for new material, if the rule is enforced
 */
function applyPrimesRule(
  { identities }: KmsContext,
  request: KmsRequest<'ImportKeyMaterial'>,
  known: MaterialRecord | undefined,
): void {
  const subject = 'an imported RSA key has more than two primes';
  const violation = { rule: 'multi-prime-key', subject } as const;
  if (known) return noteBreach(request.call, violation);
  const refuse = (reason: string): Error =>
    new ExplainedError('InvalidCiphertextException', reason);
  applyRule(identities, request, violation, refuse);
}

type ImportParams = KmsParams<'ImportKeyMaterial'>;

/**
 * Returns when the material expires, in whole seconds, or undefined if it never does.
 * @throws ValidationException
 */
function readValidTo(
  { clock }: KmsContext,
  { ExpirationModel = 'KEY_MATERIAL_EXPIRES', ValidTo }: ImportParams,
): number | undefined {
  if (ExpirationModel === 'KEY_MATERIAL_DOES_NOT_EXPIRE') {
    if (ValidTo === undefined) return undefined;
    throw invalid(`A validTo date cannot be set if the ExpirationModel is ${ExpirationModel}`);
  }
  if (ValidTo === undefined) {
    throw invalid(`A validTo date must be set if the ExpirationModel is ${ExpirationModel}`);
  }
  const validTo = Math.floor(ValidTo);
  if (validTo <= simulatedSeconds(clock)) throw invalid('ValidTo must be in the future');
  const days = LIMITS.kms_material_validity_max_days;
  if (validTo <= simulatedSecondsAfter(days, clock)) return validTo;
  throw invalid(`ValidTo must be less than ${days} days in the future`);
}

function findImportable(kms: KmsContext, request: KmsRequest<'ImportKeyMaterial'>): StoredKey {
  const { ExpirationModel, ValidTo } = request.params;
  const key = findAuthorized(kms, request, {
    // unlike most condition keys, these are absent if the parameter is omitted
    keys: () => [
      ...(ExpirationModel ? [['kms:ExpirationModel', [ExpirationModel]] as const] : []),
      ...(ValidTo === undefined ? [] : [['kms:ValidTo', [String(ValidTo)]] as const]),
    ],
  });
  requireOrigin(key, 'EXTERNAL');
  requireState(key, request.rules);
  requireMaterialParams(key, request.params);
  return key;
}

/**
 * Only symmetric encryption keys can have several materials, and only a primary key can add one.
 * @throws ValidationException
 */
function requireMaterialParams(key: StoredKey, params: ImportParams): void {
  const given = {
    importType: params.ImportType,
    keyMaterialDescription: params.KeyMaterialDescription,
    keyMaterialId: params.KeyMaterialId,
  };
  const [field] = Object.entries(given).find(([, value]) => value !== undefined) ?? [];
  if (!isSymmetric(key) && field !== undefined) throw symmetricOnly(field, key);
  const isNew = given.importType === 'NEW_KEY_MATERIAL';
  if (isNew && given.keyMaterialId !== undefined) {
    throw invalid('Input parameter keyMaterialId cannot be used with NEW_KEY_MATERIAL importType.');
  }
  if (!isReplica(key)) return;
  if (isNew) {
    throw invalid(
      'Input parameter ImportType NEW_KEY_MATERIAL cannot be used on replica Multi-Region keys',
    );
  }
  if (given.keyMaterialDescription !== undefined) {
    throw invalid('Key material description can only be specified on primary Multi-Region keys');
  }
}

const symmetricOnly = (field: string, { spec }: StoredKey): KeyspanError =>
  invalid(`Input parameter ${field} cannot be used with ${spec} imported keys.`);

const WRAPPING_KEY_GONE =
  'The HSMs no longer have the wrapping key of this import token. Get new parameters with ' +
  'GetParametersForImport, and encrypt the key material with the new public key.';

/**
 * Lets an HSM open the material.
 * @throws InvalidCiphertextException
 */
async function unwrap(
  kms: KmsContext,
  { params, call }: KmsRequest<'ImportKeyMaterial'>,
  key: StoredKey,
  { vault: id, wrappingKey, spec, algorithm }: ImportTerms,
): Promise<UnwrappedKey> {
  const data = params.EncryptedKeyMaterial;
  if (!isSupported(algorithm)) throw unsupported(`WrappingAlgorithm ${algorithm}`);
  const mechanism = MECHANISMS[algorithm];
  const size = MODULUS_BYTES[spec];
  const hasValidLength = mechanism.name === 'rsa-oaep' ? data.length === size : data.length > size;
  if (!hasValidLength) {
    const reason = `${data.length} bytes cannot be the result of ${algorithm} under an ${spec} key`;
    throw data.length > size
      ? new ExplainedError('ValidationException', reason, 'Invalid encrypted key size.')
      : new ExplainedError('InvalidCiphertextException', reason);
  }
  const vault = kms.vaults.byId(id);
  if (!canUnwrap(vault)) throw new KeyspanError('VaultUnsupported');
  if (vault.hasLost?.(wrappingKey))
    throw new KeyspanError('KeyUnavailableException', WRAPPING_KEY_GONE);
  const wrapped = { wrappingKey, mechanism, data, label: materialLabel(key.id) };
  try {
    return await vault.unwrapKey(toVaultKeyKind(key), wrapped, call);
  } catch (error) {
    if (isKeyspanError(error, 'VaultDataInvalid')) {
      throw new ExplainedError('InvalidCiphertextException', error.message);
    }
    // the wrapping key was lost and replaced, or it expired while the simulated clock was ahead
    if (!isKeyspanError(error, 'VaultKeyMissing')) throw error;
    throw new KeyspanError('ExpiredImportTokenException', WRAPPING_KEY_GONE);
  }
}

/**
 * Checks that the key can accept this material: as its first material, as a reimport, or as new
 * material for its next rotation.
 * @throws IncorrectKeyMaterialException, KMSInvalidStateException
 */
function requireExpected(
  { records }: KmsContext,
  key: StoredKey,
  id: MaterialId,
  { ImportType, KeyMaterialId }: ImportParams,
): void {
  const isKnown = records.material(key, id) !== undefined;
  const type = ImportType ?? (key.currentMaterial ? 'EXISTING_KEY_MATERIAL' : 'NEW_KEY_MATERIAL');
  const isNew = type === 'NEW_KEY_MATERIAL';
  if (isKnown && isNew) {
    throw new ExplainedError(
      'IncorrectKeyMaterialException',
      'the material is not new to this key',
      `Key material (id: ${id}) being imported as NEW_KEY_MATERIAL is already associated with ` +
        `KMS key ${key.arn}.`,
    );
  }
  if (!isKnown && !isNew) {
    const expected = KeyMaterialId ?? key.currentMaterial;
    throw unexpectedMaterial(expected, 'this key was given other material before');
  }
  if (KeyMaterialId !== undefined && KeyMaterialId !== id) {
    throw unexpectedMaterial(KeyMaterialId, `the material has the id ${id}`);
  }
  const pending = findPendingMaterial(records, key);
  if (isKnown || !pending) return;
  throw new KeyspanError(
    'KMSInvalidStateException',
    `New key material (id: ${id}) cannot be imported into KMS key ${key.arn}, because another ` +
      `key material (id: ${pending.id}) is pending rotation.`,
  );
}

/** @param expected absent for a key that has never had material */
function unexpectedMaterial(expected: string | undefined, reason: string): KeyspanError {
  const id = expected === undefined ? '' : ` (${expected})`;
  const message = `Imported key material does not have the expected identifier${id}.`;
  return new ExplainedError('IncorrectKeyMaterialException', reason, message);
}

/** Builds the `imported` field of a material's record. */
function buildImportedFields(
  key: StoredKey,
  known: MaterialRecord | undefined,
  { KeyMaterialDescription }: ImportParams,
  validTo: number | undefined,
): NonNullable<MaterialRecord['imported']> {
  const description = KeyMaterialDescription ?? known?.imported?.description;
  const isPending = known ? known.imported?.isPending : key.currentMaterial !== undefined;
  return {
    ...(description !== undefined && { description }),
    ...(validTo !== undefined && { validTo }),
    ...(isPending && { isPending }),
  };
}

/**
 * Destroys imported material on every HSM. It can be imported again. As on AWS, deleting material
 * that is already gone succeeds.
 */
async function deleteImportedKeyMaterial(
  kms: KmsContext,
  request: KmsRequest<'DeleteImportedKeyMaterial'>,
): Promise<KmsResponse> {
  const { params, call } = request;
  const key = findAuthorized(kms, request);
  requireOrigin(key, 'EXTERNAL');
  const given = params.KeyMaterialId as MaterialId | undefined;
  if (given && !isSymmetric(key)) throw symmetricOnly('keyMaterialId', key);
  const id = given ?? key.currentMaterial;
  const material = id && kms.records.material(key, id);
  if (given && !material) {
    throw invalid(`Key material (id: ${given}) has never been imported into KMS key ${key.arn}.`);
  }
  const response = { KeyId: key.arn, ...(id && isSymmetric(key) && { KeyMaterialId: id }) };
  if (material?.imported?.isPending && !isReplica(key)) {
    await kms.records.change(call, await forgetMaterialPart(kms, key, material.id), response);
  } else if (material?.hsmKey) {
    await kms.records.change(call, await destroyMaterialPart(kms, key, material), response);
  }
  return response;
}
