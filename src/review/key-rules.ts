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

function describeQuorum(key: Key, { evidence }: Case): string | false {
  const info = key['key-info'];
  const needed = findHighestQuorum(key);
  if (!info || needed <= 1) return false;
  const names = [...info['key-owners'], ...info['shared-users']].map(({ username }) => username);
  const { length } = listApprovers(
    evidence.need('users').filter(({ username }) => names.includes(username)),
  );
  return length < needed && `needs ${needed} approvals, and ${length} of its users can approve`;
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
      const text = `${label} (${key['key-reference']}) ${problem}.`;
      yield { about: label, text, repair: (plan) => repair(plan, key) };
    }
    if (given.evidence.need('keys').some(({ attributes }) => attributes.class === undefined))
      throw new Unchecked('it needs key list with --verbose, as a crypto-user');
  };

export const KEY_RULES = {
  'key-exportable': {
    kind: 'advice',
    title: 'a private key that its owner can export',
    harm: "Whoever learns the owner's password can wrap it with a key of their own.",
    remedy: 'Set wrap-with-trusted, which is permanent. Generate new keys with extractable=false.',
    source: guide('bp-hsm-key-management'),
    exempt: unlessRunning,
    judge: judgeEach(
      ({ attributes: is }) =>
        is.class === 'private-key' &&
        is.extractable &&
        !is['wrap-with-trusted'] &&
        'is extractable',
      restrictExport,
    ),
  },
  'trusted-key-decrypts': {
    kind: 'fault',
    title: 'a trusted wrapping key that can decrypt',
    harm: 'Its owner can read every key that it wraps.',
    remedy: 'Stop trusting it, but keep it for unwrapping. Trust a new key that cannot decrypt.',
    source: `inferred from the ${guide('bp-application-integration')}`,
    exempt: unlessRunning,
    judge: judgeEach(
      ({ attributes: is }) => is.trusted && is.wrap && is.decrypt && 'can decrypt',
      distrust,
    ),
  },
  'key-quorum-unreachable': {
    kind: 'advice',
    title: 'a key whose quorum cannot be reached',
    harm: 'Nobody can use or manage the key.',
    remedy: "Have more of the key's users register an approval key.",
    source: `inferred from the ${guide('quorum-auth-chsm-cli-service-names')}`,
    exempt: unlessRunning,
    judge: judgeEach(describeQuorum, (plan, key) =>
      reachKeyQuorum(plan, key, findHighestQuorum(key)),
    ),
  },
} satisfies Record<string, ReviewRule>;
