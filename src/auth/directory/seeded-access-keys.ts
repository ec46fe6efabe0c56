// Makes the access keys of a user or a root follow a seed.
import { isDeepStrictEqual } from 'node:util';
import { rootArn } from '../../core/arn.js';
import { joinParts, type CommitPart, type Write } from '../../core/commit.js';
import { KeyspanError } from '../../core/errors.js';
import { isAccessKeyId, isSecretAccessKey, isTestAccountKeyId } from '../../core/ids.js';
import {
  cannotFollow,
  followSeed,
  rememberFollowed,
  toMemory,
  toValues,
  type SeedChange,
  type SeedMemory,
  type SeedValues,
  type UnrecordedChoice,
} from '../../protocol/seed-rule.js';
import type { StoredAccessKeys } from '../callers/access-keys.js';
import { parsePrincipal } from '../principal.js';
import type { Directory } from './directory.js';
import { putRootSeed } from './principal-records.js';

export interface SeededAccessKey {
  readonly id: string;
  readonly secret: string;
}

/** One pass over the principals of a seed. */
export interface SeedPass {
  readonly directory: Directory;
  /** simulated time in seconds since 1970 */
  readonly createdAt: number;
  readonly unrecorded?: UnrecordedChoice | undefined;
  readonly isLayer?: boolean | undefined;
  readonly isOverride?: boolean | undefined;
  /** whether it only withdraws access keys, which frees their ids for other principals */
  readonly isWithdrawing?: boolean;
  /** for a pass that commits nothing: the ids that the withdrawals would have freed */
  readonly freedIds?: ReadonlySet<string>;
}

interface KeyHolder {
  /** its ARN once the seed has been applied */
  readonly arn: string;
  /** the ids of the keys that it has */
  readonly ids: readonly string[];
  /** absent if it has no record of an earlier seed */
  readonly memory: SeedMemory | undefined;
  /** whether it keeps the keys that a layer's list lacks */
  readonly isSpared?: boolean | undefined;
}

export interface FollowedKeys {
  readonly part: CommitPart;
  /** the holder's keys afterwards */
  readonly ids: readonly string[];
  readonly memory: SeedMemory;
  readonly changes: readonly SeedChange[];
  readonly undecided: readonly string[];
  readonly spared?: readonly string[];
}

const nameKey = (id: string): string => `accessKeys.${id}`;
const toBytes = (secret: string): Uint8Array => Buffer.from(secret, 'utf8');

/**
 * The caller commits the result together with the holder's record, which lists the keys.
 * @param written undefined if the file omits the field
 * @throws ValidationException; EntityAlreadyExists for another principal's access key
 */
export function followAccessKeys(
  pass: SeedPass,
  holder: KeyHolder,
  written: readonly SeededAccessKey[] | undefined,
): FollowedKeys {
  const given = written ?? [];
  const { keys } = pass.directory;
  for (const key of given) requireValid(key);
  const wanted = listSecrets(keys, given, ({ secret }) => toBytes(secret));
  const current = listCurrent(pass, holder);
  // without a record, the file's keys are added, and only the others are in doubt
  const memory = holder.memory ?? toMemory([], [...current.keys()]);
  const lists = written && !holder.isSpared ? ['accessKeys'] : [];
  const layerLists = pass.isLayer ? lists : undefined;
  const { unrecorded, isOverride } = pass;
  const comparison = { memory, wanted, current, unrecorded, layerLists, isOverride };
  const following = followSeed(comparison);
  const isDeferred = ({ step }: SeedChange): boolean => step === 'set' && !!pass.isWithdrawing;
  const changes = following.changes.filter((change) => !isDeferred(change));
  const steps = new Map(changes.map(({ element, step }) => [element, step]));
  const set = given.filter(({ id }) => steps.get(id) === 'set');
  const withdrawn = holder.ids.filter((id) => steps.get(id) === 'withdraw');
  const untouched = holder.ids.filter((id) => !steps.has(id));
  return {
    part: joinParts(
      ...withdrawn.map((id) => writeKey(keys, id, { op: 'delete', key: keys.path(id) })),
      ...set.map((key) => setKey(pass, holder, key)),
      ...untouched.flatMap((id) => followPath(keys, id, holder.arn)),
    ),
    ids: [...new Set([...holder.ids, ...set.map(({ id }) => id)])].filter(
      (id) => !withdrawn.includes(id),
    ),
    memory: rememberFollowed(comparison, following, following.changes.filter(isDeferred)),
    changes,
    undecided: following.undecided,
  };
}

