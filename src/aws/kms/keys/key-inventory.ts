import type {
  KmsArguments,
  KmsKeyName,
  NameUnaliased,
} from '../../../core/faults/application-faults.js';
import { isAccount, lastPart, parseArn, rootArn } from '../../../core/arn.js';
import type { KmsKeyId } from '../../../core/ids.js';
import { LIMITS } from '../../../core/limits.js';
import { sortRows, toSearchable } from '../../../core/text/list-order.js';
import { parsePrincipal } from '../../../auth/principal.js';
import { selectAliasTargets } from '../../../protocol/audit-filter.js';
import {
  toKeyReference,
  type KEY_ACTIONS,
  type KeyDetails,
  type KeyPage,
  type KeySummary,
  type MaterialSummary,
  type NamedKey,
} from '../../../protocol/keyspan/key-actions.js';
import type { Infer } from '../../../protocol/schema.js';
import type { RecordCache } from '../cache/record-cache.js';
import { parseCiphertext } from '../formats/ciphertext.js';
import { algorithmFields } from '../formats/key-spec.js';
import { describeConstraints } from '../grants/grant-constraints.js';
import { simulatedMs, type StoredKey } from '../records/records.js';
import { findKey } from './key-lookup.js';
import { isHeld, type HeldMaterial } from './materials.js';
import { nameRequestKey } from './named-keys.js';
import { findPrimary, foreseeDeletion, listReplicaRegions } from './related-keys.js';
import { findResources } from './resource-states.js';

interface Place {
  readonly account: string;
  readonly region: string;
}
type SomePlace = { readonly [K in keyof Place]?: string | undefined };

type KeyQuery = Infer<typeof KEY_ACTIONS.KeyList.request>;

/** Lists a cluster's active HSMs that hold a key. */
export type FindHolders = (cluster: string, hsmKey: string) => string[];

/** A key with those of its materials that were asked about. */
export interface AffectedKey {
  readonly key: StoredKey;
  readonly name: NamedKey;
  readonly materials: readonly HeldMaterial[];
  /** whether it has further materials */
  readonly hasOthers: boolean;
}

/** The times are simulated milliseconds, or Infinity. */
interface EndingKey {
  readonly key: StoredKey;
  readonly goneAtMs: number;
  /** when imported material expires next */
  readonly expiryMs: number;
}

const formatDate = (seconds: number): string => new Date(simulatedMs(seconds)).toISOString();

/** The operator's view of all KMS keys. It reads only memory, and evaluates no policy. */
export class KeyInventory {
  readonly #records: RecordCache;

  constructor(records: RecordCache) {
    this.#records = records;
  }

  list({ account, region, keyStore, search = '', order, after = '', limit }: KeyQuery): KeyPage {
    const wanted = search.toLowerCase();
    const matching = this.#records
      .allKeys()
      .filter((key) => key.account === (account ?? key.account))
      .filter((key) => key.region === (region ?? key.region))
      .filter((key) => key.keyStore === (keyStore ?? key.keyStore))
      .filter((key) => wanted === '' || this.#matches(key, wanted));
    const rest = matching.filter(({ path }) => path > after);
    const page = order ? this.#sort(rest, order, limit) : rest.slice(0, limit);
    return {
      keys: page.map((key) => this.#summarize(key)),
      total: matching.length,
      next: !order && rest.length > limit ? page.at(-1)?.path : undefined,
    };
  }

  #sort(keys: StoredKey[], order: NonNullable<KeyQuery['order']>, limit: number): StoredKey[] {
    const read = {
      name: (key: StoredKey) => this.#records.findAliases(key)[0]?.name,
      state: (key: StoredKey) => key.transition ?? key.state,
      spec: (key: StoredKey) => key.spec,
      description: (key: StoredKey) => key.description,
      region: (key: StoredKey) => `${key.region} ${key.account}`,
      created: (key: StoredKey) => key.createdAt,
    }[order.by];
    return sortRows(keys, read, order.descending, order.skip + limit).slice(order.skip);
  }

  /** The keys that will be deleted, or whose imported material expires. */
  listEnding(): EndingKey[] {
    return this.#records.allKeys().flatMap((key) => {
      const goneAtMs = foreseeDeletion(this.#records, key);
      const expiryMs = simulatedMs(key.imported?.nextExpiry ?? Infinity);
      return Math.min(goneAtMs, expiryMs) < Infinity ? { key, goneAtMs, expiryMs } : [];
    });
  }

