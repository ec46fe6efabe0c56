import { systemClock } from '../../../src/core/clock.js';
import { BucketRecords } from '../../../src/aws/s3/records/buckets.js';
import type { BucketRecord } from '../../../src/aws/s3/records/schemas.js';
import { applySeed } from '../../../src/operator/seeds/apply-seed.js';
import type { SeedTarget } from '../../../src/operator/seeds/seed-target.js';
import type { SeedMode } from '../../../src/protocol/seed-rule.js';
import { parseSeed } from '../../../src/operator/seeds/seed-file.js';
import { ACCOUNT, inRegion, KmsFixture, REGION, ROOT } from '../kms/kms-fixture.js';
import { silentLog } from '../silent-log.js';
import { PrincipalsFixture } from './principals-fixture.js';

type Fields = Record<string, unknown>;

/** Copies a seed with another value at a path such as `keys.0.policy`, or without the field. */
export function editSeed(seed: object, path: string, value: unknown): object {
  const copy = structuredClone(seed) as Fields;
  const names = path.split('.');
  const parent = names.slice(0, -1).reduce((fields, name) => fields[name] as Fields, copy);
  parent[names.at(-1) ?? ''] = value;
  return copy;
}

/**
 * Lists the paths of all fields that the schema allows in a seed's objects, by asking it about an
 * unknown one. Of a list, it visits only the first item.
 */
export async function listSeedFields(
  seed: object,
  value: unknown = seed,
  at = '',
): Promise<string[]> {
  if (typeof value !== 'object' || value === null) return [];
  if (Array.isArray(value)) return await listSeedFields(seed, value[0] ?? null, `${at}0.`);
  const probe = JSON.stringify(editSeed(seed, `${at}zzzzzz`, 1));
  const refusal = await parseSeed(probe).then(() => '', String);
  const names = /valid fields are (.*)/.exec(refusal)?.[1]?.split(', ') ?? [];
  const paths = names.map((name) => at + name);
  for (const [name, inner] of Object.entries(value)) {
    paths.push(...(await listSeedFields(seed, inner, `${at}${name}.`)));
  }
  return paths;
}

/** What differs between two homes that have the same contents. */
const INCIDENTAL = new Set(
  `id v key modRevision createdAt updatedAt seeded principalIds
  GrantId CreationDate CurrentKeyMaterialId`.split(/\s+/),
);
const omitIncidental = (record: object): Fields =>
  Object.fromEntries(
    Object.entries(record).filter(
      ([name, value]) => !INCIDENTAL.has(name) && typeof value !== 'function',
    ),
  );
const sortByText = <T>(items: readonly T[]): T[] =>
  items.toSorted((a, b) => JSON.stringify(a).localeCompare(JSON.stringify(b)));

export const SEEDED_REGIONS = [REGION, 'eu-west-1', 'eu-west-2'] as const;

/** IAM, KMS and S3's buckets on one store in the test's process, to which seeds are applied. */
export class SeededHome implements AsyncDisposable {
  readonly iam: PrincipalsFixture;
  readonly kms: KmsFixture;
  readonly buckets: BucketRecords;

  private constructor(iam: PrincipalsFixture, kms: KmsFixture) {
    this.iam = iam;
    this.kms = kms;
    this.buckets = new BucketRecords(iam.store);
  }

  static async open(...seeds: object[]): Promise<SeededHome> {
    const iam = await PrincipalsFixture.open();
    const kms = await KmsFixture.open(undefined, () => iam.store, { identities: iam.directory });
    const home = new SeededHome(iam, kms);
    for (const seed of seeds) await home.apply(seed);
    return home;
  }

