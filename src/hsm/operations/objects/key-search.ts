import type { HsmKeyId } from '../../../core/ids.js';
import { LIMITS } from '../../../core/limits.js';
import type { HsmFields, HsmResults } from '../../../protocol/hsm/frames.js';
import type { KeySummary, HsmKeyFilter, KeyInfo } from '../../../protocol/hsm/key-frames.js';
import { describeAttributes } from '../../../protocol/hsm/key-description.js';
import { restoreLabel } from '../../../protocol/hsm/labels.js';
import { isFlagName, isKeyClass, withFlag } from '../../../protocol/hsm/objects.js';
import { takePage } from '../../../protocol/hsm/paging.js';
import type { Session } from '../../authority/authority.js';
import { maySee, getKeyObject } from '../../authority/key-authority.js';
import { findHeld } from '../../state/held-keys.js';
import type { Hsm } from '../../state/hsm.js';
import type { RecordTest } from '../../state/reference-index.js';
import { isKey, type KeyObject, type KeyRecord } from '../../authority/records.js';

/** A matching key. */
export interface FoundKey {
  readonly record: KeyRecord;
  readonly object: KeyObject;
}

type Test = (found: FoundKey) => boolean;

/**
 * Converts a filter value to a string. Values of other types get a placeholder that matches no
 * attribute.
 */
function stringifyFilterValue(value: unknown): string {
  if (typeof value === 'string') return value;
  const isPlain = typeof value === 'boolean' || typeof value === 'number';
  return isPlain ? String(value) : 'of another type';
}

/** Compiles a filter. Cheap tests run first, because there may be thousands of keys. */
export function compileFilter({ reference, attributes }: HsmKeyFilter): Test {
  const tests: Test[] = [];
  if (reference !== undefined) tests.push(({ object }) => object.reference === reference);
  const others: [string, string][] = [];
  let mask = 0;
  let flags = 0;
  for (const [name, value] of Object.entries(attributes)) {
    const text = stringifyFilterValue(value);
    if (isFlagName(name) && (text === 'true' || text === 'false')) {
      mask = withFlag(mask, name, true);
      flags = withFlag(flags, name, text === 'true');
    } else if (name === 'label')
      tests.push(({ record, object }) => restoreLabel(record.label, object) === text);
    else if (name === 'class') tests.push(({ object }) => object.class === text);
    else if (name === 'key-type') tests.push(({ object }) => object.type === text);
    else others.push([name, text.toLowerCase()]);
  }
  if (mask !== 0) tests.push(({ object }) => (object.flags & mask) === flags);
  if (others.length > 0) {
    tests.push(({ record, object }) => {
      const described = describeAttributes(object, record.label);
      return others.every(([name, text]) => String(described[name] ?? '').toLowerCase() === text);
    });
  }
  const [only] = tests;
  // most filters have one test, which runs thousands of times
  if (only && tests.length === 1) return only;
  return (found) => tests.every((test) => test(found));
}

export const listSessionRecords = (hsm: Hsm, session: Session): KeyRecord[] =>
  Array.from(hsm.sessionKeys.of(session.id), ({ record }) => record);

/** Sorts records by reference, and keeps those that follow `after`. */
export function sortAfter(records: readonly KeyRecord[], after: string): FoundKey[] {
  const found = records.flatMap((record) => {
    const object = getKeyObject(record);
    return object && object.reference > after ? [{ record, object }] : [];
  });
  return found.sort((a, b) => (a.object.reference < b.object.reference ? -1 : 1));
}

function compileSearch(session: Session, filter: HsmKeyFilter): RecordTest {
  const matches = compileFilter(filter);
  return (record) => {
    if (record.object && !isKeyClass(record.object.class)) return false;
    // checked early, because building the object of a KMS key takes time
    if (!record.object && !maySee(session, record)) return false;
    const object = getKeyObject(record);
    return object !== undefined && matches({ record, object }) && maySee(session, record);
  };
}

/** Searches with the same name find the same keys on the token. */
function nameSearch({ username, role }: Session, { attributes }: HsmKeyFilter): string {
  const values = Object.values(attributes).map(stringifyFilterValue);
  return JSON.stringify([username, role, Object.keys(attributes), values]);
}

/** The matching keys that a user may see, sorted by reference. */
export function findKeys(
  hsm: Hsm,
  session: Session,
  { filter, after = '', limit, verbose, skip }: HsmFields<'key-find'>,
): HsmResults['key-find'] {
  const { references } = hsm.member;
  const { reference } = filter;
  const test = compileSearch(session, filter);
  const inSession = listSessionRecords(hsm, session).filter(test);
  const skipped = new Set(skip);
  const isListed: RecordTest = (record) => test(record) && !skipped.has(record.id);
  const onToken =
    reference === undefined
      ? references.after(after, limit + 1, isListed)
      : references.withReference(reference).filter(isListed);
  const hasAll = reference !== undefined || (after === '' && onToken.length <= limit);
  const count = hasAll
    ? onToken.length
    : references.count(nameSearch(session, filter), test) - countMatches(hsm, skipped, test);
  // when listing, an admin sees only references and labels
  const isBrief = !verbose || (session.role === 'admin' && reference === undefined);
  const found = sortAfter([...onToken, ...inSession], after);
  const keys = found.map((key) => (isBrief ? summarizeKey(key) : toKeyInfo(key)));
  const { items, more } = takePage(keys, limit);
  const sessionTotal = inSession.length;
  return {
    keys: items,
    total: count + sessionTotal,
    ...(sessionTotal > 0 && { sessionTotal }),
    more,
  };
}

/** The first keys whose owner is not a crypto-user of this HSM. */
export function listOwnerless(hsm: Hsm): (KeySummary & { owner: string })[] {
  const records: KeyRecord[] = [];
  const visit = (record: KeyRecord): void => {
    if (isKey(record) && hsm.user(record.owner)?.role !== 'crypto-user') records.push(record);
  };
  hsm.member.keyring.records(visit);
  for (const { record } of hsm.member.secrets.keys()) visit(record);
  return sortAfter(records, '')
    .slice(0, LIMITS.check_keys_listed_max)
    .map((key) => ({ ...summarizeKey(key), owner: key.record.owner }));
}

const countMatches = (hsm: Hsm, ids: ReadonlySet<HsmKeyId>, test: RecordTest): number =>
  [...ids].flatMap((id) => findHeld(hsm, undefined, id)?.record ?? []).filter(test).length;

const summarizeKey = ({ record, object }: FoundKey): KeySummary => ({
  id: record.id,
  reference: object.reference,
  label: restoreLabel(record.label, object),
});

/** A key as shown to users who may see it. */
export function toKeyInfo({ record, object }: FoundKey): KeyInfo {
  const { id, owner, sharedWith, label, revision } = record;
  return { id, owner, sharedWith, label: restoreLabel(label, object), revision, object };
}
