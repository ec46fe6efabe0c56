// Names resources so that a policy also fits the next run, and a real account. Pure.
import {
  escapePolicyText,
  UNSTORABLE,
  type PolicyCondition,
} from '../../protocol/aws/policy-explanation.js';
import type { PermissionUse, Tags, UsedKey } from '../../protocol/keyspan/role-actions.js';
import { hasDate, matchChangingParts, NamePatterns } from './name-patterns.js';

/** How a statement names a resource. */
export interface ResourceName {
  readonly Resource: string;
  readonly Condition?: PolicyCondition | undefined;
  /** for a KMS key: what tells it from other keys */
  readonly keyBy?: 'alias' | 'tags' | 'id' | 'nothing';
  readonly alias?: string;
}

type Run = readonly PermissionUse[];

/** The services in which AWS chooses every id. */
const WITH_GENERATED_IDS: ReadonlySet<string> = new Set(['ec2', 'cloudhsm']);

const formatTag = ({ key, value }: Tags[number]): string => JSON.stringify([key, value]);

/** The values of a use that may or may not be the same in the next run. */
const listValues = ({ resource, key, requestTags }: PermissionUse): string[] => [
  resource,
  splitArn(resource).account,
  ...(key?.aliases ?? []),
  ...(key?.tags ?? requestTags ?? []).map(formatTag),
];

/** Splits any ARN, even one whose name has colons or line breaks. */
function splitArn(arn: string) {
  const [, partition, service = '', region, account = '', ...rest] = arn.split(':');
  const name = rest.join(':');
  // the first part is a bucket, or a type such as `alias`
  const [, first = '', separator = '', own = ''] = /^([^/:]*)(.?)(.*)$/s.exec(name) ?? [];
  const start = `arn:${partition}:${service}:${region}`;
  return { start, service, account, first, separator, own };
}

export class ResourceNames {
  readonly #values: readonly ReadonlySet<string>[];
  readonly #buckets: NamePatterns;
  /** by the part of the ARN before the name */
  readonly #names: ReadonlyMap<string, NamePatterns>;
  readonly #keys = new Map<string, UsedKey>();
  readonly #now: Date;

  /** @param runs of the same command. Whatever only some of them have is taken to be random. */
  constructor(runs: readonly Run[], now: Date) {
    this.#now = now;
    this.#values = runs.map((run) => new Set(run.flatMap(listValues)));
    const buckets = runs.map((run) =>
      run
        .map(({ resource }) => splitArn(resource))
        .flatMap((arn) => (arn.service === 's3' ? arn.first : [])),
    );
    for (const { resource, key } of runs.flat()) {
      if (key) this.#keys.set(resource, intersectKeys(this.#keys.get(resource) ?? key, key));
    }
    const seeded = [...this.#keys.keys()].filter((arn) => this.#isConstant(arn));
    const changing = matchChangingParts(
      now,
      seeded.map((arn) => splitArn(arn).own),
    );
    this.#buckets = new NamePatterns(buckets, { changing });
    this.#names = this.#indexNames(runs, changing);
  }

  name({ resource, isPattern, key, requestTags = [] }: PermissionUse): ResourceName {
    if (isPattern || !resource.startsWith('arn:')) {
      const Condition = this.#requireTags('aws:RequestTag', requestTags);
      return { Resource: isPattern ? resource : '*', Condition };
    }
    if (key) return this.#nameKey(resource, this.#keys.get(resource) ?? key);
    const { service, own } = splitArn(resource);
    const scope = this.#nameScope(resource);
    if (own === '') return { Resource: scope };
    const names = WITH_GENERATED_IDS.has(service) ? undefined : this.#names.get(scope);
    return { Resource: scope + (names?.toPattern(own) ?? '*') };
  }

  #nameKey(arn: string, { aliases, requestAlias, tags, isNew }: UsedKey): ResourceName {
    const Resource = `${this.#nameScope(arn)}*`;
    // on AWS, a new alias may take five minutes to affect authorization
    const usable = isNew ? [] : aliases.filter((one) => this.#isConstant(one));
    const alias = usable.find((one) => one === requestAlias) ?? usable[0];
    if (alias !== undefined) {
      const Condition = { 'ForAnyValue:StringEquals': { 'kms:ResourceAliases': alias } };
      return { Resource, Condition, keyBy: 'alias', alias };
    }
    if (!isNew && this.#isConstant(arn)) return { Resource: escapePolicyText(arn), keyBy: 'id' };
    const Condition = this.#requireTags('aws:ResourceTag', tags);
    return { Resource, Condition, keyBy: Condition ? 'tags' : 'nothing' };
  }

  /** The part of an ARN before the resource's own name, such as `arn:aws:s3:::bucket/`. */
  #nameScope(arn: string): string {
    const { start, service, account, first, separator } = splitArn(arn);
    if (service === 's3') return `${start}::${this.#buckets.toPattern(first)}${separator}`;
    const owner = this.#isConstant(account) ? account : '*';
    return `${escapePolicyText(start)}:${owner}:${escapePolicyText(first)}${separator}`;
  }

  #indexNames(runs: readonly Run[], changing: RegExp): Map<string, NamePatterns> {
    const scopes = new Map<string, string[][]>();
    for (const [at, run] of runs.entries()) {
      for (const { resource } of run) {
        const scope = this.#nameScope(resource);
        const names = scopes.get(scope) ?? runs.map(() => []);
        scopes.set(scope, names);
        names[at]?.push(splitArn(resource).own);
      }
    }
    return new Map(
      [...scopes].map(([scope, names]) => {
        const hasFolders = splitArn(scope).service === 's3';
        return [scope, new NamePatterns(names, { changing, hasFolders })];
      }),
    );
  }

  #requireTags(conditionKey: string, tags: Tags): PolicyCondition | undefined {
    const usable = tags.filter(
      (tag) =>
        this.#isConstant(formatTag(tag)) &&
        !hasDate(tag.value, this.#now) &&
        // the name of a condition key cannot have a wildcard
        !UNSTORABLE.test(tag.key),
    );
    if (usable.length === 0) return undefined;
    const operator = usable.some(({ value }) => UNSTORABLE.test(value)) ? 'Like' : 'Equals';
    const entries = usable.map(({ key, value }) => [
      `${conditionKey}/${key}`,
      escapePolicyText(value),
    ]);
    return { [`String${operator}`]: Object.fromEntries(entries) as Record<string, string> };
  }

  #isConstant(value: string): boolean {
    return this.#values.every((values) => values.has(value));
  }
}

/** A condition may rely only on what a key had at every use. */
const intersectKeys = (one: UsedKey, other: UsedKey): UsedKey => ({
  aliases: one.aliases.filter((alias) => other.aliases.includes(alias)),
  requestAlias: one.requestAlias ?? other.requestAlias,
  tags: one.tags.filter((tag) => other.tags.map(formatTag).includes(formatTag(tag))),
  isNew: one.isNew || other.isNew,
});
