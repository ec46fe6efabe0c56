// The log groups that users create. They hold only settings, because nothing can write to them.
import { KeyspanError } from '../../core/errors.js';
import {
  flag,
  int,
  mapOf,
  object,
  oneOf,
  optional,
  text,
  type Infer,
} from '../../protocol/schema.js';
import { KEYSPACE } from '../../store/keyspace.js';
import { retryOnConflict } from '../../store/change.js';
import type { Store } from '../../store/store.js';
import { decodeValue, encodeValue, omitUndefined } from '../../store/value.js';
import type { AwsCaller } from '../endpoint/service.js';

const VERSION = 1;
const schema = object({
  v: oneOf(VERSION),
  logGroupName: text({ max: 512 }),
  /** real time, in milliseconds since 1970 */
  creationTime: int({ min: 0 }),
  logGroupClass: text({ max: 32 }),
  retentionInDays: optional(int({ min: 1 })),
  kmsKeyId: optional(text({ max: 256 })),
  deletionProtectionEnabled: flag,
  tags: mapOf(text({ min: 0, max: 256 })),
});
export type GroupRecord = Omit<Infer<typeof schema>, 'v'>;

const getPrefix = ({ principal, region }: AwsCaller): string =>
  KEYSPACE.logGroups(principal.account, region);

function decode(value: Uint8Array): GroupRecord {
  const { v: _, ...record } = decodeValue(value, schema);
  return record;
}

export const noSuchGroup = (): KeyspanError =>
  new KeyspanError('ResourceNotFoundException', 'The specified log group does not exist.');

export async function listRecords(store: Store, caller: AwsCaller): Promise<GroupRecord[]> {
  const { entries } = await store.range(getPrefix(caller));
  return entries.map(({ value }) => decode(value));
}

interface GroupPlace {
  readonly caller: AwsCaller;
  readonly name: string;
}

export async function findRecord(
  store: Store,
  { caller, name }: GroupPlace,
): Promise<GroupRecord | undefined> {
  const entry = await store.get(getPrefix(caller) + name);
  return entry && decode(entry.value);
}

/** @param to returns undefined to delete the record */
export function changeRecord(
  store: Store,
  { caller, name }: GroupPlace,
  to: (record: GroupRecord | undefined) => GroupRecord | undefined,
): Promise<unknown> {
  const key = getPrefix(caller) + name;
  return retryOnConflict(async () => {
    const entry = await store.get(key);
    const record = to(entry && decode(entry.value));
    const value = record && encodeValue(VERSION, omitUndefined(record));
    return await store.commit({
      compares: [{ key, modRevision: entry?.modRevision ?? null }],
      writes: [value ? { op: 'put', key, value } : { op: 'delete', key }],
    });
  });
}
