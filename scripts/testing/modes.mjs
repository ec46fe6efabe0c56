// @ts-check
// Which tests each mode of scripts/test runs. `--previous` and `--mutants` are no such modes: they
// run another release's tests, and the tests of scripts/mutants/groups.mjs.
//
//   modes.mjs checks-code MODE  prints "yes" if the mode also checks types, lint and format
//   modes.mjs notes MODE        prints what the mode has left out
import { findTier, listTests, readTags } from './test-files.mjs';

/** @typedef {(test: string) => boolean} Selector */

/**
 * @typedef {object} Mode
 * @property {Selector} runs the files that it runs once
 * @property {Selector} [repeatsWithArchive]
 * @property {Selector} [repeatsThroughFollower]
 * @property {boolean} [isThroughFollower] whether each daemon of `runs` follows another one
 * @property {boolean} [isExhaustive] whether matrices run all their cases instead of a sample
 * @property {boolean} [checksCode]
 * @property {string[]} [notes] what it leaves out, for the end of the run
 */

/** The tests of the AWS services, key stores, HSM users and PKCS #11. */
const FOLLOWER_TESTS = new RegExp(
  '^test/(?:auth/known-secret|aws/|cli/(?:pkcs11|turns)|clients?/|cloudhsm-client/|' +
    'console/pages/operations|' +
    'cluster/(?:control-plane|key-stores|partitions|recovery|trust|users/actions)/|' +
    'daemon/(?:aws|clusters|kms|xks)|' +
    'manual/clients/|native-files/home-module|pkcs11/|websocket/)',
);

/** @type {(tier: string) => Selector} */
const inTier = (tier) => (test) => findTier(test) === tier;
/** @type {(tag: string) => Selector} */
const tagged = (tag) => (test) => readTags(test).includes(tag);

const isSlow = inTier('slow');
/** @type {Selector} */
const isInEitherTier = (test) => findTier(test) !== 'containers';
/** @type {Selector} */
const isForRelease = (test) => tagged('packaging')(test) || tagged('long')(test);

const SAMPLED =
  'large matrices ran a fixed sample; ./scripts/test --exhaustive runs all their cases';

/** @satisfies {Record<string, Mode>} */
const MODES = {
  default: {
    runs: inTier('default'),
    checksCode: true,
    notes: [
      `left out ${listTests().filter(isSlow).length} slow files, which take long, start daemons, ` +
        'or need a browser, a JDK, the AWS CLI or servers.',
      './scripts/test --slow and --release run them, and --containers tests the images',
    ],
  },
  slow: {
    runs: (test) => isSlow(test) && !isForRelease(test),
    notes: [
      SAMPLED,
      'left out the tests of packaging and releasing, and the files with the tag long; ' +
        './scripts/test --release runs them',
    ],
  },
  release: {
    runs: isForRelease,
    repeatsWithArchive: tagged('archive-sample'),
    repeatsThroughFollower: tagged('follower-sample'),
  },
  all: {
    runs: isInEitherTier,
    repeatsWithArchive: tagged('archive-sample'),
    repeatsThroughFollower: tagged('follower-sample'),
    checksCode: true,
    notes: [SAMPLED],
  },
  exhaustive: {
    runs: isInEitherTier,
    repeatsWithArchive: tagged('archive'),
    repeatsThroughFollower: tagged('follower-sample'),
    isExhaustive: true,
    checksCode: true,
  },
  follower: { runs: (test) => isSlow(test) && FOLLOWER_TESTS.test(test), isThroughFollower: true },
  archive: { runs: tagged('archive') },
  containers: { runs: inTier('containers') },
  /** for the files that a command line names, and for vitest without scripts/test */
  files: { runs: isInEitherTier },
};

/** @type {(name: string) => Mode} */
export const findMode = (name) => new Map(Object.entries(MODES)).get(name) ?? MODES.files;

if (import.meta.filename === process.argv[1]) {
  const [question, name = ''] = process.argv.slice(2);
  const { checksCode, notes = [] } = findMode(name);
  if (question === 'checks-code') process.stdout.write(checksCode ? 'yes' : '');
  else for (const note of notes) process.stdout.write(`keyspan: ${note}\n`);
}
