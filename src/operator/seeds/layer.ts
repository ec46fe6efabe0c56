// Prepares a seed that comes on top of others (DESIGN.md, "Layers").
import type { Directory } from '../../auth/directory/directory.js';
import { KeyspanError } from '../../core/errors.js';
import type { SeededAccounts } from './account-schema.js';
import type { SeededBucket } from './bucket-schema.js';
import type { SeededKey } from './key-schema.js';
import { withPlace } from './seed-errors.js';
import type { Seed } from './seed-file.js';
import type { SeedTarget } from './seed-target.js';

/**
 * Gives each entry that exists the fields that identify it, where the layer omits them.
 * @throws KeyspanError KeyspanConfig if two entries are the same key
 */
export async function locateEntries(seed: Seed, target: SeedTarget): Promise<Seed> {
  return {
    ...seed,
    accounts: locatePrincipals(seed.accounts, target.served.callers.directory),
    keys: locateKeys(seed.keys, target),
    ...(seed.buckets?.length && { buckets: await locateBuckets(seed.buckets, target) }),
  };
}

function locatePrincipals(accounts: SeededAccounts, directory: Directory): SeededAccounts {
  const withPaths = <E extends { account: string; name: string; path?: string | undefined }>(
    entries: readonly E[],
    kind: 'user' | 'group' | 'role' | 'managedNamed',
  ): E[] =>
    entries.map((entry) => {
      const path = entry.path ?? directory[kind](entry.account, entry.name)?.path;
      return { ...entry, path };
    });
  return {
    ...accounts,
    policies: withPaths(accounts.policies, 'managedNamed'),
    groups: withPaths(accounts.groups, 'group'),
    users: withPaths(accounts.users, 'user'),
    roles: withPaths(accounts.roles, 'role'),
  };
}

function locateKeys(keys: readonly SeededKey[], { served, own, config }: SeedTarget): SeededKey[] {
  const places = new Map<string, string>();
  return keys.map((entry, at) => {
    const key = served.kms.seeder.locateKey(entry, own ?? config);
    const { id, place = `keys[${at}]` } = key;
    const earlier = places.get(id);
    places.set(id, place);
    if (earlier === undefined) return key;
    const message =
      `This is the same key as ${earlier}. Merge the two entries. ` +
      'To move an alias from one key to another, give each an `id`.';
    throw withPlace(new KeyspanError('KeyspanConfig', message), place);
  });
}

async function locateBuckets(
  buckets: readonly SeededBucket[],
  { served }: SeedTarget,
): Promise<SeededBucket[]> {
  const { context } = await served.s3.load();
  return await Array.fromAsync(buckets, async (bucket) => {
    const present = await context.buckets.find(bucket.name);
    const { account = present?.account, region = present?.region } = bucket;
    return { ...bucket, account, region };
  });
}
