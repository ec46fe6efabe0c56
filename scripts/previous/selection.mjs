// Chooses the tests that reach Keyspan as its users do: through the commands, the endpoints, the
// JavaScript library and the kits, or by running the manual's examples.

/** Where the tests of earlier releases are today. */
const MOVES = [
  ['test/installation/nest', 'test/nested-runs/nest'],
  ['test/record/', 'test/run-analysis/'],
  ['test/review/', 'test/cluster-review/'],
  ['test/verdicts/xks/', 'test/verdicts/xks-check/'],
];

function findCurrentPath(test) {
  const move = MOVES.find(([from]) => test.startsWith(from));
  return move ? test.replace(...move) : test;
}

/** A name is the start of today's path below `test`. */
const matches = (test, name) => findCurrentPath(test).startsWith(`test/${name}`);

const isAmong = (test, names) => names.some((name) => matches(test, name));

/** Of these, the slow tier's files run. The default tier tests modules, and not interfaces. */
const SLOW_TESTS = [
  'auth/',
  'aws/',
  'cli/',
  'client/',
  'clients/',
  'cloudhsm-client/',
  'cluster-review/',
  'examples/',
  'faults/application-actions',
  'hsm-users/',
  'installation/',
  'jce/',
  'kits/',
  'nested-runs/',
  'operator/',
  'pkcs11/check/',
  'pkcs11/module/cloudhsm',
  'pkcs11/module/module',
  'pkcs11/module/softhsm',
  'recorder/disclosure',
  'run-analysis/',
  'scripts/ceremony',
  'scripts/ci-jobs',
  'scripts/container',
  'scripts/external-key-stores',
  'scripts/features',
  'scripts/operators',
  'scripts/readme',
  'scripts/transcripts',
  'seeds/',
  'settings/',
  'snapshots/',
  'terminal/',
  'testing/',
  'verdicts/',
  'websocket/',
];

/** The default tier's files that use only an interface. */
const QUICK_TESTS = [
  'cli/main',
  'cli/users/sign-token',
  'client/client',
  'client/declarations',
  'client/envelope-',
  'cluster-review/review',
  'tour/',
  'verdicts/report-targets',
];

const LEFT_OUT = [
  // these call the release's own modules, and not a command
  'aws/kms/imported-keys.',
  'aws/kms/large-keys.',
  'aws/kms/multi-region-keys.',
  'aws/kms/post-quantum.',
  'aws/logs/paging.',
  'aws/s3/records/versions.',
  'cloudhsm-client/programs.',
  'cluster-review/unknown-values.',
  'verdicts/drill/generated-recoveries.',
  'verdicts/xks-check/examination',
  'verdicts/xks-check/planted-faults',
  // these take long, and other tests use the same interfaces
  'auth/rules/dependent-actions',
  'cli/softhsm/any-program',
  'cluster-review/remedies-',
  'jce/provider-tools',
  'nested-runs/nested-up',
  'pkcs11/check/agreement',
  'verdicts/drill/generated-servers',
  'verdicts/permissions/real-policies',
  'verdicts/runner/generated-scripts',
];

export function isChosen(test) {
  if (isAmong(test, LEFT_OUT) || test.endsWith('.containers.test.ts')) return false;
  return isAmong(test, test.endsWith('.slow.test.ts') ? SLOW_TESTS : QUICK_TESTS);
}

/** Tests that have moved would otherwise be left out without a word. */
export const listUnusedNames = (tests) =>
  [...SLOW_TESTS, ...QUICK_TESTS].filter((name) => !tests.some((test) => matches(test, name)));
