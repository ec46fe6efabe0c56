import { keyArn, parseArn } from '../../../core/arn.js';
import { wipe } from '../../../core/bytes.js';
import { KeyspanError } from '../../../core/errors.js';
import { ExplainedError } from '../../../core/errors/explained-error.js';
import { DeniedError } from '../../../auth/policies/denials/denial-advice.js';
import { formatUndisclosedDenial } from '../../../auth/policies/denial.js';
import { missingField, validationError } from '../../codecs/parser.js';
import { authorizeKey, OF_CIPHERTEXT } from '../access/authorize.js';
import { parseCiphertext, type ParsedCiphertext } from '../formats/ciphertext.js';
import { wasConvertedToText } from '../keys/ciphertext-diagnosis.js';
import { requireUse } from '../keys/key.js';
import {
  findCiphertextKey,
  findKey,
  MissingKeyError,
  type FoundKey,
  type LookupContext,
} from '../keys/key-lookup.js';
import { describeAbsentKey } from '../keys/region-diagnosis.js';
import { invalid, isSymmetric } from '../formats/key-spec.js';
import {
  reencryptData,
  open,
  openSource,
  requirePlaintextFits,
  seal,
  sealTarget,
} from '../keys/encryption.js';
import type { StoredKey } from '../records/records.js';
import type { KmsActions, KmsResponse, KmsContext, KmsRequest } from '../requests/request.js';
import { invalidCiphertext } from '../requests/vault-errors.js';
import { verifyRecipient, secretField } from '../recipients/recipient.js';
import { checkContexts, checkFailedContext } from './context-rule.js';
import { dryRun } from './dry-run.js';

export const ENCRYPTION_ACTIONS = {
  Encrypt: {
    scope: 'any key',
    states: 'use',
    quota: 'symmetric',
    defaults: { EncryptionAlgorithm: 'SYMMETRIC_DEFAULT' },
    run: encrypt,
  },
  Decrypt: {
    scope: 'any key',
    states: 'use',
    quota: 'symmetric',
    defaults: { EncryptionAlgorithm: 'SYMMETRIC_DEFAULT' },
    decrypts: true,
    run: decrypt,
  },
  ReEncrypt: {
    scope: 'any key',
    states: 'use',
    quota: 'symmetric',
    logs: [
      'DestinationEncryptionAlgorithm',
      'DestinationEncryptionContext',
      'DestinationKeyId',
      'SourceEncryptionAlgorithm',
      'SourceEncryptionContext',
      'SourceKeyId',
    ],
    defaults: {
      SourceEncryptionAlgorithm: 'SYMMETRIC_DEFAULT',
      DestinationEncryptionAlgorithm: 'SYMMETRIC_DEFAULT',
    },
    decrypts: true,
    run: reEncrypt,
  },
} satisfies KmsActions;

/** Wipes the request's plaintext afterwards. */
async function encrypt(kms: KmsContext, request: KmsRequest<'Encrypt'>): Promise<KmsResponse> {
  const { params, call } = request;
  try {
    const { key, alias } = findKey(kms.records, request, params.KeyId);
    const encryptionContext = params.EncryptionContext;
    const encryptionAlgorithm = params.EncryptionAlgorithm ?? 'SYMMETRIC_DEFAULT';
    authorizeKey(kms, request, key, { alias, encryptionContext, encryptionAlgorithm });
    requireUse(key, request, 'ENCRYPT_DECRYPT', encryptionAlgorithm);
    const method = { algorithm: encryptionAlgorithm, context: encryptionContext };
    const target = sealTarget(kms, key, method);
    checkContexts(kms, request, { wanted: encryptionContext });
    requirePlaintextFits(target, params.Plaintext.length);
    const blob = await seal(target, params.Plaintext, call);
    if (params.DryRun) throw dryRun();
    request.used = key;
    return {
      CiphertextBlob: blob,
      KeyId: key.arn,
      EncryptionAlgorithm: encryptionAlgorithm,
    };
  } finally {
    wipe(params.Plaintext);
  }
}

