import { applyRule } from '../../../auth/enforcement.js';
import { findAwsPartition, keyArn } from '../../../core/arn.js';
import type { Call } from '../../../core/call.js';
import { joinParts, type CommitPart } from '../../../core/commit.js';
import { completionPart, type CompletionResult } from '../../../core/completion.js';
import { KeyspanError, type ErrorCode } from '../../../core/errors.js';
import { ExplainedError } from '../../../core/errors/explained-error.js';
import { LIMITS } from '../../../core/limits.js';
import { isKnownRegion } from '../../../protocol/aws/regions.js';
import { authorizeKey, findAuthorized } from '../access/authorize.js';
import { expirationFields, toKeyMetadata } from '../keys/key-metadata.js';
import { changeKeyPart, createKeyPart } from '../records/due-keys.js';
import { invalid } from '../formats/key-spec.js';
import { rewritePolicy } from '../formats/policy-text.js';
import { isReplica, type StoredKey, type KeyRecord } from '../records/records.js';
import type { KmsActions, KmsResponse, KmsContext, KmsRequest } from '../requests/request.js';
import { requireState } from '../keys/key.js';
import { commitPrepared } from '../keys/materials.js';
import { relatedKeys, buildReplica, listReplicaRegions } from '../keys/related-keys.js';
import { replicaMaterials } from '../keys/replica-materials.js';
import { keyQuota, newKey, requestedKey } from './key-creation.js';
import { KEY_ACTIONS } from './keys.js';

export const REPLICATION_ACTIONS = {
  ReplicateKey: {
    scope: 'own key',
    states: 'replicate',
    quota: 5,
    logs: ['ReplicaKeyMetadata', 'ReplicaPolicy', 'ReplicaRegion', 'ReplicaTags'],
    defaults: { BypassPolicyLockoutSafetyCheck: false, Description: '' },
    replay: repeatedReplication,
    run: replicateKey,
  },
  UpdatePrimaryRegion: {
    scope: 'own key',
    states: 'move',
    quota: 5,
    logs: ['PrimaryRegion'],
    run: updatePrimaryRegion,
  },
} satisfies KmsActions;

/**
 * Creates a key with the same id and materials in another region. As in AWS, the response shows it
 * as still being created.
 */
async function replicateKey(
  kms: KmsContext,
  request: KmsRequest<'ReplicateKey'>,
): Promise<KmsResponse> {
  const { params, call } = request;
  const { ReplicaRegion: region } = params;
  // a simulation asks only for permissions, and may name no region
  if (!request.simulated) requireReplicaRegion(kms, request);
  const primary = findAuthorized(kms, request, { keys: () => [['kms:ReplicaRegion', [region]]] });
  requirePrimary(primary, 'UnsupportedOperationException');
  requireState(primary, request.rules);
  if (region === primary.region) {
    throw invalid(`${region} cannot have a replica because it contains the primary.`);
  }
  requireReplicaSlot(kms, primary, region);
  const creation = toCreateKeyRequest(request, primary);
  const own = newKey(kms, creation, primary.id, { isReplica: true });
  kms.requestQuotas?.takeForReplica(own, creation.rules.quota);
  const shown = [...listReplicaRegions(kms.records, primary), region].sort();
  const replica = await addReplica(kms, call, primary, own, ({ id, createdAt }) => {
    const { spec, usage, origin, region: from } = primary;
    const kept = { id, spec, usage, origin, createdAt, from, regions: shown.join(' ') };
    return completionPart(call, kept);
  });
  const response = replicationResponse(replica, shown);
  request.related = { request: creation, answer: { KeyMetadata: response['ReplicaKeyMetadata'] } };
  return response;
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
  primary: StoredKey,
  own: KeyRecord,
  complete: (replica: KeyRecord) => CommitPart,
): Promise<KeyRecord> {
  const replica = buildReplica(primary, own);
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
  await commitPrepared(kms, call, prepared, commit, keyQuota(kms.records, replica));
  await kms.step?.('replication.committed');
  return replica;
}

/** Rebuilds the response to a replication that has already completed. */
function repeatedReplication(
  _kms: KmsContext,
  request: KmsRequest<'ReplicateKey'>,
  kept: CompletionResult,
): KmsResponse {
  const { id, spec, usage, origin, createdAt, from, regions } = kept as unknown as KeyRecord & {
    readonly from: string;
    readonly regions: string;
  };
  const { account } = request.caller.principal;
  request.resource = keyArn(from, account, id);
  const record = requestedKey(toCreateKeyRequest(request, { spec, usage, origin }), {
    id,
    createdAt,
  });
  return replicationResponse({ ...record, primaryRegion: from }, regions.split(' '));
}

