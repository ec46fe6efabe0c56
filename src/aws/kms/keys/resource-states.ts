// The keys and aliases that a request names, as a drill compares them between its runs.
import { hash } from 'node:crypto';
import { parseArn } from '../../../core/arn.js';
import {
  TAG_PROPERTY,
  type KmsArguments,
  type KmsResource,
  type KmsResources,
  type ResourceState,
} from '../../../core/faults/application-faults.js';
import type { KmsKeyId } from '../../../core/ids.js';
import type { RecordCache } from '../cache/record-cache.js';
import type { StoredAlias, StoredKey } from '../records/records.js';
import { isAlias } from './key-lookup.js';
import { readCiphertextKey } from './named-keys.js';

const KEY_FIELDS = ['KeyId', 'SourceKeyId', 'DestinationKeyId', 'AliasName'];
const DELETED = { state: 'deleted' };
const USABLE_STATES: ReadonlySet<string | undefined> = new Set(['Enabled', 'Disabled']);

/** A record must not disclose a policy or a description. */
const digest = (text: string): string => hash('sha256', text, 'hex').slice(0, 16);

export function findResources(
  records: RecordCache,
  request: KmsArguments,
): ReturnType<KmsResources['findResources']> {
  const fields = (request.params ?? {}) as Readonly<Record<string, unknown>>;
  const names = [
    ...KEY_FIELDS.map((field) => fields[field]),
    readCiphertextKey(records, fields['CiphertextBlob']),
  ].filter((name) => typeof name === 'string');
  const keys = names.flatMap((name) => findKey(records, request, name) ?? []);
  const { AliasName: aliasName } = fields;
  const alias = typeof aliasName === 'string' ? findAlias(records, request, aliasName) : undefined;
  return {
    keys: keys.map((key) => describeKey(records, key)),
    alias: alias && describeAlias(records, request, alias),
  };
}

function findAlias(
  records: RecordCache,
  { account, region }: KmsArguments,
  given: string,
): StoredAlias | undefined {
  const name = given.slice(given.indexOf('alias/'));
  return records.alias(parseArn(given)?.account ?? account, region, name);
}

function findKey(
  records: RecordCache,
  request: KmsArguments,
  given: string,
): StoredKey | undefined {
  if (isAlias(given)) {
    const alias = findAlias(records, request, given);
    return alias && records.findAliasTarget(alias);
  }
  const id = given.replace(/^arn:.*?:key\//, '') as KmsKeyId;
  return records.key(records.findKeyAccount(id) ?? '', request.region, id);
}

function describeKey(records: RecordCache, key: StoredKey): KmsResource {
  const { arn, account, region, id, modRevision: revision } = key;
  const [alias] = records.findAliases(key);
  const findPresent = (): StoredKey | undefined => records.key(account, region, id);
  return {
    arn,
    name: alias ? `the key ${id} (${alias.name})` : `the key ${id}`,
    revision,
    read: () => readKeyState(findPresent()),
    isDeleted: () => !USABLE_STATES.has(findPresent()?.state),
  };
}

function readKeyState(key: StoredKey | undefined): ResourceState {
  if (!key) return DELETED;
  const tags = key.tags.map((tag) => [TAG_PROPERTY + tag.key, digest(tag.value)] as const);
  return {
    state: key.state,
    rotation: key.rotation ? `every ${key.rotation.periodDays} days` : 'off',
    policy: digest(key.policy),
    description: digest(key.description),
    ...Object.fromEntries(tags),
  };
}

function describeAlias(
  records: RecordCache,
  request: KmsArguments,
  { arn, name, modRevision: revision }: StoredAlias,
): KmsResource {
  const findTarget = (): StoredKey | undefined => findKey(records, request, name);
  return {
    arn,
    name,
    revision,
    read: (nameTarget) => {
      const key = findTarget();
      return { key: key ? nameTarget(describeKey(records, key)) : 'none' };
    },
    isDeleted: () => findTarget() === undefined,
  };
}
