import { aliasArn, parseArn } from '../../../core/arn.js';
import { joinParts, type CommitPart } from '../../../core/commit.js';
import { KeyspanError } from '../../../core/errors.js';
import { LIMITS } from '../../../core/limits.js';
import type { QuotaItem } from '../../../store/quotas.js';
import { KEYSPACE } from '../../../store/keyspace.js';
import { authorizeAccount, authorizeAlias } from '../access/authorize.js';
import { requireState } from '../keys/key.js';
import { keyUnchanged } from '../keys/key-change.js';
import { aliasNotFound, findKeyById, isAlias } from '../keys/key-lookup.js';
import { invalid, isSameType } from '../formats/key-spec.js';
import type { PageRequest } from '../cache/record-cache.js';
import { listedAliases, type ListedAlias } from './managed-keys.js';
import { paginate, readAliasMarker } from '../keys/pagination.js';
import {
  simulatedSeconds,
  encodeAlias,
  type StoredAlias,
  type StoredKey,
} from '../records/records.js';
import type { KmsActions, KmsResponse, KmsContext, KmsRequest } from '../requests/request.js';

export const ALIAS_ACTIONS = {
  CreateAlias: { scope: 'own key', states: 'attach', quota: 5, run: createAlias },
  UpdateAlias: {
    scope: 'own key',
    // of the new target; the state of the old one does not matter
    states: 'attach',
    quota: 5,
    run: updateAlias,
  },
  DeleteAlias: { scope: 'own key', states: 'any', quota: 15, run: deleteAlias },
  ListAliases: { scope: 'account', states: 'any', quota: 500, run: listAliases },
} satisfies KmsActions;

const LIST_LIMIT = 50;
const PREFIX = 'alias/';
const RESERVED = 'alias/aws/';

/**
 * Checks the name of an alias that may exist already. Homes and seeds can have one whose reserved
 * prefix is in another case, so that passes.
 * @throws ValidationException, InvalidAliasNameException, NotAuthorizedException
 */
export function checkAliasName(name: string): void {
  requirePrefix(name);
  requireUnreserved(name);
}

function requirePrefix(name: string): void {
  if (!name.startsWith(PREFIX)) {
    throw invalid(
      'Alias must start with the prefix "alias/". Please see ' +
        'https://docs.aws.amazon.com/kms/latest/developerguide/kms-alias.html',
    );
  }
  if (name === PREFIX) throw new KeyspanError('InvalidAliasNameException');
}

function requireUnreserved(name: string): void {
  if (!name.startsWith(RESERVED)) return;
  const message = `The alias name for a customer managed CMK cannot begin with ${RESERVED}.`;
  throw new KeyspanError('NotAuthorizedException', message);
}

/**
 * The API's pattern allows colons, but AWS rejects them. Existing aliases with a colon still work.
 */
function requireNoColon(name: string): void {
  if (name.includes(':')) throw invalid(`${name} contains invalid characters for an alias`);
}

/**
 * Finds the target of an alias. It must be a key, not another alias, in the caller's account and
 * region.
 */
function findTarget(
  kms: KmsContext,
  request: KmsRequest<'CreateAlias' | 'UpdateAlias'>,
): StoredKey {
  const { principal } = request.caller;
  const given = request.params.TargetKeyId;
  if (isAlias(given)) throw invalid('Aliases must refer to keys. Not aliases');
  if ((parseArn(given)?.account ?? principal.account) !== principal.account) {
    throw new KeyspanError('NotFoundException', `Key '${given}' does not exist`);
  }
  return findKeyById(kms.records, request, given);
}

async function createAlias(
  kms: KmsContext,
  request: KmsRequest<'CreateAlias'>,
): Promise<KmsResponse> {
  const { caller } = request;
  const { account } = caller.principal;
  const name = request.params.AliasName;
  requirePrefix(name);
  requireNoColon(name);
  const key = findTarget(kms, request);
  const arn = aliasArn(caller.region, account, name);
  authorizeAlias(kms, request, arn, [key]);
  requireUnreserved(name.toLowerCase());
  requireState(key, request.rules);
  if (kms.records.alias(account, caller.region, name)) {
    const message = `An alias with the name ${arn} already exists`;
    throw new KeyspanError('AlreadyExistsException', message);
  }
  const part = joinParts(putAlias(kms, key, name), keyUnchanged(key));
  const path = KEYSPACE.kmsAlias(account, caller.region, name);
  await kms.records.quotas.add(aliasQuota(kms, key, path), (turn) =>
    kms.records.change(request.call, joinParts(part, turn)),
  );
  kms.faults?.keys?.noteCreated('alias', arn, request.call.requestId);
  return {};
}

/** The part of a commit that creates an alias. */
export function putAlias(
  kms: KmsContext,
  key: Pick<StoredKey, 'account' | 'region' | 'id'>,
  name: string,
): CommitPart {
  const path = KEYSPACE.kmsAlias(key.account, key.region, name);
  const now = simulatedSeconds(kms.clock);
  const value = encodeAlias({ name, target: key.id, createdAt: now, updatedAt: now });
  return {
    compares: [{ key: path, modRevision: null }],
    writes: [{ op: 'put', key: path, value }],
  };
}