async function decrypt(kms: KmsContext, request: KmsRequest<'Decrypt'>): Promise<KmsResponse> {
  const { params, call } = request;
  const source = findSource(kms, request, {
    permission: 'Decrypt',
    blob: params.CiphertextBlob,
    keyId: params.KeyId,
    keyField: 'keyId',
    algorithm: params.EncryptionAlgorithm,
    ignored: ignoresCiphertext(params),
  });
  const { key, alias, isOfCiphertext } = source;
  const encryptionContext = params.EncryptionContext;
  const encryptionAlgorithm = params.EncryptionAlgorithm ?? 'SYMMETRIC_DEFAULT';
  const recipient = verifyRecipient(kms, request);
  const details = { alias, encryptionContext, encryptionAlgorithm, isOfCiphertext };
  authorizeKey(kms, request, key, recipient ? { ...details, keys: () => recipient.keys } : details);
  requireSourceKey(source, request, encryptionAlgorithm);
  checkContexts(kms, request, { stored: encryptionContext });
  if (source.ignored) throw dryRun();
  const method = { algorithm: encryptionAlgorithm, context: encryptionContext };
  const opened = openSource(kms, source, method);
  let plaintext: Uint8Array;
  try {
    plaintext = await open(opened, call);
  } catch (error) {
    checkFailedContext(kms, request, encryptionContext, error);
    throw error;
  }
  if (params.DryRun) throw dryRun(plaintext);
  request.used = key;
  return {
    KeyId: key.arn,
    ...secretField(recipient, 'Plaintext', plaintext),
    EncryptionAlgorithm: encryptionAlgorithm,
    ...(isSymmetric(key) && !recipient && { KeyMaterialId: opened.material.id }),
  };
}

async function reEncrypt(kms: KmsContext, request: KmsRequest<'ReEncrypt'>): Promise<KmsResponse> {
  const { params, caller, call } = request;
  const source = findSource(kms, request, {
    permission: 'ReEncryptFrom',
    blob: params.CiphertextBlob,
    keyId: params.SourceKeyId,
    keyField: 'sourceKeyId',
    algorithm: params.SourceEncryptionAlgorithm,
    ignored: ignoresCiphertext(params),
  });
  const from = source.key;
  const lookup = { caller, action: 'ReEncryptTo' };
  const { key: to, alias } = findKey(kms.records, lookup, params.DestinationKeyId);
  const reEncryptOnSameKey = from.arn === to.arn;
  const fromAlgorithm = params.SourceEncryptionAlgorithm ?? 'SYMMETRIC_DEFAULT';
  const toAlgorithm = params.DestinationEncryptionAlgorithm ?? 'SYMMETRIC_DEFAULT';
  const fromDetails = {
    permission: 'ReEncryptFrom',
    alias: source.alias,
    isOfCiphertext: source.isOfCiphertext,
    encryptionContext: params.SourceEncryptionContext,
    encryptionAlgorithm: fromAlgorithm,
    reEncryptOnSameKey,
  };
  const toDetails = {
    permission: 'ReEncryptTo',
    alias,
    encryptionContext: params.DestinationEncryptionContext,
    encryptionAlgorithm: toAlgorithm,
    reEncryptOnSameKey,
  };
  authorizeKey(kms, request, from, fromDetails, { key: to, details: toDetails });
  authorizeKey(kms, request, to, toDetails);
  requireSourceKey(source, request, fromAlgorithm);
  requireUse(to, request, 'ENCRYPT_DECRYPT', toAlgorithm);
  const method = { algorithm: toAlgorithm, context: params.DestinationEncryptionContext };
  const target = sealTarget(kms, to, method);
  checkContexts(kms, request, { stored: params.SourceEncryptionContext, wanted: method.context });
  if (source.ignored) throw dryRun();
  const opened = openSource(kms, source, {
    algorithm: fromAlgorithm,
    context: params.SourceEncryptionContext,
  });
  // for a key in an external key store, only the proxy knows the length of the plaintext
  const isExternal = from.origin === 'EXTERNAL_KEY_STORE';
  if (source.ciphertext && !isExternal)
    requirePlaintextFits(target, source.ciphertext.ciphertext.length);
  const blob = await reencryptData(opened, target, call).catch((error: unknown) => {
    checkFailedContext(kms, request, params.SourceEncryptionContext, error);
    throw error;
  });
  if (params.DryRun) throw dryRun();
  request.used = to;
  request.usedSource = from;
  return {
    CiphertextBlob: blob,
    SourceKeyId: from.arn,
    KeyId: to.arn,
    SourceEncryptionAlgorithm: fromAlgorithm,
    DestinationEncryptionAlgorithm: toAlgorithm,
    ...(isSymmetric(from) && { SourceKeyMaterialId: opened.material.id }),
    ...(isSymmetric(to) && { DestinationKeyMaterialId: target.material.id }),
  };
}

