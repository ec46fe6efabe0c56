import { keyArn } from '../../core/arn.js';
import type { Call } from '../../core/call.js';
import { joinParts, type CommitPart } from '../../core/commit.js';
import { completionPart, type CompletionResult } from '../../core/completion.js';
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { authorizeKey, findAuthorized } from '../access/authorize.js';
import { changeKeyPart, createKeyPart } from '../facts/due-keys.js';
import { invalid } from '../facts/key-spec.js';
import { isReplica, type KeyFact, type KeyRecord } from '../facts/records.js';
import type { Answer, KmsContext, KmsRequest } from '../facts/request.js';
import { requireState } from '../keys/key.js';
import { commitPrepared } from '../keys/materials.js';
import { relatedKeys, replicaOf, replicaRegionsOf } from '../keys/related-keys.js';
import { replicaMaterials } from '../keys/replica-materials.js';
import { keyQuota, metadataOf, newKey, requestedKey } from './keys.js';

/**
 * Creates a key with the same id and materials in another region. As in AWS, the response shows it
 * as still being created.
 */
export async function replicateKey(
  kms: KmsContext,
  request: KmsRequest<'ReplicateKey'>,
): Promise<Answer> {
  const { params, call } = request;
  const { ReplicaRegion: region } = params;
  const primary = findAuthorized(kms, request, { keys: () => [['kms:ReplicaRegion', [region]]] });
  requirePrimary(primary);
  requireState(primary, request.action);
  requireRoom(kms, primary, region);
  const creation = creationOf(request, primary);
  const own = newKey(kms, creation, primary.id, { isReplica: true });
  const shown = [...replicaRegionsOf(kms.facts, primary), region].sort();
  const replica = await addReplica(kms, call, primary, own, ({ id, createdAt }) => {
    const { spec, usage, origin, region: from } = primary;
    const kept = { id, spec, usage, origin, createdAt, from, regions: shown.join(' ') };
    return completionPart(call, kept);
  });
  const answer = replicationAnswer(replica, shown);
  request.related = { request: creation, answer: { KeyMetadata: answer['ReplicaKeyMetadata'] } };
  return answer;
}

/**
 * Creates the replica of a primary key, in one commit.
 * @param own the record that an ordinary new key would have in the replica's region
 * @param complete returns anything else to commit together with the replica
 * @throws the errors of `replicaMaterials`; StoreConflict if the primary key changed in the
 * meantime
 */
export async function addReplica(
  kms: KmsContext,
  call: Call,
  primary: KeyFact,
  own: KeyRecord,
  complete: (replica: KeyRecord) => CommitPart,
): Promise<KeyRecord> {
  const replica = replicaOf(primary, own);
  const replicaRegions = [...(primary.replicaRegions ?? []), replica.region].sort();
  const { prepared, part } = await replicaMaterials(kms, primary, replica, call);
  await kms.step?.('replication.prepared');
  const parts = [
    changeKeyPart(primary, { ...primary, replicaRegions }),
    createKeyPart(replica),
    part,
    complete(replica),
  ];
  const commit = (turn: CommitPart): CommitPart => joinParts(...parts, turn);
  await commitPrepared(kms, call, prepared, commit, keyQuota(kms.facts, replica));
  await kms.step?.('replication.committed');
  return replica;
}

/** Rebuilds the response to a replication that has already completed. */
export function repeatedReplication(
  request: KmsRequest<'ReplicateKey'>,
  kept: CompletionResult,
): Answer {
  const { id, spec, usage, origin, createdAt, from, regions } = kept as unknown as KeyRecord & {
    readonly from: string;
    readonly regions: string;
  };
  const { account } = request.caller.principal;
  request.resource = keyArn(from, account, id);
  const made = requestedKey(creationOf(request, { spec, usage, origin }), { id, createdAt });
  return replicationAnswer({ ...made, primaryRegion: from }, regions.split(' '));
}

function replicationAnswer(
  replica: Omit<KeyRecord, 'currentMaterial'>,
  regions: readonly string[],
): Answer {
  return {
    ReplicaKeyMetadata: metadataOf({ ...replica, state: 'Creating' }, regions),
    ReplicaPolicy: replica.policy,
    ...(replica.tags.length > 0 && {
      ReplicaTags: replica.tags.map(({ key, value }) => ({ TagKey: key, TagValue: value })),
    }),
  };
}

/**
 * Builds the CreateKey request in the replica's region, which needs its own permission and audit
 * record.
 */
function creationOf(
  request: KmsRequest<'ReplicateKey'>,
  { spec, usage, origin }: Pick<KeyRecord, 'spec' | 'usage' | 'origin'>,
): KmsRequest<'CreateKey'> {
  const { params, caller, call } = request;
  const { ReplicaRegion: region, KeyId: _, ...own } = params;
  return {
    action: 'CreateKey',
    params: { ...own, KeySpec: spec, KeyUsage: usage, Origin: origin, MultiRegion: true },
    caller: { ...caller, region },
    call,
    resource: undefined,
  };
}

/** @throws UnsupportedOperationException */
function requirePrimary(key: KeyFact): void {
  if (key.multiRegion && !isReplica(key)) return;
  const what = key.multiRegion ? 'multi-region primary key' : 'multi-region key';
  throw new KeyspanError('UnsupportedOperationException', `${key.arn} is not a ${what}.`);
}

/** @throws AlreadyExistsException, LimitExceededException */
function requireRoom({ facts }: KmsContext, primary: KeyFact, region: string): void {
  if (facts.storedKey(primary.account, region, primary.id)) {
    throw new KeyspanError(
      'AlreadyExistsException',
      'You can create only one replica of each primary key in each AWS Region.',
    );
  }
  const { kms_replicas_max: max } = LIMITS;
  if ((primary.replicaRegions ?? []).length < max) return;
  const sentence = `A multi-Region key can have at most ${max} replicas: ${primary.arn}`;
  throw new KeyspanError('LimitExceededException', sentence);
}

/** Makes a replica the primary key, and the primary key a replica, in one commit. */
export async function updatePrimaryRegion(
  kms: KmsContext,
  request: KmsRequest<'UpdatePrimaryRegion'>,
): Promise<Answer> {
  const { action, params, caller, call } = request;
  const { PrimaryRegion: region } = params;
  const details = { keys: (): [string, string[]][] => [['kms:PrimaryRegion', [region]]] };
  const primary = findAuthorized(kms, request, details);
  requirePrimary(primary);
  requireState(primary, action);
  const next =
    region === primary.region ? undefined : kms.facts.key(primary.account, region, primary.id);
  if (!next) {
    throw invalid(`${primary.id} does not have a replica key in the specified Region.`);
  }
  const there = {
    ...request,
    params: { ...params, KeyId: next.arn },
    caller: { ...caller, region },
    resource: undefined,
  };
  authorizeKey(kms, there, next, details);
  requireState(next, action);
  const all = [primary, ...relatedKeys(kms.facts, primary)];
  const replicaRegions = all
    .map((one) => one.region)
    .filter((one) => one !== region)
    .sort();
  const parts = all.map((one) =>
    changeKeyPart(one, {
      ...one,
      primaryRegion: region,
      replicaRegions: one.region === region ? replicaRegions : undefined,
    }),
  );
  await kms.step?.('primary.prepared');
  await kms.facts.change(call, joinParts(...parts));
  await kms.step?.('primary.committed');
  request.related = { request: there, answer: {} };
  return {};
}
