// Chooses the tests that reach Keyspan as its users do: through the commands, the endpoints, the
// JavaScript library and the kits, or by running the manual's examples.

/** Where the tests of earlier releases are today. */
const MOVES = [
  ['test/cluster-review/', 'test/verdicts/review/'],
  ['test/faults/application-', 'test/operator/faults/application-'],
  ['test/hsm-users/', 'test/cluster/users/actions/'],
  [/^test\/installation\/(?=nest[^/]*$)/, 'test/installation/nested-runs/'],
  ['test/nested-runs/', 'test/installation/nested-runs/'],
  ['test/record/', 'test/verdicts/analysis/'],
  ['test/recorder/', 'test/verdicts/recorder/'],
  ['test/review/', 'test/verdicts/review/'],
  ['test/run-analysis/', 'test/verdicts/analysis/'],
  [/^test\/scripts\/(?=ceremony|external-key-stores|operators|readme)/, 'test/manual/'],
  ['test/seeds/', 'test/operator/seeds/'],
  ['test/snapshots/', 'test/operator/snapshots/'],
  ['test/verdicts/xks/', 'test/verdicts/xks-check/'],
];

function findCurrentPath(test) {
  return MOVES.reduce((path, [from, to]) => path.replace(from, to), test);
}

/** A name is the start of today's path below `test`. */
const matches = (test, name) => findCurrentPath(test).startsWith(`test/${name}`);

/** The length of the longest name that matches, or 0. */
const measureMatch = (test, names) =>
  Math.max(0, ...names.filter((name) => matches(test, name)).map((name) => name.length));

/** Of these, the slow tier's files run. The default tier tests modules, and not interfaces. */
const SLOW_TESTS = [
  'auth/',
  'aws/',
  'cli/',
  'client/',
  'clients/',
  'cloudhsm-client/',
  'cluster/users/actions/',
  'examples/',
  'installation/',
  'jce/',
  'kits/',
  'manual/',
  'operator/',
  'operator/faults/application-actions',
  'pkcs11/check/',
  'pkcs11/module/cloudhsm',
  'pkcs11/module/module',
  'pkcs11/module/softhsm',
  'scripts/ci-jobs',
  'scripts/container',
  'scripts/features',
  'scripts/transcripts',
  'settings/',
  'terminal/',
  'testing/',
  'verdicts/',
  'verdicts/recorder/disclosure',
  'websocket/',
];

/** The default tier's files that use only an interface. */
const QUICK_TESTS = [
  'cli/main',
  'cli/users/sign-token',
  'client/client',
  'client/declarations',
  'client/envelope-',
  'tour/',
  'verdicts/report-targets',
  'verdicts/review/review',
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
  'verdicts/drill/generated-recoveries.',
  'verdicts/review/unknown-values.',
  'verdicts/xks-check/examination',
  'verdicts/xks-check/planted-faults',
  // these take long, and other tests use the same interfaces
  'auth/rules/dependent-actions',
  'cli/softhsm/any-program',
  'installation/nested-runs/nested-up',
  'jce/provider-tools',
  'manual/runbook/interrupted-move',
  'pkcs11/check/agreement',
  'verdicts/drill/generated-servers',
  'verdicts/permissions/real-policies',
  'verdicts/review/remedies-',
  'verdicts/runner/generated-scripts',
  // these depend on the daemon's internals
  'operator/faults/',
  'verdicts/recorder/',
];

/** If a test is both named and left out, the longer name decides. */
export function isChosen(test) {
  if (test.endsWith('.containers.test.ts')) return false;
  const named = test.endsWith('.slow.test.ts') ? SLOW_TESTS : QUICK_TESTS;
  return measureMatch(test, named) > measureMatch(test, LEFT_OUT);
}

/** Tests that have moved would otherwise be left out without a word. */
export const listUnusedNames = (tests) =>
  [...SLOW_TESTS, ...QUICK_TESTS].filter((name) => !tests.some((test) => matches(test, name)));