function replicationResponse(
  replica: Omit<KeyRecord, 'currentMaterial'>,
  regions: readonly string[],
): KmsResponse {
  return {
    ReplicaKeyMetadata: {
      ...toKeyMetadata({ ...replica, state: 'Creating' }, regions),
      // as on AWS, although the replica has no material yet
      ...(replica.origin === 'EXTERNAL' && expirationFields({})),
    },
    ReplicaPolicy: rewritePolicy(replica.policy),
    ...(replica.tags.length > 0 && {
      ReplicaTags: replica.tags.map(({ key, value }) => ({ TagKey: key, TagValue: value })),
    }),
  };
}

/**
 * Builds the CreateKey request in the replica's region, which needs its own permission and audit
 * record.
 */
function toCreateKeyRequest(
  request: KmsRequest<'ReplicateKey'>,
  { spec, usage, origin }: Pick<KeyRecord, 'spec' | 'usage' | 'origin'>,
): KmsRequest<'CreateKey'> {
  const { params, caller, call } = request;
  const { ReplicaRegion: region, KeyId: _, ...own } = params;
  return {
    action: 'CreateKey',
    rules: KEY_ACTIONS.CreateKey,
    params: { ...own, KeySpec: spec, KeyUsage: usage, Origin: origin, MultiRegion: true },
    caller: { ...caller, region },
    call,
    resource: undefined,
  };
}

/**
 * @param replicaCode the error for a replica, which differs between actions
 * @throws UnsupportedOperationException for a single-Region key
 */
function requirePrimary(key: StoredKey, replicaCode: ErrorCode): void {
  const { arn } = key;
  if (isReplica(key))
    throw new KeyspanError(replicaCode, `${arn} is not a multi-region primary key.`);
  if (key.multiRegion) return;
  throw new KeyspanError('UnsupportedOperationException', `${arn} is not a multi-region key.`);
}

/**
 * The list of regions may be older than AWS's, so a rule refuses the unknown ones, and users can
 * switch it off.
 * @throws ValidationException
 */
function requireReplicaRegion(
  { identities }: KmsContext,
  request: KmsRequest<'ReplicateKey'>,
): void {
  const { ReplicaRegion: to } = request.params;
  const { region: from } = request.caller;
  if (to === from) return;
  if (isKnownRegion(to) && findAwsPartition(to) === findAwsPartition(from)) return;
  const subject = `replicating a key from ${from} to ${to}`;
  const message =
    `Region ${to} is not a valid Region or multi-Region keys are not supported in ` +
    `Region ${to}.`;
  const refuse = (reason: string): Error =>
    new ExplainedError('ValidationException', reason, message);
  applyRule(identities, request, { rule: 'impossible-replica', subject }, refuse);
}

/** @throws AlreadyExistsException, LimitExceededException */
function requireReplicaSlot({ records }: KmsContext, primary: StoredKey, region: string): void {
  if (records.storedKey(primary.account, region, primary.id)) {
    throw new KeyspanError(
      'AlreadyExistsException',
      'You can create only one replica of each primary key in each AWS Region.',
    );
  }
  const { kms_replicas_max: max } = LIMITS;
  if ((primary.replicaRegions ?? []).length < max) return;
  const message = `A multi-Region key can have at most ${max} replicas: ${primary.arn}`;
  throw new KeyspanError('LimitExceededException', message);
}

/** Makes a replica the primary key, and the primary key a replica, in one commit. */
async function updatePrimaryRegion(
  kms: KmsContext,
  request: KmsRequest<'UpdatePrimaryRegion'>,
): Promise<KmsResponse> {
  const { params, caller, call } = request;
  const { PrimaryRegion: region } = params;
  const details = { keys: (): [string, string[]][] => [['kms:PrimaryRegion', [region]]] };
  const primary = findAuthorized(kms, request, details);
  requirePrimary(primary, 'KMSInvalidStateException');
  requireState(primary, request.rules);
  if (region === primary.region) return {};
  const next = kms.records.key(primary.account, region, primary.id);
  if (!next) {
    throw invalid(`${primary.id} does not have a replica key in the specified Region.`);
  }
  const replicaRequest = {
    ...request,
    params: { ...params, KeyId: next.arn },
    caller: { ...caller, region },
    resource: undefined,
  };
  authorizeKey(kms, replicaRequest, next, details);
  requireState(next, request.rules);
  const all = [primary, ...relatedKeys(kms.records, primary)];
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
  await kms.records.change(call, joinParts(...parts));
  await kms.step?.('primary.committed');
  request.related = { request: replicaRequest, answer: {} };
  return {};
}
