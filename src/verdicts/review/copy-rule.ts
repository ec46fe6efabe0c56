// The rule about what the copy in another region lacks: trust anchors, and KMS keys.
import {
  formatTime,
  listCopies,
  listOwn,
  nameBackup,
  parseCertificates,
  takenAt,
  type Backup,
  type Case,
} from './case.js';
import { Unchecked, UnknownValue } from './evidence.js';
import {
  describeDoubts,
  describeGap,
  findBestBackup,
  isOlderThan,
  listLacking,
  nameKeys,
  readStoreKeys,
  WEEK_MS,
  type Coverage,
  type StoreKeys,
} from './key-coverage.js';
import { OUTPUTS } from './outputs.js';
import { refreshCopy } from './remedies/backups.js';
import { guide, unlessActive, unlessTypeHasMtls, type Issue, type ReviewRule } from './rule.js';
import { findOwnStore } from './stores.js';

/** A backup cannot have a trust anchor whose certificate was issued after it. */
function* compareWithAnchors(given: Case, copy: Backup): Iterable<Issue> {
  if (given.cluster.Hsms.length === 0 && !given.evidence.find('anchors')) {
    const [final] = listOwn(given.evidence.need('backups'), given.cluster.ClusterId);
    if (final && takenAt(copy) >= takenAt(final)) return;
    throw new Unchecked('the copy is not of the last backup, and no HSM can list the anchors');
  }
  const starts = given.evidence
    .need('anchors')
    .map(({ certificate }) => Date.parse(parseCertificates(certificate)[0]?.validFrom ?? ''));
  // a certificate that is not valid yet does not show when it was issued
  const later = starts.filter((ms) => ms > copy.CreateTimestamp && ms <= given.atMs);
  if (later.length > 0) {
    const which =
      later.length === starts.length ? 'every trust anchor' : 'one of the trust anchors';
    yield {
      text: `The newest copy, ${nameBackup(copy)}, is older than ${which}.`,
      repair: (plan) => refreshCopy(plan, copy),
    };
  }
  if (starts.some(Number.isNaN)) throw new UnknownValue('the trust anchors cannot be read');
}

const LACKS_KEYS = {
  problem: 'The backup in another region lacks KMS keys of the key store',
  harm:
    "If the cluster and its region's backups are lost, nothing that those keys have encrypted " +
    'can be decrypted.',
};

/** @returns undefined if the copy has some keys, and lacks only those of the last week */
function findShortfall(
  given: Case,
  keys: StoreKeys,
  copy: Coverage,
): Pick<Issue, 'about' | 'text'> | undefined {
  const lacking = listLacking(keys, copy.untilMs);
  const start = `The newest copy, ${nameBackup(copy.backup)},`;
  const { CustomKeyStoreId, CreationDate = 0 } = findOwnStore(given) ?? {};
  if (lacking.length > 0 && lacking.length === keys.dated.length) {
    const text = `${start} has none of the listed keys. It lacks ${nameKeys(lacking)}.`;
    return { about: 'key store', text };
  }
  if (lacking.some((key) => isOlderThan(key, given.atMs - WEEK_MS))) {
    const text = `${start} lacks a key that is over a week old. It lacks ${nameKeys(lacking)}.`;
    return { about: 'KMS keys', text };
  }
  if (!keys.gap || copy.backup.CreateTimestamp >= CreationDate) return undefined;
  const store = `${CustomKeyStoreId}, which was created at ${formatTime(CreationDate)}`;
  return { about: 'key store', text: `${start} is older than ${store}.` };
}

const mayHideStore = (given: Case): boolean =>
  !findOwnStore(given) && !given.evidence.isWhole('keyStores');

function* judgeCopyAge(given: Case): Iterable<Issue> {
  const keys = readStoreKeys(given);
  const best = findBestBackup(given, 'elsewhere');
  const shortfall = keys && best && findShortfall(given, keys, best);
  if (shortfall) {
    yield { ...shortfall, wording: LACKS_KEYS, repair: (plan) => refreshCopy(plan, best.backup) };
  }
  const [copy] = listCopies(given);
  if (copy && !unlessAnchor(given)) yield* compareWithAnchors(given, copy);
  if (keys?.gap) throw new Unchecked(`it ${describeGap('the copy', keys.gap)}`);
  if (mayHideStore(given)) {
    throw new Unchecked(
      'it cannot tell whether a key store uses the cluster without all of ' +
        OUTPUTS.keyStores.command,
    );
  }
}

/** Names the keys that the copy lacks, unless a finding does. */
function describeUncopiedKeys(given: Case): string | undefined {
  const keys = readStoreKeys(given);
  const copy = findBestBackup(given, 'elsewhere');
  if (!keys || !copy) return undefined;
  const lacking = findShortfall(given, keys, copy) ? [] : listLacking(keys, copy.untilMs);
  const messages = [...describeDoubts(given, keys, copy)];
  if (lacking.length > 0) {
    messages.unshift(`The newest copy, ${nameBackup(copy.backup)}, lacks ${nameKeys(lacking)}.`);
  }
  return messages.join(' ') || undefined;
}

const unlessAnchor = (given: Case): string | false =>
  unlessTypeHasMtls(given) ||
  (given.evidence.find('anchors')?.length === 0 && 'there is no trust anchor to compare it with');

function unlessComparable(given: Case): string | false {
  const mayHaveKeys = findOwnStore(given) !== undefined || mayHideStore(given);
  if (mayHaveKeys && findBestBackup(given, 'elsewhere')) return false;
  return listCopies(given).length === 0 ? 'no copy was listed' : unlessAnchor(given);
}

export const COPY_RULE: ReviewRule = {
  kind: 'advice',
  title: 'a copy in another region that is older than a trust anchor or a KMS key',
  problem: 'The backup in another region is older than a trust anchor of mutual TLS',
  expectation:
    "The copy in another region is not older than the trust anchors' certificates. It has " +
    "some of a key store's listed keys, and all that are over a week old",
  harm:
    'A cluster that is restored from this backup refuses clients whose certificates come from ' +
    'the newer trust anchor. That cluster also has the old users and passwords from the backup.',
  example:
    'you copied a backup in March, and moved the clients to a new CA in June. The copy trusts ' +
    'only the old CA. This rule also reports a copy that [lacks KMS keys](#keys-and-backups).',
  fix: 'Copy a new backup to the other region, and keep the old copy until you have tested it.',
  source: `inferred from the ${guide('backups')}`,
  exempt: (given) => unlessActive(given) || unlessComparable(given),
  judge: judgeCopyAge,
  caveat: describeUncopiedKeys,
};
