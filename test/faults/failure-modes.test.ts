import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { packageFile } from '../../src/core/package-file.js';

const page = readFileSync(packageFile('docs/failure-modes.md'), 'utf8');
/** The faults that the page lists: the first cell of each row. */
const faults = [...page.matchAll(/^\| (?!fault \|)(.+?) \|/gm)].map(([, fault = '']) => fault);

/**
 * For each fault, the titles of the tests that verify what the page says, grouped by file below
 * `test`.
 */
const SHOWN_BY: Readonly<Record<string, Readonly<Record<string, readonly string[]>>>> = {
  'it dies (`kill -9`, a crash, `hsm crash`)': {
    'faults/one-hsm': ['while HSM %i is killed', 'while one crashes by order'],
    'faults/create-steps': ['when it is killed $when $operation'],
  },
  'it crashes with secrets in its memory': { 'faults/secrets': ['leave no core'] },
  'it hangs (SIGSTOP, a hung module)': {
    'faults/one-hsm': [
      'while one stands still',
      'an HSM that stands still for good is ended and started anew',
    ],
  },
  'all HSMs hang, on a busy or sleeping machine': {
    'daemon/cluster-enis': ['HSMs that all hang stay in service, and respond when they resume'],
  },
  'all HSMs die': {
    'daemon/cluster-enis': ['clients wait for HSMs at each door while none serves'],
  },
  'two of three die at once': {
    'cluster/keys/replicator': ['a create succeeds if two of three HSMs were killed just before'],
  },
  'it is away while keys are made, unshared or destroyed': {
    'faults/one-hsm': ['keys that are made while an HSM is away are on it when it serves again'],
    'faults/old-copies': ['gets what it missed while it was away, and loses what was destroyed'],
    'faults/key-deletion': ['while an HSM is away, and its copies go from every token'],
    'cluster/repair/record-changes': ['gets it before it serves, even if no HSM has it'],
  },
  'it dies while a key is made, changed or destroyed': {
    'faults/create-steps': [
      'when HSM $at is killed $when its insert',
      'when its maker is killed $when $operation',
    ],
    'faults/key-pairs': ['when an HSM is killed $when $operation'],
    'faults/record-steps': [
      'when HSM $at is killed $when it takes it up',
      'when the HSM that decides it is killed %s that',
      'when HSM $at is killed $when it destroys its copy',
    ],
  },
  'it cannot store a change of a key': {
    'cluster/repair/record-changes': [
      'is not used for the key until it has the change, and is reported',
    ],
  },
  'it hangs or crashes while users are changed': {
    'faults/changed-users': [
      'an HSM that stands still has what changes of users before it serves again',
    ],
    'cluster/sessions/user-table': [
      'an absent HSM gets every kind of change, even without other HSMs',
    ],
  },
  'it dies while PKCS #11 applications work': {
    'faults/p11': [
      'takes no signature of 8 MiB with it that is half-way',
      'fails no signature of several applications',
    ],
  },
  'it dies, hangs or is wiped while a key store uses it': {
    'faults/key-stores': ['%s of each', '%s while the store connects'],
  },
  'it is stopped by you': {
    'faults/one-hsm': ['while one is stopped and started by its operator'],
  },
  'it is stopped by you while users are changed': {
    'faults/changed-users': [
      'an HSM that its operator stopped is named, and does not let the user in',
    ],
  },
  'it dies while a user is changed': {
    'faults/users': ['of user create is made whole by the same command'],
  },
  'it cannot store a change of users': {
    'cluster/sessions/user-table': ['that fails to apply a missed change restarts'],
  },
  'it does not start with the daemon': {
    'daemon/cluster-enis': ['HSMs that do not start do not delay the one that does'],
  },
  'it has session objects of a PKCS #11 application and dies': {
    'faults/p11': ['takes its session objects, and nothing else'],
  },
  'two of three cannot store a new key': {
    'faults/create-steps': ['when two of three HSMs do not take it'],
  },
  'files of keys are damaged, truncated or deleted': {
    'faults/token-files': [
      'while it is stopped',
      'while it is killed',
      'while it runs, and then it is killed',
    ],
  },
  'users, quorum values, certificates or other records are lost or damaged': {
    'faults/token-repair': [
      'is repaired whichever file is %s, and the other HSM can be replaced',
      'gets its users and certificates from the store',
    ],
  },
  'its masking keys are lost or damaged': {
    'faults/token-repair': ['waits for another HSM when it has lost its masking keys'],
  },
  'files are damaged while the HSM runs': {
    'faults/token-repair': ['is reported and repaired when it is damaged while its HSM runs'],
  },
  'the same happens to the last HSM that serves': {
    'faults/token-repair': ['is not restarted, and hands over what it has in memory'],
  },
  'its token does not load, even from `token.copy`': {
    'faults/token-files': [
      'an HSM whose token does not load is wiped, and a new one takes its place',
    ],
  },
  'its directory is gone': {
    'cluster/repair/membership': ['replaces one that was wiped under load'],
  },
  'its directory is read-only': {
    'faults/token-files': ['the directory of one HSM becomes read-only'],
  },
  'its disk is full (less than 1 MiB or 64 files left)': {
    'faults/token-files': ['the disk of one HSM is full'],
  },
  'its directory is an older copy': {
    'faults/old-copies': [
      'comes back from an older copy of its directory and resurrects nothing',
      'keeps what nothing explains until the operator says that it is to go',
      'comes back from an older copy of its directory and undoes no unshare',
    ],
  },
  'two copies of a key differ': {
    'cluster/repair/upkeep': ['with another key in an intact file'],
  },
  'every token is gone': {
    'daemon/daemon': ['does not start, and creates nothing, when every token is gone'],
  },
  'the daemon is killed': {
    'faults/daemon': ['times, at any instant'],
    'faults/repeated-requests': ['changes of KMS keys happen once'],
  },
  'it is killed while a key is made': {
    'faults/create-steps': ['when the daemon is killed at %s'],
    'faults/key-pairs': ['when the daemon is killed at %s'],
  },
  'it is killed while a key is shared or changed': {
    'faults/record-steps': ['a change of a record is whole when the daemon is killed at %s: %s'],
  },
  'it is killed while a key is destroyed': {
    'faults/record-steps': ['when the daemon is killed while it is destroyed'],
  },
  'it is killed while a KMS key is deleted on its day': { 'faults/key-deletion': ['at %s'] },
  'it is killed while a user is changed': {
    'faults/changed-users': [
      'a daemon killed at %s of a deletion has it everywhere after the same command',
    ],
  },
  'it is killed while a snapshot is restored': {
    'faults/snapshots': ['the daemon is killed in the middle of a restore: %s'],
  },
  'it is killed while key material is imported or expires': {
    'faults/key-import': ['when the daemon is killed at %s'],
  },
  'it is killed while a multi-Region key changes': { 'faults/multi-region-keys': ['at %s'] },
  'it is killed while a key store is connected': {
    'faults/key-stores': ['while it connects the store goes on: %s'],
  },
  'it is killed while an HSM hangs': { 'faults/daemon': ['while one of its HSMs stands still'] },
  'it is killed while an HSM is paused': {
    'faults/daemon': ['while one of its HSMs is paused by its operator'],
  },
  'a second daemon starts on the home': {
    'faults/daemon': ['a second daemon on the home is refused, and the first goes on'],
  },
  'the store is older than the tokens': {
    'faults/old-copies': [
      'decides nothing until it is adopted, says so, and serves what it knows',
      'repairs nothing before its adoption, and all after it, restarts included',
      'is known by what it was without any new key, and more than once',
    ],
  },
  'the store is from before a key was unshared': {
    'faults/old-copies': [
      'gives back no right that was taken: before its adoption, after it, and later',
    ],
  },
  "a KMS key's deletion is due in an older store": {
    'faults/key-deletion': ['a store that is an older copy removes no key before its adoption'],
  },
  'all ENIs that a client was given leave': {
    'daemon/cluster-enis': ['a client learns of new ENIs, and survives the loss of its own'],
  },
  'an HSM leaves under load': {
    'cluster/repair/membership': ['an HSM can leave under load, and its directory is deleted'],
  },
  'an HSM leaves whose keys others lack': {
    'cluster/repair/membership': ['only if the others have every key'],
  },
  "an HSM leaves that alone has a user, or a user's last change": {
    'faults/token-repair': [
      'keeps missed changes missed, and the only HSM that has them cannot leave',
    ],
  },
  'an HSM joins while a member is damaged': {
    'faults/token-repair': [
      'is passed over as the source of a join when it has lost its masking keys',
    ],
  },
  'users are changed while an HSM joins': {
    'faults/changed-users': ['an HSM that joins has what changes of users at %s'],
  },
  'the daemon is killed while an HSM joins or is replaced': {
    'faults/membership-steps': [
      'a daemon killed at %s of a join has the new HSM',
      'a daemon killed in %s at %s has the new HSM alone',
    ],
  },
  'the daemon is killed while an HSM leaves': {
    'faults/membership-steps': ['a daemon killed at %s of a leave has that HSM %s'],
  },
  'the daemon is killed while a cluster is initialized': {
    'faults/ceremony': ['when the daemon is killed at %s'],
  },
  'an HSM is killed while its cluster is initialized': {
    'faults/ceremony': ['when its HSM is killed at %s'],
  },
  'the daemon is killed during a backup': { 'faults/backups': ['when the daemon is killed at %s'] },
  'the HSM that provides a backup is killed': {
    'faults/backups': ['when the HSM that gives it is killed at %s, %s that'],
  },
  "the daemon is killed while a cluster's last HSM is deleted": {
    'faults/backups': ['when the daemon is killed at %s'],
  },
  'the daemon is killed while that HSM is restored': {
    'faults/backups': ['when the daemon is killed at %s of its return'],
  },
  "a backup's file is damaged": {
    'front/cloudhsm/backups': ['create nothing if they are damaged'],
  },
};

