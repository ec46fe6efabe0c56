import type { HsmKeyId } from '../../core/ids.js';
import type { KeyInfo } from '../../protocol/hsm/key-frames.js';
import type { AttributeValue, DescribedKey, KeyUser } from '../../protocol/hsm/session-results.js';
import { describeAttributes } from '../../protocol/hsm/key-description.js';
import { hasFlag } from '../../protocol/hsm/objects.js';

/** A key, merged from several HSMs. */
export interface KeyView {
  readonly id: HsmKeyId;
  readonly described: DescribedKey;
  /** SubjectPublicKeyInfo, DER; undefined without a public key */
  readonly spki: Uint8Array | undefined;
}

/**
 * Merges the key lists of several HSMs, sorted by reference. Values that differ between HSMs are
 * shown as `inconsistent`.
 * @param inFlight keys that the HSMs were busy with. They are shown with their newest record
 */
export function mergeKeys(
  lists: readonly (readonly KeyInfo[])[],
  inFlight?: ReadonlySet<HsmKeyId>,
): readonly KeyView[] {
  const byId = new Map<HsmKeyId, KeyInfo[]>();
  for (const key of lists.flat()) {
    const same = byId.get(key.id);
    if (same) same.push(key);
    else byId.set(key.id, [key]);
  }
  const merged = [...byId.values()].map((copies) => {
    const [first] = copies as [KeyInfo];
    if (inFlight?.has(first.id)) return toKeyView(copies.reduce(selectNewer));
    // a session key exists on only one HSM
    return describeKey(copies, hasFlag(first.object.flags, 'token') ? lists.length : 1);
  });
  return merged.sort((a, b) =>
    a.described['key-reference'] < b.described['key-reference'] ? -1 : 1,
  );
}

/** Describes a key on which the HSMs agree. */
export const toKeyView = (key: KeyInfo): KeyView => describeKey([key], 1);

const selectNewer = (a: KeyInfo, b: KeyInfo): KeyInfo => (b.revision > a.revision ? b : a);

const coverage = (isFull: boolean): 'full' | 'inconsistent' => (isFull ? 'full' : 'inconsistent');

function describeKey(copies: readonly KeyInfo[], hsms: number): KeyView {
  const [first] = copies as [KeyInfo];
  const { object, id } = first;
  const everywhere = copies.length === hsms;
  const mergeUsers = (names: (key: KeyInfo) => readonly string[]): KeyUser[] => {
    const all = new Set(copies.flatMap(names));
    return [...all].sort().map((username) => ({
      username,
      'key-coverage': coverage(
        everywhere && copies.every((copy) => names(copy).includes(username)),
      ),
    }));
  };
  const described: DescribedKey = {
    'key-reference': object.reference,
    'key-info': {
      'key-owners': mergeUsers(({ owner }) => [owner]),
      'shared-users': mergeUsers(({ sharedWith }) => sharedWith),
      'key-quorum-values': {
        'manage-key-quorum-value': object.manage,
        'use-key-quorum-value': object.use,
      },
      'cluster-coverage': coverage(everywhere),
    },
    attributes: mergeAttributes(copies.map((copy) => describeAttributes(copy.object, copy.label))),
  };
  return { id, described, spki: object.public };
}

function mergeAttributes(
  all: readonly Readonly<Record<string, AttributeValue>>[],
): Record<string, AttributeValue> {
  const [first = {}, ...others] = all;
  const names = new Set(all.flatMap((one) => Object.keys(one)));
  return Object.fromEntries(
    [...names].map((name) => {
      const value = first[name] ?? 'inconsistent';
      const same = others.every((other) => other[name] === value);
      return [name, same ? value : 'inconsistent'];
    }),
  );
}