/** The part of a commit that points an alias to another key. */
export function retargetAlias(kms: KmsContext, alias: StoredAlias, key: StoredKey): CommitPart {
  const { name, createdAt } = alias;
  const updatedAt = simulatedSeconds(kms.clock);
  const value = encodeAlias({ name, target: key.id, createdAt, updatedAt });
  return {
    compares: [{ key: alias.path, modRevision: alias.modRevision }],
    writes: [{ op: 'put', key: alias.path, value }],
  };
}

/** The part of a commit that deletes an alias, unless it has been changed in the meantime. */
export const removeAlias = ({ path, modRevision }: StoredAlias): CommitPart => ({
  compares: [{ key: path, modRevision }],
  writes: [{ op: 'delete', key: path }],
});

/** The quota of aliases per key. */
function aliasQuota({ records }: KmsContext, key: StoredKey, path: string): QuotaItem {
  const max = LIMITS.kms_aliases_per_key_max;
  return {
    kind: `aliases of ${key.path}`,
    path,
    max,
    count: () => records.findAliases(key).length,
    isCounted: (one) => records.findAliases(key).some((alias) => alias.path === one),
    exceeded: () => {
      const message = `A KMS key can have at most ${max} aliases: ${key.arn}`;
      return new KeyspanError('LimitExceededException', message);
    },
  };
}

function findAlias(
  kms: KmsContext,
  request: KmsRequest<'UpdateAlias' | 'DeleteAlias'>,
): StoredAlias {
  const { principal, region } = request.caller;
  const name = request.params.AliasName;
  checkAliasName(name);
  const alias = kms.records.alias(principal.account, region, name);
  if (alias) return alias;
  throw aliasNotFound(aliasArn(region, principal.account, name));
}

async function updateAlias(
  kms: KmsContext,
  request: KmsRequest<'UpdateAlias'>,
): Promise<KmsResponse> {
  const alias = findAlias(kms, request);
  const former = kms.records.findAliasTarget(alias);
  const key = findTarget(kms, request);
  authorizeAlias(kms, request, alias.arn, former ? [former, key] : [key]);
  requireState(key, request.rules);
  if (former && !isSameType(former, key)) {
    throw invalid(`Alias ${alias.arn} and key ${key.arn} must have the same type and usage.`);
  }
  const part = retargetAlias(kms, alias, key);
  const change = (turn: CommitPart): Promise<void> =>
    kms.records.change(request.call, joinParts(part, keyUnchanged(key), turn));
  if (former?.id === key.id) await change({ compares: [], writes: [] });
  else await kms.records.quotas.add(aliasQuota(kms, key, alias.path), change);
  return {};
}

async function deleteAlias(
  kms: KmsContext,
  request: KmsRequest<'DeleteAlias'>,
): Promise<KmsResponse> {
  const alias = findAlias(kms, request);
  const key = kms.records.findAliasTarget(alias);
  authorizeAlias(kms, request, alias.arn, key ? [key] : []);
  const { replaces = alias.target } = request.call;
  if (replaces !== alias.target) {
    const message = `${alias.name} now names another key, so it was not removed.`;
    throw new KeyspanError('ConflictException', message);
  }
  await kms.records.change(request.call, removeAlias(alias));
  return {};
}

async function listAliases(
  kms: KmsContext,
  request: KmsRequest<'ListAliases'>,
): Promise<KmsResponse> {
  const { caller } = request;
  const { KeyId, Limit = LIST_LIMIT, Marker } = request.params;
  const key = KeyId === undefined ? undefined : findKeyById(kms.records, request, KeyId);
  authorizeAccount(kms, request);
  const after = readAliasMarker(Marker);
  const size = Math.min(Limit, LIMITS.kms_page_max);
  const page = { after, limit: size + 1 };
  const { account } = caller.principal;
  const found = key
    ? listKeyAliases(kms, key, page)
    : listedAliases(kms, { account, region: caller.region }, page);
  const { items, fields } = paginate(found, size, (alias) => alias.name);
  const isVisible = ({ name, arn, record }: ListedAlias): boolean =>
    !record ||
    (kms.records.effectiveAlias(account, caller.region, name) !== undefined &&
      !kms.faults?.keys?.hides('alias', request.action, arn));
  return { Aliases: items.filter(isVisible).map(toListEntry), ...fields };
}

const listKeyAliases = (kms: KmsContext, key: StoredKey, { after }: PageRequest): ListedAlias[] =>
  kms.records
    .findAliases(key)
    .filter(({ name }) => after === undefined || name > after)
    .map((record) => ({ name: record.name, arn: record.arn, record }));

/** KMS API, AliasListEntry */
const toListEntry = ({ name, arn, record }: ListedAlias): KmsResponse => ({
  AliasName: name,
  AliasArn: arn,
  ...(record && {
    TargetKeyId: record.target,
    CreationDate: record.createdAt,
    LastUpdatedDate: record.updatedAt,
  }),
});
