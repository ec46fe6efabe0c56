// Chooses the tests that reach Keyspan as its users do: through the commands, the endpoints, the
// JavaScript library and the kits, or by running the manual's examples.

/** A path below `test`, without the suffix of its tier. It names a file or a whole folder. */
const toName = (test) => test.replace(/^test\/|(?:\.slow)?\.test\.ts$/g, '');

const isAmong = (test, names) =>
  names.some((name) => toName(test) === name || toName(test).startsWith(`${name}/`));

/** Of these, the slow tier's files run. The default tier tests modules, and not interfaces. */
const SLOW_TESTS = [
  'auth',
  'aws',
  'cli',
  'client',
  'clients',
  'cloudhsm-client',
  'examples',
  'hsm-users',
  'installation',
  'jce',
  'kits',
  'operator',
  'pkcs11/check',
  'pkcs11/module/cloudhsm',
  'pkcs11/module/module',
  'pkcs11/module/softhsm',
  'record',
  'recorder/disclosure',
  'review',
  'scripts/ceremony',
  'scripts/ci-jobs',
  'scripts/container',
  'scripts/external-key-stores',
  'scripts/features',
  'scripts/operators',
  'scripts/readme',
  'scripts/transcripts',
  'seeds',
  'settings',
  'snapshots',
  'terminal',
  'testing',
  'verdicts',
  'websocket',
];

/** The default tier's files that use only an interface. */
const QUICK_TESTS = [
  'cli/main',
  'cli/users/sign-token',
  'client/client',
  'client/declarations',
  'client/envelope',
  'client/envelope-retry',
  'client/envelope-source',
  'review/review',
  'tour',
  'verdicts/report-targets',
];

const LEFT_OUT = [
  // these take minutes, and the other tests use the same interfaces
  'verdicts/drill/generated-servers',
  'verdicts/runner/generated-scripts',
];

export function isChosen(test) {
  if (isAmong(test, LEFT_OUT) || test.endsWith('.containers.test.ts')) return false;
  return isAmong(test, test.endsWith('.slow.test.ts') ? SLOW_TESTS : QUICK_TESTS);
}