/**
 * No API changes a root's access keys, so the seed puts back any that is missing. It never takes
 * the installation's own key, or the key of a test's account. An override takes none from the
 * installation's root, because a run or a kit may have given any of them to its programs.
 * @throws the errors of `followAccessKeys`; KeyspanConfig
 */
export function followRootKeys(
  pass: SeedPass,
  { account, accessKeys }: { account: string; accessKeys: readonly SeededAccessKey[] },
): FollowedKeys {
  const { directory } = pass;
  const arn = rootArn(account);
  const all = directory.keys.listIds(arn);
  const isListed = (id: string): boolean => accessKeys.some((key) => key.id === id);
  const ids = all.filter((id) => isListed(id) || isWithdrawable(directory, id));
  const stored = directory.rootSeed(account);
  const names = ids.map(nameKey);
  const memory = stored && {
    ...stored.seeded,
    given: stored.seeded.given.filter(([name]) => names.includes(name)),
  };
  const isSpared = pass.isOverride && directory.keys.isOwnRoot(arn);
  const followed = {
    ...followAccessKeys(pass, { arn, ids, memory, isSpared }, accessKeys),
    ...(isSpared && { spared: ids.filter((id) => !isListed(id)).map(nameKey) }),
  };
  const isLast = all.every((id) => ids.includes(id) && !followed.ids.includes(id));
  if (isLast && directory.keys.isOwnRoot(arn)) {
    throw cannotFollow('accessKeys', "The installation's root would lose its only access key.");
  }
  if (followed.changes.length === 0 && isDeepStrictEqual(followed.memory, stored?.seeded)) {
    return followed;
  }
  const put = putRootSeed(account, followed.memory);
  const compares = [{ key: put.key, modRevision: stored?.modRevision ?? null }];
  return { ...followed, part: joinParts(followed.part, { compares, writes: [put] }) };
}

const isWithdrawable = ({ keys }: Directory, id: string): boolean =>
  !keys.isInitial(id) && !isTestAccountKeyId(id);

/** The names of the keys that a seed could withdraw from a root. */
export const listRootKeys = (directory: Directory, account: string): string[] =>
  directory.keys
    .listIds(rootArn(account))
    .filter((id) => isWithdrawable(directory, id))
    .map(nameKey);

function requireValid({ id, secret }: SeededAccessKey): void {
  if (isAccessKeyId(id) && isSecretAccessKey(secret)) return;
  const message = `The access key ${id} has an invalid id or secret.`;
  throw new KeyspanError('ValidationException', message);
}

/** For an override, a key that was deactivated differs from any that a file can have. */
function listCurrent(
  { directory: { keys }, isOverride }: SeedPass,
  { ids }: KeyHolder,
): SeedValues {
  const held = ids.map((id) => ({ id }));
  const secrets = listSecrets(keys, held, ({ id }) => keys.stored(id)?.value.secret);
  const inactive = isOverride ? ids.filter((id) => keys.stored(id)?.value.active === false) : [];
  return new Map([...secrets, ...inactive.map((id) => [nameKey(id), 'inactive'] as const)]);
}

function listSecrets<K extends { readonly id: string }>(
  keys: StoredAccessKeys,
  all: readonly K[],
  findSecret: (key: K) => Uint8Array | undefined,
): SeedValues {
  return toValues(
    all.map((key) => {
      const secret = findSecret(key);
      return [nameKey(key.id), secret && keys.fingerprint(key.id, secret)];
    }),
  );
}

/** A key that was deactivated stays so, even with a new secret, unless the seed is an override. */
function setKey(
  { directory: { keys }, createdAt, freedIds, isOverride }: SeedPass,
  holder: KeyHolder,
  { id, secret }: SeededAccessKey,
): CommitPart {
  const present = keys.stored(id)?.value;
  if (present && !holder.ids.includes(id) && !freedIds?.has(id)) {
    const message = `The access key ${id} belongs to another principal.`;
    throw new KeyspanError('EntityAlreadyExists', message);
  }
  const principal = parsePrincipal(holder.arn);
  const active = isOverride || (present?.active ?? true);
  const put = keys.put({ id, secret: toBytes(secret), principal, active, createdAt });
  return writeKey(keys, id, put);
}

/** A key names its user by an ARN, which changes with the user's path. */
function followPath(keys: StoredAccessKeys, id: string, arn: string): CommitPart[] {
  const key = keys.stored(id)?.value;
  if (!key || key.principal.arn === arn) return [];
  return [writeKey(keys, id, keys.put({ ...key, principal: parsePrincipal(arn) }))];
}

const writeKey = (keys: StoredAccessKeys, id: string, write: Write): CommitPart => ({
  compares: [{ key: write.key, modRevision: keys.stored(id)?.modRevision ?? null }],
  writes: [write],
});
