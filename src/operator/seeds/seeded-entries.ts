// Remembers which entries seeds have given. An entry's own memory is deleted with the entry, and
// cannot tell that the file has lost it, so these records are separate.
import { listRootKeys } from '../../auth/directory/seeded-access-keys.js';
import type { Write } from '../../core/commit.js';
import { isTestAccountKeyId, type KmsKeyId } from '../../core/ids.js';
import { flag, object, oneOf, optional, text, type Infer } from '../../protocol/schema.js';
import { digestValue, isLayerMode, splitName } from '../../protocol/seed-rule.js';
import { divideWrites } from '../../store/conditional-commit.js';
import { KEYSPACE } from '../../store/keyspace.js';
import { readAll } from '../../store/scan.js';
import type { Store } from '../../store/store.js';
import { decodeValue, encodeValue } from '../../store/value.js';
import type { Seed } from './seed-file.js';
import type { SeedTarget } from './seed-target.js';

const VERSION = 1;
const word = text({ max: 256 });
const recordSchema = object({
  v: oneOf(VERSION),
  kind: oneOf('root', 'policy', 'group', 'user', 'role', 'key', 'bucket', 'token'),
  /** a name, a key's id, a token's label, or the account of a root */
  name: word,
  account: optional(word),
  region: optional(word),
  /** whether only layers have given the entry */
  isOfLayer: optional(flag),
});
type SeededEntry = Omit<Infer<typeof recordSchema>, 'v'>;

/** An entry that exists. */
export interface FoundEntry {
  /** for example `user/alice` */
  readonly entry: string;
  /** its access keys or aliases, which keep working with it */
  readonly names: readonly string[];
}

export interface EntryChanges {
  /** they had been deleted, and the seed has created them again */
  readonly recreated: readonly FoundEntry[];
  /** an earlier seed gave them, and the home's own seed lacks them */
  readonly leftOver: readonly FoundEntry[];
  /** whether a seed that is no layer has given one of this seed's entries, such as `role/app` */
  readonly isOuter: (entry: string) => boolean;
}

/** Whether seeds have given the installation all the entries of this one. */
export async function hasAllEntries(seed: Seed, target: SeedTarget): Promise<boolean> {
  const recorded = await readRecords(target.store);
  const entries = listEntries(seed, target);
  return entries.length > 0 && entries.every((entry) => recorded.has(toStoreKey(entry)));
}

/**
 * Compares a seed with the records, before it is applied.
 * @returns what to call once it has been applied, which updates the records
 */
export async function compareEntries(
  seed: Seed,
  target: SeedTarget,
): Promise<() => Promise<EntryChanges>> {
  const listed = new Map(listEntries(seed, target).map((entry) => [toStoreKey(entry), entry]));
  const isLayer = isLayerMode(seed.mode);
  // kits apply many small layers, which must not read the records of a large seed each time
  const recorded = await readRecords(target.store, isLayer ? [...listed.keys()] : undefined);
  const deleted: SeededEntry[] = [];
  for (const [key, entry] of listed) {
    // a root is never deleted, and its report names the keys that it gets back
    const isKnown = recorded.has(key) && entry.kind !== 'root';
    if (isKnown && !(await findEntry(entry, target))) deleted.push(entry);
  }
  const added = [...listed].filter(
    ([key]) => !recorded.has(key) || (!isLayer && recorded.get(key)?.isOfLayer),
  );
  const outer = [...recorded.values()].filter(({ isOfLayer }) => !isOfLayer);
  const outerNames = new Set(outer.map(({ kind, name }) => `${kind}/${name}`.toLowerCase()));
  // a layer has read only its own records, so it drops none
  const dropped = [...recorded].filter(([key]) => !listed.has(key));
  return async () => {
    const changes = {
      isOuter: (entry: string) => outerNames.has(entry.toLowerCase()),
      recreated: await findEntries(deleted, target),
      leftOver: await findEntries(
        dropped.map(([, entry]) => entry),
        target,
      ),
    };
    const writes = [
      ...added.map(([key, entry]): Write => ({
        op: 'put',
        key,
        value: encodeValue(VERSION, { ...entry, ...(isLayer && { isOfLayer: true }) }),
      })),
      ...dropped.map(([key]): Write => ({ op: 'delete', key })),
    ];
    for (const part of divideWrites(writes)) await target.store.commit(part);
    return changes;
  };
}

