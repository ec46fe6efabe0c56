import { applyRule, noteBreach } from '../../../auth/enforcement.js';
import { joinParts } from '../../../core/commit.js';
import { completionPart } from '../../../core/completion.js';
import { materialLabel } from '../../../core/cryptography/material-ids.js';
import { ERRORS, isKeyspanError, KeyspanError } from '../../../core/errors.js';
import { ExplainedError } from '../../../core/errors/explained-error.js';
import type { MaterialId } from '../../../core/ids.js';
import { LIMITS } from '../../../core/limits.js';
import { canUnwrap, MODULUS_BYTES, type RsaSpec, type UnwrappedKey } from '../../../core/vault.js';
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
  rememberPart,
} from '../keys/imported-materials.js';
import { requireOrigin, requireState } from '../keys/key.js';
import { commitPrepared, isHeld, unwrappedMaterialId } from '../keys/materials.js';
import { relatedKeys } from '../keys/related-keys.js';
import { currentWrappingKey } from '../keys/wrapping-keys.js';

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
  if (!isSupported(algorithm)) throw unsupported(`WrappingAlgorithm ${algorithm}`);
  if (spec === 'SM2') throw unsupported('WrappingKeySpec SM2');
  requireWrappable(key, algorithm, spec);
  const vault = kms.vaults.own(key.region);
  const { hsmKey, publicKey } = await currentWrappingKey(kms, vault, spec, request.call);
  const validTo = simulatedSecondsAfter(LIMITS.kms_import_token_days, kms.clock);
  const token = { key: key.path, vault: vault.id, wrappingKey: hsmKey, spec, algorithm, validTo };
  return {
    KeyId: key.arn,
    ImportToken: kms.importTokens.issue(token),
    PublicKey: publicKey,
    ParametersValidTo: validTo,
  };
}

/**
 * Plain RSA-OAEP cannot wrap an RSA private key, and with RSA_2048 it cannot wrap a P-521 key
 * either (API reference).
 * @throws ValidationException
 */
function requireWrappable({ spec }: StoredKey, algorithm: Supported, wrapping: RsaSpec): void {
  if (MECHANISMS[algorithm].name === 'rsa-aes') return;
  const isTooLong =
    spec.startsWith('RSA_') || (spec === 'ECC_NIST_P521' && wrapping === 'RSA_2048');
  if (!isTooLong) return;
  throw invalid(
    `Algorithm ${algorithm} and wrapping key spec ${wrapping} cannot encrypt key material of ` +
      `key spec ${spec}.`,
  );
}

/** Imports or reimports key material. The material is in plaintext only inside HSMs. */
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
    const changes = now.currentMaterial ? {} : { currentMaterial: id };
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
 * Returns when the material expires, or undefined if it never does.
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
  const days = LIMITS.kms_material_validity_max_days;
  const isInRange =
    ValidTo > simulatedSeconds(clock) && ValidTo <= simulatedSecondsAfter(days, clock);
  if (isInRange) return ValidTo;
  throw invalid(`The validTo date must be in the future, and at most ${days} days ahead`);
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

/** Only symmetric encryption keys can have several materials. */
function requireMaterialParams(key: StoredKey, params: ImportParams): void {
  const { ImportType, KeyMaterialDescription, KeyMaterialId } = params;
  const given = Object.entries({ ImportType, KeyMaterialDescription, KeyMaterialId });
  const [field] = given.find(([, value]) => value !== undefined) ?? [];
  if (!isSymmetric(key) && field !== undefined) throw unsupportedField(field, key);
  if (ImportType === 'NEW_KEY_MATERIAL' && KeyMaterialId !== undefined) {
    throw invalid('You cannot specify a KeyMaterialId with ImportType NEW_KEY_MATERIAL.');
  }
}

const unsupportedField = (field: string, { spec }: StoredKey): KeyspanError =>
  new KeyspanError(
    'UnsupportedOperationException',
    `${field} is not supported for key spec ${spec}.`,
  );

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
    throw new ExplainedError('ValidationException', reason, 'Invalid encrypted key size.');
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
  { ImportType, KeyMaterialId = id }: ImportParams,
): void {
  const isKnown = records.material(key, id) !== undefined;
  const type = ImportType ?? (key.currentMaterial ? 'EXISTING_KEY_MATERIAL' : 'NEW_KEY_MATERIAL');
  const isNew = type === 'NEW_KEY_MATERIAL';
  if (isKnown && isNew) throw incorrectMaterial('the material is not new to this key');
  if (!isKnown && !isNew) throw incorrectMaterial('this key was given other material before');
  if (KeyMaterialId !== id) throw incorrectMaterial(`the material has the id ${id}`);
  if (!isKnown && isReplica(key)) {
    throw incorrectMaterial('new material must be imported into the primary key first');
  }
  const pending = records.materials(key).find(({ imported }) => imported?.isPending);
  if (isKnown || !pending) return;
  throw new KeyspanError(
    'KMSInvalidStateException',
    `New key material (id: ${id}) cannot be imported into KMS key ${key.arn}, because another ` +
      `key material (id: ${pending.id}) is pending rotation.`,
  );
}

const incorrectMaterial = (reason: string): KeyspanError =>
  new ExplainedError('IncorrectKeyMaterialException', reason, ERRORS.IncorrectKeyMaterialException);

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

/** Destroys imported material on every HSM. It can be imported again. */
async function deleteImportedKeyMaterial(
  kms: KmsContext,
  request: KmsRequest<'DeleteImportedKeyMaterial'>,
): Promise<KmsResponse> {
  const { params, call } = request;
  const key = findAuthorized(kms, request);
  requireOrigin(key, 'EXTERNAL');
  const given = params.KeyMaterialId as MaterialId | undefined;
  if (given && !isSymmetric(key)) throw unsupportedField('KeyMaterialId', key);
  const id = given ?? key.currentMaterial;
  const material = id && kms.records.material(key, id);
  if (given && !material) {
    const message = `Key material '${given}' does not exist in ${key.arn}`;
    throw new KeyspanError('NotFoundException', message);
  }
  const response = { KeyId: key.arn, ...(id && isSymmetric(key) && { KeyMaterialId: id }) };
  // a no-op, as in AWS
  if (!material?.hsmKey) return response;
  await kms.records.change(call, await destroyMaterialPart(kms, key, material), response);
  return response;
}
