import { aliasArn, getAwsPartition, isAccount, keyArn } from '../../../core/arn.js';
import { KeyspanError } from '../../../core/errors.js';
import { withKind } from '../../../core/errors/detail.js';
import { ExplainedError } from '../../../core/errors/explained-error.js';
import { isKmsKeyId, type KmsKeyId } from '../../../core/ids.js';
import { DeniedError } from '../../../auth/policies/denials/denial-advice.js';
import { formatUndisclosedDenial } from '../../../auth/policies/denial.js';
import type { RecordCache } from '../cache/record-cache.js';
import type { ParsedCiphertext } from '../formats/ciphertext.js';
import type { StoredKey } from '../records/records.js';
import type { KmsCaller, KmsRequest } from '../requests/request.js';

/** A key, with the alias that named it. */
export interface FoundKey {
  readonly key: StoredKey;
  readonly alias?: string;
}

/** The caller of a lookup, and the permission that it needs, without the prefix `kms:`. */
export interface LookupContext {
  readonly caller: KmsCaller;
  readonly action: string;
}

/** The caller's account has no key with a well-formed id. */
export class MissingKeyError extends KeyspanError {
  readonly #id: string;

  constructor(id: string, message: string) {
    super('NotFoundException', message);
    this.#id = id;
  }

  isAbout(id: string): boolean {
    return this.#id === id;
  }
}

/**
 * Resolves a KeyId parameter: an id, a key ARN, an alias name or an alias ARN.
 * @throws NotFoundException with AWS's message; AccessDeniedException for an unknown key in another
 * account
 */
export function findKey(records: RecordCache, lookup: LookupContext, given: string): FoundKey {
  const { caller } = lookup;
  const { account: own } = caller.principal;
  // fast path: most requests name an existing key by its id
  const key = records.key(own, caller.region, given as KmsKeyId);
  if (key) return { key };
  if (looksLikeKeyId(records, given)) return { key: keyById(records, own, lookup, given) };
  if (given.startsWith('alias/')) return keyByAlias(records, own, caller, given);
  const seeded = findByFreeArn(records, caller, given);
  if (seeded) return seeded;
  const { account, resource } = splitArn(lookup, given);
  if (resource.startsWith('alias/')) return keyByAlias(records, account, caller, resource);
  return { key: keyById(records, account, lookup, resource.slice('key/'.length)) };
}

/**
 * Like `findKey`, for actions that take no alias.
 * @throws InvalidArnException for an alias; NotFoundException, AccessDeniedException
 */
export function findKeyById(
  records: RecordCache,
  request: Pick<KmsRequest, 'action' | 'caller' | 'resource' | 'rules'>,
  given: string,
): StoredKey {
  const { caller, action, rules } = request;
  if (isAlias(given)) throw aliasNotSupported(action);
  if (looksLikeKeyId(records, given))
    return keyById(records, caller.principal.account, request, given);
  const seeded = findByFreeArn(records, caller, given);
  if (seeded) return seeded.key;
  const { account, resource } = splitArn(request, given);
  const key = keyById(records, account, request, resource.slice('key/'.length));
  if (account === caller.principal.account || rules.scope === 'any key') return key;
  request.resource ??= key.arn;
  throw undisclosed(request, `${describeAccountLimit(`kms:${action}`)}.`);
}

/** Finds the key of a ciphertext in the caller's region, whichever account owns it. */
export function findCiphertextKey(
  records: RecordCache,
  { caller }: LookupContext,
  { keyId }: ParsedCiphertext,
): StoredKey | undefined {
  const account = records.findKeyAccount(keyId);
  return account === undefined ? undefined : records.key(account, caller.region, keyId);
}

/** Whether a KeyId parameter is the name or the ARN of an alias. */
export const isAlias = (given: string): boolean => /^(arn:.*:)?alias\//.test(given);

/** An id in upper case is well-formed, although it does not name the key with that id. */
const looksLikeKeyId = (records: RecordCache, text: string): text is KmsKeyId =>
  records.isKeyId(text) || isKmsKeyId(text.toLowerCase());

export const describeAccountLimit = (permission: string): string =>
  `${permission} is only allowed within the key's account, regardless of policies`;