const INCORRECT_KEY =
  'The key ID in the request does not identify a CMK that can perform this operation.';

/**
 * Like `requireUse`, but first checks that a symmetric ciphertext is readable and names this key.
 * @throws the errors of `requireUse`; IncorrectKeyException, InvalidCiphertextException
 */
function requireSourceKey(
  { key, blob, ciphertext, ignored, namesOtherRegion }: CiphertextSource,
  request: KmsRequest<'Decrypt' | 'ReEncrypt'>,
  algorithm: string,
): void {
  if (namesOtherRegion) {
    const reason = `the ARN names another region. In this region, the key is ${key.arn}`;
    throw new ExplainedError('IncorrectKeyException', reason, INCORRECT_KEY);
  }
  if (algorithm === 'SYMMETRIC_DEFAULT' && !ciphertext && !ignored) {
    if (isSymmetric(key)) throw invalidCiphertext();
    const reason =
      `the encryption algorithm is ${algorithm}, which is the default, ` +
      `but the key's spec is ${key.spec}`;
    throw new ExplainedError('InvalidCiphertextException', reason);
  }
  if (!blob || !ciphertext || ciphertext.keyId === key.id) {
    return requireUse(key, request, 'ENCRYPT_DECRYPT', algorithm);
  }
  if (wasConvertedToText(blob)) throw invalidCiphertext();
  throw new KeyspanError('IncorrectKeyException', INCORRECT_KEY);
}

/** The ciphertext to decrypt, and its key. */
interface CiphertextSource extends FoundKey {
  readonly blob: Uint8Array | undefined;
  readonly ciphertext: ParsedCiphertext | undefined;
  readonly ignored: boolean;
  /** whether the key is identified by the ciphertext rather than by the request */
  readonly isOfCiphertext: boolean;
  /** whether the request names the same multi-Region key in another region */
  readonly namesOtherRegion?: true;
}

/**
 * @throws NotFoundException, AccessDeniedException, InvalidCiphertextException, ValidationException
 */