  /** @returns what the user is told */
  async apply(seed: object, mode?: SeedMode): Promise<string> {
    const { directory } = this.iam;
    const context = { buckets: this.buckets, identities: directory, simulated: () => 0 };
    const own = { account: ACCOUNT, region: REGION };
    const noTokens = () => Promise.reject(new Error('tokens need a daemon'));
    const target: SeedTarget = {
      served: {
        kms: this.kms.kms,
        callers: { directory },
        s3: { load: async () => ({ context }) },
      },
      store: this.iam.store,
      tokens: { apply: noTokens, check: noTokens, has: () => false },
      own,
      config: own,
      clock: systemClock(),
      signal: new AbortController().signal,
      log: silentLog(),
      events: {
        operatorEvent: () => undefined,
        seedCheckEvent: () => undefined,
        breachEvent: () => undefined,
      },
    };
    const parsed = await parseSeed(JSON.stringify(seed));
    return (await applySeed({ ...parsed, mode }, target)).warning ?? '';
  }

  async revision(): Promise<number> {
    return (await this.iam.store.range('', { limit: 1 })).revision;
  }

  async changeBucket(name: string, change: (bucket: BucketRecord) => object): Promise<void> {
    const bucket = await this.buckets.find(name);
    if (!bucket) throw new Error(`no bucket ${name}`);
    await this.buckets.update(bucket, change);
  }

  /** Everything that a seed can give, by entry. */
  async describe(): Promise<Fields> {
    const buckets = (await Array.fromAsync(this.buckets.list())).map((bucket) => {
      const { name, tags, versioning } = bucket;
      const shown = { tags: sortByText(tags), versioning: versioning === 'Enabled' };
      return [name, { ...omitIncidental(bucket), ...shown }];
    });
    const keys = await Promise.all(SEEDED_REGIONS.map((region) => this.#describeKeys(region)));
    return Object.fromEntries([...buckets, ...keys.flat(), ...this.#describeAccount()]) as Fields;
  }

  async #describeKeys(region: string): Promise<[string, object][]> {
    const { kms } = this;
    const caller = inRegion(ROOT, region);
    const { Keys } = await kms.call('ListKeys', {}, caller);
    const describe = async ({
      KeyId,
      KeyArn,
    }: (typeof Keys)[number]): Promise<[string, object]> => {
      const { Aliases } = await kms.call('ListAliases', { KeyId }, caller);
      const { Grants } = await kms.call('ListGrants', { KeyId }, caller);
      const key = {
        ...omitIncidental((await kms.call('DescribeKey', { KeyId }, caller)).KeyMetadata),
        ...(await kms.call('GetKeyPolicy', { KeyId }, caller)),
        ...(await kms.call('GetKeyRotationStatus', { KeyId }, caller)),
        tags: sortByText((await kms.call('ListResourceTags', { KeyId }, caller)).Tags),
        aliases: Aliases.map(({ AliasName }) => AliasName),
        grants: sortByText(Grants.map(omitIncidental)),
      };
      return [KeyArn, key];
    };
    return await Promise.all(Keys.map(describe));
  }

  #describeAccount(): [string, unknown][] {
    const { directory, keys } = this.iam;
    const listKeys = (arn: string): string[] =>
      keys.listIds(arn).map((id) => {
        const { secret = [], active } = keys.stored(id)?.value ?? {};
        const described = `${id} ${Buffer.from(secret).toString()}, active: ${active}`;
        return id.startsWith('AKIA') ? 'from CreateAccessKey' : described;
      });
    const users = directory.users(ACCOUNT).map((user) => ({
      ...user,
      groups: directory.groupsWith(user).map(({ name }) => name),
      accessKeys: [user.accessKeys.length, ...listKeys(user.arn)],
    }));
    const policies = directory.policies(ACCOUNT).map((policy) => ({
      ...policy,
      versions: policy.versions.map(({ text }) => text),
    }));
    const records = [
      ...users,
      ...policies,
      ...directory.groups(ACCOUNT),
      ...directory.roles(ACCOUNT),
    ];
    return [
      ['organization', directory.organization(ACCOUNT)?.path],
      ['root', listKeys(ROOT.principal.arn)],
      ...records.map((record): [string, unknown] => [record.arn, omitIncidental(record)]),
    ];
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.kms.kms[Symbol.asyncDispose]();
    await this.iam[Symbol.asyncDispose]();
    await this.kms[Symbol.asyncDispose]();
  }
}
