// The commits that a seeded key needs. Its account's root requests them.
import { isDeepStrictEqual } from 'node:util';
import { keyArn, rootArn } from '../../../core/arn.js';
import type { Call } from '../../../core/call.js';
import { joinParts } from '../../../core/commit.js';
import type { KmsAction } from '../../../protocol/aws/kms.js';
import {
  cannotFollow,
  followSeed,
  PRESENT,
  rememberFollowed,
  rememberValue,
  type SeedChange,
  type SeedReport,
} from '../../../protocol/seed-rule.js';
import { parsePrincipal } from '../../../auth/principal.js';
import { getDeclaration } from '../action-table.js';
import { retargetAlias } from '../actions/aliases.js';
import { changeKeyPart } from '../records/due-keys.js';
import { isPendingDeletion, type StoredKey } from '../records/records.js';
import type { KmsContext, KmsRequest, RelatedCall } from '../requests/request.js';
import { findSeeded, requireFreeAliases, type KeySeed } from './key-seed.js';
import { buildKeyChange, type SeedCall } from './seed-changes.js';
import { findSeededPrimary, seedKey } from './seed-creation.js';
import { listRebindings, type BoundSeed } from './seed-rebinding.js';
import { compareWithSeed, nameAlias } from './seed-values.js';

/** `updated` is for a key that was present, and has been changed. */
export type SeedOutcome = 'made' | 'present' | 'updated';

export interface SeedProgress {
  /** what has been done, for the audit log */
  readonly calls: readonly RelatedCall[];
  /** whether changes remain for another commit */
  readonly isPartial?: boolean;
}

export interface SeedRequest {
  /** for the audit record of a failure */
  readonly request: KmsRequest;
  /** makes at most one commit, and may be repeated after a conflict */
  readonly run: () => Promise<SeedProgress>;
}

/** With two writes for each, and those for the replicas' rotation, they fit into etcd's commit. */
const COMMIT_CHANGES_MAX = 24;

const NOTHING_DONE: SeedProgress = { calls: [] };

/** Creates a key, or makes it follow its seed. */
export function requestSeed(kms: KmsContext, seed: KeySeed, call: Call): SeedRequest {
  const request = requestCreation(seed, call);
  const run = async (): Promise<SeedProgress> => {
    // otherwise a delayed policy's bindings would be written back
    kms.records.settleKey(seed);
    const key = findSeeded(kms, seed);
    if (isLeftAlone(kms, seed, key)) return NOTHING_DONE;
    const progress = key
      ? await followKey(kms, { request, seed, key })
      : { calls: [{ request, answer: await seedKey(kms, request, seed) }] };
    kms.records.settleKey(seed);
    return progress;
  };
  return { request, run };
}

/** A key that is pending deletion does not change, and gets no new replica. */
export function isLeftAlone(kms: KmsContext, seed: KeySeed, key: StoredKey | undefined): boolean {
  const deciding = key ?? findSeededPrimary(kms, seed);
  return deciding !== undefined && isPendingDeletion(deciding);
}

export const listNewAliases = (changes: readonly SeedChange[]): string[] =>
  changes.flatMap(({ field, step, element }) =>
    field === 'aliases' && step === 'set' ? element : [],
  );

async function followKey(
  kms: KmsContext,
  { request, seed, key }: { request: KmsRequest; seed: KeySeed; key: StoredKey },
): Promise<SeedProgress> {
  const comparison = compareWithSeed(kms, key, seed);
  const following = followSeed(comparison);
  const changes = following.changes.slice(0, COMMIT_CHANGES_MAX);
  const deferred = following.changes.slice(COMMIT_CHANGES_MAX);
  const memory = rememberFollowed(comparison, following, deferred);
  if (changes.length === 0 && isDeepStrictEqual(memory, key.seeded)) return NOTHING_DONE;
  requireFreeAliases(kms, seed, listNewAliases(changes));
  const { part, calls } = buildKeyChange({ kms, request, seed, key, comparison }, changes, memory);
  await kms.records.change(request.call, part);
  const done = calls.map((made) => toRelatedCall(seed, made, request.call));
  return { calls: done, isPartial: deferred.length > 0 };
}

/** Binds a key's policy and grants to the principals that exist now. */
export function requestRebinding(kms: KmsContext, bound: BoundSeed, call: Call): SeedRequest {
  const { seed } = bound;
  const run = async (): Promise<SeedProgress> => {
    kms.records.settleKey(seed);
    const all = listRebindings(kms, bound);
    if (all.length === 0) return NOTHING_DONE;
    const taken = all.slice(0, COMMIT_CHANGES_MAX);
    await kms.records.change(call, joinParts(...taken.map(({ part }) => part)));
    kms.records.settleKey(seed);
    const calls = taken.map((rebinding) => toRelatedCall(seed, rebinding.call, call));
    return { calls, isPartial: taken.length < all.length };
  };
  return { request: requestCreation(seed, call), run };
}

/** An alias that a seed takes from one key, and gives to another. */
export interface AliasMove {
  readonly name: string;
  /** absent if an override takes it from a key that does not withdraw it */
  readonly from?: KeySeed;
  readonly to: KeySeed;
  readonly report?: SeedReport;
}

/** Moves the alias and the memory of it in one commit, so that the alias is never missing. */
export function requestAliasMove(kms: KmsContext, move: AliasMove, call: Call): SeedRequest {
  const { name, from, to } = move;
  const params = { AliasName: name, TargetKeyId: to.id };
  const done = toRelatedCall(to, { action: 'UpdateAlias', params }, call);
  const run = async (): Promise<SeedProgress> => {
    const alias = kms.records.alias(to.account, to.region, name);
    if (alias?.target === to.id) return NOTHING_DONE;
    const [giver, taker] = [from && findSeeded(kms, from), findSeeded(kms, to)];
    if (!alias || !taker || isPendingDeletion(taker) || (from && alias.target !== giver?.id)) {
      throw cannotFollow('aliases', `Another request has changed ${name} or its keys.`);
    }
    const remember = (key: StoredKey, value: string | undefined) => {
      const seeded = key.seeded && rememberValue(key.seeded, nameAlias(name), value);
      return changeKeyPart(key, { ...key, seeded });
    };
    // any other key remembers the alias, as after UpdateAlias, so that its seed is not refused
    const memories = [...(giver ? [remember(giver, undefined)] : []), remember(taker, PRESENT)];
    await kms.records.change(call, joinParts(retargetAlias(kms, alias, taker), ...memories));
    kms.records.settleKey(to);
    return { calls: [done] };
  };
  return { request: done.request, run };
}

export const requestCreation = (seed: KeySeed, call: Call): KmsRequest<'CreateKey'> =>
  toRequest('CreateKey', { ...seed.params, BypassPolicyLockoutSafetyCheck: true }, { seed, call });

function toRelatedCall(seed: KeySeed, made: SeedCall, call: Call): RelatedCall {
  const { action, params, answer = {} } = made;
  const request = toRequest(action, params as KmsRequest['params'], { seed, call });
  const resource = keyArn(seed.region, seed.arnAccount ?? seed.account, seed.id);
  return { request: { ...request, resource }, answer };
}

function toRequest<A extends KmsAction>(
  action: A,
  params: KmsRequest<A>['params'],
  { seed, call }: { readonly seed: KeySeed; readonly call: Call },
): KmsRequest<A> {
  return {
    action,
    rules: getDeclaration(action),
    params,
    caller: { principal: parsePrincipal(rootArn(seed.account)), region: seed.region },
    call,
    resource: undefined,
  };
}
