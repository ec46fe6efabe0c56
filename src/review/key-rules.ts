// The rules about keys. A crypto-user lists only its own keys and those shared with it.
import { Unchecked } from './evidence.js';
import type { Item } from './outputs.js';
import { guide, unlessRunning, type Case, type Issue, type ReviewRule } from './rule.js';
import { listApprovers } from './user-rules.js';

type Key = Item<'keys'>;

/** @param describe says what is wrong with a key, after its name */
const judgeEach = (describe: (key: Key, given: Case) => string | false | undefined) =>
  function* (given: Case): Iterable<Issue> {
    for (const key of given.evidence.listKnown('keys')) {
      const [problem, { label = '' }] = [describe(key, given), key.attributes];
      if (problem) yield { about: label, text: `${label} (${key['key-reference']}) ${problem}.` };
    }
    if (given.evidence.need('keys').some(({ attributes }) => attributes.class === undefined))
      throw new Unchecked('it needs key list with --verbose, as a crypto-user');
  };

export const KEY_RULES = {
  'key-exportable': {
    kind: 'advice',
    title: 'a private key that its owner can export',
    harm: "Whoever learns the owner's password can wrap it with a key of their own.",
    remedy: 'Set wrap-with-trusted, or generate it with extractable=false.',
    source: guide('bp-hsm-key-management'),
    exempt: unlessRunning,
    judge: judgeEach(
      ({ attributes: is }) =>
        is.class === 'private-key' &&
        is.extractable &&
        !is['wrap-with-trusted'] &&
        'is extractable',
    ),
  },
  'trusted-key-decrypts': {
    kind: 'fault',
    title: 'a trusted wrapping key that can decrypt',
    harm: 'Its owner can read every key that it wraps.',
    remedy: 'Generate a wrapping key without decrypt, and trust only that one.',
    source: `inferred from the ${guide('bp-application-integration')}`,
    exempt: unlessRunning,
    judge: judgeEach(({ attributes: is }) => is.trusted && is.wrap && is.decrypt && 'can decrypt'),
  },
  'key-quorum-unreachable': {
    kind: 'advice',
    title: 'a key whose quorum cannot be reached',
    harm: 'Nobody can use or manage the key.',
    remedy: "Have more of the key's users register an approval key.",
    source: `inferred from the ${guide('quorum-auth-chsm-cli-service-names')}`,
    exempt: unlessRunning,
    judge: judgeEach(({ 'key-info': info }, { evidence }) => {
      const needed = Math.max(0, ...Object.values(info?.['key-quorum-values'] ?? {}));
      if (!info || needed <= 1) return false;
      const names = [...info['key-owners'], ...info['shared-users']].map((one) => one.username);
      const { length } = listApprovers(
        evidence.need('users').filter(({ username }) => names.includes(username)),
      );
      return length < needed && `needs ${needed} approvals, and ${length} of its users can approve`;
    }),
  },
} satisfies Record<string, ReviewRule>;