test('the page has rows, and each has tests that verify it', () => {
  expect(faults.length).toBeGreaterThan(25);
  expect(faults).toEqual(Object.keys(SHOWN_BY));
});

const shown = Object.entries(SHOWN_BY).flatMap(([fault, files]) =>
  Object.entries(files).flatMap(([file, titles]) =>
    titles.map((title) => ({ fault, path: `test/${file}.test.ts`, title })),
  ),
);

test.each(shown)('$fault: $title', ({ path, title }) => {
  expect(existsSync(packageFile(path)), `a test file ${path}`).toBe(true);
  expect(readFileSync(packageFile(path), 'utf8')).toMatch(titlePattern(title));
});

/** Builds a pattern for the title as it appears in `test('…'` or `test.each(…)('…'`. */
function titlePattern(title: string): RegExp {
  const text = title.replaceAll(/[$()*+.?[\\\]^{|}]/g, String.raw`\$&`);
  return new RegExp(`['\`} ]${text}['\`]`);
}

test('every file in test/faults verifies a row of the page', () => {
  const named = shown.map(({ path }) => path);
  const here = readdirSync(packageFile('test/faults')).filter((name) => name.endsWith('.test.ts'));
  for (const name of here) {
    if (name !== 'failure-modes.test.ts') expect(named).toContain(`test/faults/${name}`);
  }
});