  /** The ARNs of an account's multi-Region keys, including those that are pending deletion. */
  listMultiRegionArns(account: string): string[] {
    return this.#records
      .allKeys()
      .filter((key) => key.multiRegion && key.account === account)
      .map(({ arn }) => arn);
  }

  /** The names of a key's aliases; none if the ARN is not that of an existing key. */
  listAliases(arn: string): string[] {
    const key = this.findByArn(arn);
    return key ? this.#records.findAliases(key).map(({ name }) => name) : [];
  }

  /** The ARNs of the keys that an alias points to, in any account and region that it fits. */
  listAliasTargets(alias: string): string[] {
    const keys = this.#records.allKeys().map((key) => ({
      arn: key.arn,
      aliases: this.#records.findAliases(key).map(({ name }) => name),
    }));
    return selectAliasTargets(alias, keys);
  }

  nameKey(request: KmsArguments, nameUnaliased: NameUnaliased): KmsKeyName | undefined {
    return nameRequestKey(this.#records, request, nameUnaliased);
  }

  findResources(request: KmsArguments): ReturnType<typeof findResources> {
    return findResources(this.#records, request);
  }

  get revision(): number {
    return this.#records.revision;
  }

  findByArn(arn: string): StoredKey | undefined {
    const [id, region = ''] = [lastPart(arn) as KmsKeyId, arn.split(':')[3]];
    const key = this.#records.key(this.#records.findKeyAccount(id) ?? '', region, id);
    return key?.arn === arn ? key : undefined;
  }

  /** The regions that have a ciphertext's key. Those in which it is enabled come first. */
  locateCiphertext(blob: Uint8Array): string[] {
    const id = parseCiphertext(blob, this.#records)?.keyId;
    const account = id && this.#records.findKeyAccount(id);
    if (!id || !account) return [];
    const rank = ({ state }: StoredKey): number => (state === 'Enabled' ? 0 : 1);
    return this.#records
      .listRegions(account)
      .flatMap((region) => this.#records.key(account, region, id) ?? [])
      .sort((a, b) => rank(a) - rank(b))
      .map(({ region }) => region);
  }

  /** Omits imported material that was deleted or has expired, as does `findMaterials`. */
  listHeldMaterials(key: StoredKey): HeldMaterial[] {
    return this.#records.materials(key).filter(isHeld);
  }

  findMaterials(isWanted: (material: HeldMaterial) => boolean): HeldMaterial[] {
    return this.#records.allMaterials().filter(isHeld).filter(isWanted);
  }

  /** @param among by default all keys */
  findOwners(wanted: readonly HeldMaterial[], among?: readonly StoredKey[]): AffectedKey[] {
    if (wanted.length === 0) return [];
    const ids = new Set(wanted.map(({ key }) => key));
    const hsmKeys = new Set(wanted.map(({ hsmKey }) => hsmKey));
    const candidates = (among ?? this.#records.allKeys()).filter(({ id }) => ids.has(id));
    return candidates.flatMap((key) => {
      const all = this.#records.materials(key);
      const materials = all.filter(isHeld).filter(({ hsmKey }) => hsmKeys.has(hsmKey));
      if (materials.length === 0) return [];
      const aliases = this.#records.findAliases(key).map(({ name }) => name);
      return {
        key,
        name: { arn: key.arn, aliases },
        materials,
        hasOthers: all.length > materials.length,
      };
    });
  }

  #matches(key: StoredKey, wanted: string): boolean {
    const aliases = this.#records.findAliases(key).map(({ arn }) => arn);
    return [key.arn, key.description, ...aliases].some((text) =>
      toSearchable(text, wanted).includes(wanted),
    );
  }

  /** Reads `app` as `alias/app`, unless a seeded key has that id. */
  toReference(given: string): string {
    return this.#records.isKeyId(given) ? given : toKeyReference(given);
  }

  /**
   * Finds a key. An id is found in any account and region, unless `given` restricts them.
   * @param usual where to look for an alias, and first for an id
   * @throws NotFoundException
   */
  find(name: string, given: SomePlace, usual: Place): StoredKey {
    const arn = parseArn(name);
    const place = arn && isAccount(arn.account) ? arn : given;
    const { account = usual.account, region = usual.region } = place;
    if (this.#records.isKeyId(name) && !this.#records.key(account, region, name)) {
      const fits = (key: StoredKey): boolean =>
        key.account === (given.account ?? key.account) &&
        key.region === (given.region ?? key.region);
      const elsewhere = this.#records.allKeys().find((key) => key.id === name && fits(key));
      if (elsewhere) return elsewhere;
    }
    const caller = { principal: parsePrincipal(rootArn(account)), region };
    return findKey(this.#records, { caller, action: 'DescribeKey' }, name).key;
  }

  /** Finds the key that the ARN of a key or an alias names. */
  resolveArn(arn: string): StoredKey | undefined {
    const { account = '', region = '', resource = '' } = parseArn(arn) ?? {};
    const alias = this.#records.effectiveAlias(account, region, resource);
    return alias ? this.#records.findAliasTarget(alias) : this.findByArn(arn);
  }

  describe(key: StoredKey, findHolders: FindHolders): KeyDetails {
    const { rotation } = key;
    const max = LIMITS.shown_grants_max;
    const grants = this.#records.grants.page(key, { after: undefined, limit: max + 1 });
    return {
      ...this.#summarize(key),
      algorithms: Object.values(algorithmFields(key)).flat(),
      policy: key.policy,
      tags: Object.fromEntries(key.tags.map((tag) => [tag.key, tag.value])),
      rotation: rotation && { periodDays: rotation.periodDays, next: formatDate(rotation.next) },
      rotationStarted: key.pendingRotation && formatDate(key.pendingRotation.startedAt),
      materials: this.#listMaterials(key, findHolders),
      grants: grants
        .slice(0, max)
        .filter(({ endedAt }) => endedAt === undefined)
        .map(({ id, name, grantee, granteeService = '', operations, constraints }) => ({
          id,
          name,
          grantee: grantee ?? granteeService,
          operations,
          constraints: describeConstraints(constraints),
        })),
      hasMoreGrants: grants.length > max,
      stateWhenAvailable: key.transition === 'Unavailable' ? key.state : undefined,
      ...(key.multiRegion && this.#describeRelatives(key)),
    };
  }

  #describeRelatives(key: StoredKey): Pick<KeyDetails, 'replicaRegions' | 'waitingPrimary'> {
    const primary = findPrimary(this.#records, key);
    if (primary === key) return { replicaRegions: listReplicaRegions(this.#records, key) };
    return { waitingPrimary: primary.state === 'PendingReplicaDeletion' ? primary.arn : undefined };
  }

  #listMaterials(key: StoredKey, findHolders: FindHolders): MaterialSummary[] {
    const store = key.keyStore && this.#records.keyStore(key.account, key.region, key.keyStore);
    const cluster = store?.place.type === 'AWS_CLOUDHSM' ? store.place.cluster : undefined;
    return this.#records.materials(key).map(({ id, createdAt, rotation, vault, hsmKey }) => ({
      id,
      created: formatDate(createdAt),
      current: id === key.currentMaterial,
      rotation: rotation?.type,
      vault,
      hsmKey,
      hsms: hsmKey === undefined ? [] : findHolders(cluster ?? vault, hsmKey),
    }));
  }

  #summarize(key: StoredKey): KeySummary {
    const { id, arn, account, region, spec, usage, origin, description, multiRegion } = key;
    const deletionDate = key.state === 'PendingDeletion' ? key.deletionDate : undefined;
    return {
      id,
      arn,
      account,
      region,
      aliases: this.#records.findAliases(key).map(({ name }) => name),
      state: key.transition ?? key.state,
      spec,
      usage,
      origin,
      manager: key.manager ?? 'CUSTOMER',
      description,
      multiRegion,
      created: formatDate(key.createdAt),
      keyStore: key.keyStore,
      externalKey: key.xksKey,
      keyStoreName:
        key.keyStore && this.#records.keyStore(key.account, key.region, key.keyStore)?.name,
      deletionDate: deletionDate === undefined ? undefined : formatDate(deletionDate),
    };
  }
}