function findSource(
  kms: KmsContext,
  { caller }: KmsRequest<'Decrypt' | 'ReEncrypt'>,
  given: {
    readonly permission: string;
    readonly blob: Uint8Array | undefined;
    readonly keyId: string | undefined;
    readonly keyField: string;
    readonly algorithm: string | undefined;
    readonly ignored: boolean;
  },
): CiphertextSource {
  const { blob, keyId, ignored, algorithm = 'SYMMETRIC_DEFAULT' } = given;
  if (!ignored && !blob) throw validationError([missingField('ciphertextBlob')]);
  if (ignored && keyId === undefined) throw validationError([missingField(given.keyField)]);
  const ciphertext = blob && !ignored ? parseCiphertext(blob, kms.records) : undefined;
  const lookup = { caller, action: given.permission };
  const common = { blob, ciphertext, ignored };
  if (keyId !== undefined) {
    const key = ciphertext?.keyId === keyId ? otherAccountsKey(kms, lookup, ciphertext) : undefined;
    if (key) return { key, ...common, isOfCiphertext: true };
    const related = ciphertext && findRelatedKey(kms, lookup, ciphertext, keyId);
    if (related) return { key: related, ...common, isOfCiphertext: true, namesOtherRegion: true };
    return { ...findNamedSource(kms, lookup, keyId, ciphertext), ...common, isOfCiphertext: false };
  }
  if (!ciphertext && algorithm !== 'SYMMETRIC_DEFAULT') {
    const reason =
      'an RSA ciphertext does not name its key. Pass KeyId, or SourceKeyId to ReEncrypt';
    throw new ExplainedError('ValidationException', reason, 'KeyId must not be null');
  }
  if (!blob || !ciphertext) throw invalidCiphertext();
  const key = findCiphertextKey(kms.records, lookup, ciphertext);
  if (key) return { key, ...common, isOfCiphertext: true };
  throw wasConvertedToText(blob) ? invalidCiphertext() : unknownSource(kms, lookup, ciphertext);
}

/** Like `findKey`, but a missing key is the wrong one if the ciphertext names another. */
function findNamedSource(
  { records }: KmsContext,
  lookup: LookupContext,
  keyId: string,
  ciphertext: ParsedCiphertext | undefined,
): FoundKey {
  try {
    return findKey(records, lookup, keyId);
  } catch (error) {
    const isWrong =
      ciphertext && error instanceof MissingKeyError && !error.isAbout(ciphertext.keyId);
    if (!isWrong) throw error;
    throw new KeyspanError('IncorrectKeyException', error.message, { awsMessage: INCORRECT_KEY });
  }
}

/** A bare key id refers to the caller's account, unless the ciphertext names the same key. */
function otherAccountsKey(
  kms: KmsContext,
  lookup: LookupContext,
  ciphertext: ParsedCiphertext,
): StoredKey | undefined {
  const key = findCiphertextKey(kms.records, lookup, ciphertext);
  return key?.account === lookup.caller.principal.account ? undefined : key;
}

/** Finds the ciphertext's multi-Region key, if `keyId` is the ARN of that key in another region. */
function findRelatedKey(
  kms: KmsContext,
  lookup: LookupContext,
  ciphertext: ParsedCiphertext,
  keyId: string,
): StoredKey | undefined {
  const region = parseArn(keyId)?.region;
  if (region === undefined || region === lookup.caller.region) return undefined;
  const key = findCiphertextKey(kms.records, lookup, ciphertext);
  return key?.multiRegion && keyId === keyArn(region, key.account, key.id) ? key : undefined;
}

/** Its message does not reveal whether the key was deleted, is elsewhere or never existed. */
function unknownSource(
  { records }: KmsContext,
  { caller, action }: LookupContext,
  { keyId }: ParsedCiphertext,
): KeyspanError {
  const refused = { principal: caller.principal, action: `kms:${action}` };
  const message = formatUndisclosedDenial(refused, OF_CIPHERTEXT);
  const absent = `The key of the ciphertext does not exist in ${caller.region}.`;
  const reason = `${absent} ${describeAbsentKey(records, keyId)}`;
  return new DeniedError('AccessDeniedException', message, reason);
}

/** Whether the request only checks permissions, without a ciphertext (DryRunModifiers). */
function ignoresCiphertext(params: {
  readonly DryRun?: boolean;
  readonly DryRunModifiers?: readonly string[];
}): boolean {
  if (!params.DryRunModifiers?.includes('IGNORE_CIPHERTEXT')) return false;
  if (params.DryRun !== true) throw invalid('DryRunModifiers can only be used with DryRun.');
  return true;
}
