// The rules about keys. A crypto-user lists only its own keys and those shared with it.
import { isOtherUser, Unchecked, UnknownValue, type IsIrrelevant } from './evidence.js';
import type { Item } from './outputs.js';
import { toFields, type Fields } from './pages.js';
import { isAdmin, listApprovers, type Case } from './case.js';
import { isSafe, judgeSafety } from './key-safety.js';
import { distrust, reachKeyQuorum, restrictExport } from './remedies/keys.js';
import type { Plan } from './remedies/plan.js';
import { guide, unlessRunning, type Issue, type ReviewRule } from './rule.js';
import { findOwnStore, type Store } from './stores.js';

type Key = Item<'keys'>;

const listQuorums = (key: Fields): unknown[] =>
  Object.values(toFields(toFields(key['key-info'])['key-quorum-values']));

const findHighestQuorum = (key: Key): number =>
  Math.max(0, ...listQuorums(key).filter((value) => typeof value === 'number'));

function hasNoQuorum(key: Fields): boolean {
  const values = listQuorums(key);
  return values.length > 0 && values.every((value) => value === 0 || value === 1);
}

function staysInside(key: Fields): boolean {
  const is = toFields(key['attributes']);
  const isOtherClass = is['class'] === 'secret-key' || is['class'] === 'public-key';
  return isOtherClass || is['extractable'] === false || is['wrap-with-trusted'] === true;
}

const revealsNothing = (key: Fields): boolean =>
  ['trusted', 'wrap', 'decrypt'].some((name) => toFields(key['attributes'])[name] === false);

function listHolders({ 'key-info': info }: Key): string[] {
  if (!info) return [];
  return [...info['key-owners'], ...info['shared-users']].map(({ username }) => username);
}

function describeQuorum(key: Key, { evidence }: Case): string | false {
  const needed = findHighestQuorum(key);
  if (needed <= 1) return false;
  const names = listHolders(key);
  const { length } = listApprovers(
    evidence
      .need('users', isOtherUser(...names))
      .filter(({ username }) => names.includes(username)),
  );
  return length < needed && `needs ${needed} approvals, and ${length} of its users can approve`;
}

const hasListedKeys = ({ evidence }: Case): boolean =>
  evidence.listPages('keys').some(({ items, unread }) => items.length + unread.length > 0);

/**
 * A list does not name its cluster, but a crypto-user sees the keys that it owns or shares.
 * @throws Unchecked if it is empty, or if a page has only the keys of users whom this cluster lacks
 */
function requireKnownHolders(given: Case): void {
  const { evidence } = given;
  if (!hasListedKeys(given)) {
    throw new Unchecked('key list is empty. List the keys of a crypto-user who owns some');
  }
  const users = !evidence.hasUnread('users') && evidence.find('users');
  if (!users) return;
  for (const { file, items } of evidence.listPages('keys')) {
    const holders = new Set(items.flatMap(listHolders));
    if (holders.size === 0 || users.some(({ username }) => holders.has(username))) continue;
    throw new Unchecked(
      `user list lacks the owners of the keys in ${file}. ` +
        'Delete that file if it is from another cluster',
    );
  }
}

/** The cluster's key store, if its kmsuser is the only crypto-user and no key is listed. */
function findStoreOfSoleOwner(given: Case): Store | undefined {
  const { evidence } = given;
  if (evidence.hasUnread('users') || hasListedKeys(given)) return undefined;
  const owners = evidence
    .find('users')
    ?.filter((user) => !isAdmin(user) && !user.role.startsWith('internal'));
  const isAlone = owners?.length === 1 && owners[0]?.username === 'kmsuser';
  return isAlone ? findOwnStore(given) : undefined;
}

/** Nobody can log in as kmsuser to list its keys, so the trial of the KMS keys stands for that. */
function unlessKeysToList(given: Case): string | false {
  const exemption = unlessRunning(given);
  if (exemption) return exemption;
  const store = findStoreOfSoleOwner(given);
  if (!store || !isSafe(judgeSafety(given, store))) return false;
  return 'kmsuser is the only crypto-user. Its KMS keys work, and no other key of it was seen';
}