/** @param keys by default, it reads all */
async function readRecords(
  store: Store,
  keys?: readonly string[],
): Promise<Map<string, SeededEntry>> {
  const found = keys
    ? await Array.fromAsync(keys, (key) => store.get(key))
    : await readAll(store, KEYSPACE.seededEntries);
  const entries = found.filter((entry) => entry !== undefined);
  return new Map(entries.map(({ key, value }) => [key, decodeValue(value, recordSchema)]));
}

/** IAM ignores the case of a name. A key's id is unique without its account and region. */
function toStoreKey({ kind, name, account }: SeededEntry): string {
  const isOfIam = account !== undefined && kind !== 'key';
  const identity = isOfIam ? `${account}/${name.toLowerCase()}` : name;
  return KEYSPACE.seededEntry(kind, digestValue(identity));
}

function listEntries(seed: Seed, { own, config }: SeedTarget): SeededEntry[] {
  const { accounts, keys, buckets = [], tokens = [] } = seed;
  const usual = own ?? config;
  const ofIam = {
    policy: accounts.policies,
    group: accounts.groups,
    user: accounts.users,
    role: accounts.roles,
  };
  // a kit seeds an account for each test, which needs no record
  const roots = accounts.roots.filter(
    ({ accessKeys = [] }) => !accessKeys.some(({ id }) => isTestAccountKeyId(id)),
  );
  return [
    ...roots.map(({ account }): SeededEntry => ({ kind: 'root', name: account })),
    ...(['policy', 'group', 'user', 'role'] as const).flatMap((kind) =>
      ofIam[kind].map(({ account, name }) => ({ kind, name, account })),
    ),
    ...keys.map(({ id, account = usual.account, region = usual.region }): SeededEntry => ({
      kind: 'key',
      name: id,
      account,
      region,
    })),
    ...buckets.map(({ name }): SeededEntry => ({ kind: 'bucket', name })),
    ...tokens.map(({ label }): SeededEntry => ({ kind: 'token', name: label })),
  ];
}

async function findEntries(
  entries: readonly SeededEntry[],
  target: SeedTarget,
): Promise<FoundEntry[]> {
  const found = await Array.fromAsync(entries, (entry) => findEntry(entry, target));
  return found.filter((entry) => entry !== undefined);
}

async function findEntry(entry: SeededEntry, target: SeedTarget): Promise<FoundEntry | undefined> {
  const { kind, name, account = '', region = '' } = entry;
  const names = await FINDERS[kind]({ name, account, region }, target);
  return names && { entry: kind === 'root' ? `the root of ${name}` : `${kind}/${name}`, names };
}

type Names = readonly string[] | undefined;
/** @returns the entry's access keys or aliases, or undefined if it does not exist */
type Finder = (
  entry: Readonly<Record<'name' | 'account' | 'region', string>>,
  target: SeedTarget,
) => Names | Promise<Names>;

const FINDERS: Readonly<Record<SeededEntry['kind'], Finder>> = {
  root: ({ name }, { served }) => {
    const ids = listRootKeys(served.callers.directory, name).map((key) => splitName(key).element);
    return ids.length > 0 ? ids : undefined;
  },
  policy: ({ account, name }, { served }) =>
    served.callers.directory.managedNamed(account, name) && [],
  group: ({ account, name }, { served }) => served.callers.directory.group(account, name) && [],
  user: ({ account, name }, { served }) => served.callers.directory.user(account, name)?.accessKeys,
  role: ({ account, name }, { served }) => served.callers.directory.role(account, name) && [],
  key: ({ account, region, name }, { served }) =>
    served.kms.seeder.listAliases({ account, region, id: name as KmsKeyId }),
  bucket: async ({ name }, { served }) =>
    (await (await served.s3.load()).context.buckets.find(name)) && [],
  token: ({ name }, { tokens }) => (tokens.has(name) ? [] : undefined),
};