const undisclosed = ({ caller, action }: LookupContext, reason: string): KeyspanError =>
  new DeniedError(
    'AccessDeniedException',
    formatUndisclosedDenial({ principal: caller.principal, action: `kms:${action}` }),
    reason,
  );

/** An ARN whose account does not have twelve digits. */
const FREE_ARN = /^arn:aws[a-z-]*:kms:([^:]+):(?!\d{12}:)(\d+):(?:key\/(.+)|(alias\/.+))$/;

/** Only a key that was seeded with such an account is found under it. */
function findByFreeArn(
  records: RecordCache,
  caller: KmsCaller,
  given: string,
): FoundKey | undefined {
  const [, region, arnAccount, id = '', alias] = FREE_ARN.exec(given) ?? [];
  if (region !== caller.region) return undefined;
  const { account } = caller.principal;
  const named = alias === undefined ? undefined : records.effectiveAlias(account, region, alias);
  const key = named ? records.findAliasTarget(named) : records.key(account, region, id as KmsKeyId);
  if (!key || key.arnAccount !== arnAccount) return undefined;
  return alias === undefined ? { key } : { key, alias };
}

/** AWS first splits an ARN without looking at its parts, so `parseArn` would refuse too early. */
const ARN_PARTS = /^arn:([^:]+):([^:]+):([^:]+):([^:]+):(.+)$/;

function splitArn(lookup: LookupContext, given: string): { account: string; resource: string } {
  if (!given.startsWith('arn:')) throw invalidKeyId(given);
  const [, partition, service, region, account = '', resource = ''] = ARN_PARTS.exec(given) ?? [];
  if (region === undefined) {
    throw new ExplainedError('NotFoundException', ARN_FORMAT, `Invalid arn ${given}`);
  }
  if (service !== 'kms' || !/^(key|alias)\//.test(resource)) throw invalidKeyId(given);
  if (partition !== getAwsPartition()) {
    const reason = `the ARN names another partition than ${getAwsPartition()}`;
    throw new ExplainedError('NotFoundException', reason, `Invalid arn ${partition}`);
  }
  const { caller } = lookup;
  if (region !== caller.region) {
    const reason = `the ARN names another region, but the request was sent to ${caller.region}`;
    throw new ExplainedError('NotFoundException', reason, `Invalid arn ${region}`);
  }
  if (!isAccount(account)) {
    throw undisclosed(lookup, "The account in the key's ARN does not have twelve digits.");
  }
  return { account, resource };
}

function keyById(
  records: RecordCache,
  account: string,
  lookup: LookupContext,
  id: string,
): StoredKey {
  if (!looksLikeKeyId(records, id)) {
    // AWS does not put the id in quotes if it is part of an ARN
    throw new ExplainedError('NotFoundException', KEY_ID_FORMATS, `Invalid keyId ${id}`);
  }
  const { principal, region } = lookup.caller;
  const key = records.key(account, region, id);
  if (key) return key;
  const message = `Key '${keyArn(region, account, id)}' does not exist`;
  if (account !== principal.account) throw undisclosed(lookup, `${message}.`);
  throw new MissingKeyError(id, message);
}

function keyByAlias(
  records: RecordCache,
  account: string,
  { region }: KmsCaller,
  name: string,
): FoundKey {
  const alias = records.effectiveAlias(account, region, name);
  const key = alias && records.findAliasTarget(alias);
  if (key) return { key, alias: name };
  throw aliasNotFound(aliasArn(region, account, name));
}

const KEY_ID_FORMATS = "write a key's id or ARN, or an alias with its prefix: alias/NAME";
const ARN_FORMAT = "a key's ARN has the format arn:PARTITION:kms:REGION:ACCOUNT:key/ID";
const invalidKeyId = (given: string): KeyspanError =>
  new ExplainedError('NotFoundException', KEY_ID_FORMATS, `Invalid keyId '${given}'`);
const aliasNotSupported = (action: string): KeyspanError =>
  new ExplainedError(
    'InvalidArnException',
    `${action} needs the key's id or ARN, which DescribeKey returns for an alias`,
    'Key Aliases are not supported for this operation.',
    { kind: 'alias-not-allowed' },
  );
export const aliasNotFound = (arn: string): KeyspanError =>
  new KeyspanError('NotFoundException', `Alias ${arn} is not found.`, withKind('unknown-alias'));