interface KeyJudge {
  /** says what is wrong with a key, after its name */
  readonly describe: (key: Key, given: Case) => string | false | undefined;
  /** whether a key is sound, even if some of its values are unknown */
  readonly isSound: IsIrrelevant;
  readonly repair: (plan: Plan, key: Key) => void;
}

const judgeEach = ({ describe, isSound, repair }: KeyJudge) =>
  function* (given: Case): Iterable<Issue> {
    if (findStoreOfSoleOwner(given)) {
      throw new Unchecked('kmsuser is the only crypto-user, so every KMS key must work in a trial');
    }
    const keys = given.evidence.listKnown('keys', isSound);
    for (const key of keys) {
      const problem = describe(key, given);
      if (!problem) continue;
      const { label = '' } = key.attributes;
      const text = `The key "${label}" (${key['key-reference']}) ${problem}.`;
      yield { about: label, text, repair: (plan) => repair(plan, key) };
    }
    given.evidence.need('keys', isSound);
    if (keys.some(({ attributes }) => attributes.class === undefined))
      throw new Unchecked('it needs key list with --verbose, as a crypto-user');
    requireKnownHolders(given);
  };

/** A value on which the HSMs disagree is the dangerous one on some of them. */
function describeExport(key: Key): string | false {
  const { class: kind, extractable, 'wrap-with-trusted': needsTrust = false } = key.attributes;
  if (kind !== 'private-key' || !extractable || staysInside(key)) return false;
  return `has extractable=${extractable} and wrap-with-trusted=${needsTrust}`;
}

const judgeKnownExports = judgeEach({
  describe: describeExport,
  isSound: staysInside,
  repair: restrictExport,
});

function* judgeExports(given: Case): Iterable<Issue> {
  yield* judgeKnownExports(given);
  const mayBePrivate = (key: Key): boolean =>
    key.attributes.class !== 'private-key' && !!key.attributes.extractable && !staysInside(key);
  if (given.evidence.listKnown('keys', staysInside).some(mayBePrivate))
    throw new UnknownValue('an extractable key has an unknown class');
}

export const KEY_RULES = {
  'key-exportable': {
    kind: 'advice',
    title: 'a private key that its owner can export',
    problem: 'A private key can be exported by its owner',
    expectation: 'No listed private key can be exported with an untrusted wrapping key',
    harm:
      "Anyone who learns the owner's password can wrap the private key with a key of their own, " +
      'and take it away.',
    fix: 'Unless an application exports the key, set wrap-with-trusted, which cannot be undone.',
    source: guide('bp-hsm-key-management'),
    exempt: unlessKeysToList,
    judge: judgeExports,
  },
  'trusted-key-decrypts': {
    kind: 'fault',
    title: 'a trusted wrapping key that can decrypt',
    problem: 'A trusted wrapping key can also decrypt',
    expectation: 'No listed key that is trusted for wrapping can decrypt',
    harm:
      'The owner of the wrapping key can wrap another key, decrypt the result, and so read the ' +
      "other key's secret.",
    fix: 'Stop trusting the key, but keep it for what it has wrapped.',
    source: `inferred from the ${guide('bp-application-integration')}`,
    exempt: unlessKeysToList,
    judge: judgeEach({
      describe: ({ attributes: { trusted, wrap, decrypt } }) =>
        trusted && wrap && decrypt && `has trusted=${trusted}, wrap=${wrap} and decrypt=${decrypt}`,
      isSound: revealsNothing,
      repair: distrust,
    }),
  },
  'key-quorum-unreachable': {
    kind: 'advice',
    title: 'a key whose quorum cannot be reached',
    problem: "A key's quorum needs more approvers than the key has",
    expectation: 'The quorum of each listed key can be reached',
    harm:
      'A key has one quorum for using it and one for managing it. The operations that need the ' +
      'affected quorum are blocked.',
    example:
      'a key needs 2 approvals and has two users, but only one of them has registered an ' +
      'approval key.',
    fix: "Have more of the key's users register approval keys.",
    source: `inferred from the ${guide('quorum-auth-chsm-cli-service-names')}`,
    exempt: unlessKeysToList,
    judge: judgeEach({
      describe: describeQuorum,
      isSound: hasNoQuorum,
      repair: (plan, key) => reachKeyQuorum(plan, key, findHighestQuorum(key)),
    }),
  },
} satisfies Record<string, ReviewRule>;
