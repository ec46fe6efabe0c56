// The rules about keys. A crypto-user lists only its own keys and those shared with it.
import { Unchecked } from './evidence.js';
import type { Item } from './outputs.js';
import { listApprovers, type Case } from './case.js';
import { distrust, reachKeyQuorum, restrictExport } from './remedies/keys.js';
import type { Plan } from './remedies/plan.js';
import { guide, unlessRunning, type Issue, type ReviewRule } from './rule.js';

type Key = Item<'keys'>;

const findHighestQuorum = (key: Key): number =>
  Math.max(0, ...Object.values(key['key-info']?.['key-quorum-values'] ?? {}));

function listHolders({ 'key-info': info }: Key): string[] {
  if (!info) return [];
  return [...info['key-owners'], ...info['shared-users']].map(({ username }) => username);
}

function describeQuorum(key: Key, { evidence }: Case): string | false {
  const needed = findHighestQuorum(key);
  if (needed <= 1) return false;
  const names = listHolders(key);
  const { length } = listApprovers(
    evidence.need('users').filter(({ username }) => names.includes(username)),
  );
  return length < needed && `needs ${needed} approvals, and ${length} of its users can approve`;
}

/**
 * A list does not name its cluster, but a crypto-user sees the keys that it owns or shares.
 * @throws Unchecked if it is empty, or if a page has only the keys of users whom this cluster lacks
 */
function requireKnownHolders({ evidence }: Case): void {
  if (evidence.listKnown('keys').length === 0) {
    throw new Unchecked('key list is empty. List the keys of a crypto-user who owns some');
  }
  const users = evidence.find('users');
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

/** @param describe says what is wrong with a key, after its name */
const judgeEach = (
  describe: (key: Key, given: Case) => string | false | undefined,
  repair: (plan: Plan, key: Key) => void,
) =>
  function* (given: Case): Iterable<Issue> {
    for (const key of given.evidence.listKnown('keys')) {
      const [problem, { label = '' }] = [describe(key, given), key.attributes];
      if (!problem) continue;
      const text = `The key "${label}" (${key['key-reference']}) ${problem}.`;
      yield { about: label, text, repair: (plan) => repair(plan, key) };
    }
    if (given.evidence.need('keys').some(({ attributes }) => attributes.class === undefined))
      throw new Unchecked('it needs key list with --verbose, as a crypto-user');
    requireKnownHolders(given);
  };

export const KEY_RULES = {
  'key-exportable': {
    kind: 'advice',
    title: 'a private key that its owner can export',
    problem: 'A private key can be exported by its owner',
    expectation: 'No listed private key can be exported with an untrusted wrapping key',
    harm:
      "Anyone who learns the owner's password can wrap the private key with a key of their own, " +
      'and take it away.',
    remedy:
      'Set wrap-with-trusted on the key, which cannot be undone. Generate new keys with ' +
      'extractable=false.',
    source: guide('bp-hsm-key-management'),
    exempt: unlessRunning,
    judge: judgeEach(
      ({ attributes: is }) =>
        is.class === 'private-key' &&
        is.extractable &&
        !is['wrap-with-trusted'] &&
        'has extractable=true and wrap-with-trusted=false',
      restrictExport,
    ),
  },
  'trusted-key-decrypts': {
    kind: 'fault',
    title: 'a trusted wrapping key that can decrypt',
    problem: 'A trusted wrapping key can also decrypt',
    expectation: 'No listed key that is trusted for wrapping can decrypt',
    harm:
      'The owner of the wrapping key can wrap another key, decrypt the result, and so read the ' +
      "other key's secret.",
    remedy:
      'Stop trusting the wrapping key, but keep it for unwrapping. Trust a new key that cannot ' +
      'decrypt.',
    source: `inferred from the ${guide('bp-application-integration')}`,
    exempt: unlessRunning,
    judge: judgeEach(
      ({ attributes: is }) =>
        is.trusted && is.wrap && is.decrypt && 'has trusted=true, wrap=true and decrypt=true',
      distrust,
    ),
  },
  'key-quorum-unreachable': {
    kind: 'advice',
    title: 'a key whose quorum cannot be reached',
    problem: 'Too few users of a key can approve to reach its quorum',
    expectation: 'The quorum of each listed key can be reached',
    harm: 'Depending on which quorum it is, nobody can use the key, or nobody can manage it.',
    example:
      'using a key needs 2 approvals. Its owner has registered an approval key, but the only ' +
      'user who shares the key has not.',
    remedy: "Have more of the key's users register an approval key.",
    source: `inferred from the ${guide('quorum-auth-chsm-cli-service-names')}`,
    exempt: unlessRunning,
    judge: judgeEach(describeQuorum, (plan, key) =>
      reachKeyQuorum(plan, key, findHighestQuorum(key)),
    ),
  },
} satisfies Record<string, ReviewRule>;
