// @module-tag long
// @module-tag linux
import { expect, test } from 'vitest';
import { sum } from '../../../../src/core/counts.js';
import { copySoftHsm, prepareProxy } from '../../../support/pkcs11/libraries.js';
import { sample } from '../../../support/sample.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';
import {
  callWith,
  checkHabits,
  listRules,
  OWN_MODULE,
} from '../../../support/verdicts/habit-check.js';

/** These depend on how a library hands out handles, and on how it connects. */
const EVERYWHERE = {
  'logs-in': ['repeated-login', 'repeated-search'],
  initializes: ['repeated-initialize', 'repeated-login', 'repeated-search'],
  'keeps-sessions': ['open-sessions'],
  'nears-the-limit': ['open-sessions'],
  'keeps-keys': ['session-keys'],
  'replaces-keys': [],
  'closes-sessions': [],
};

const OTHER_HABITS = {
  searches: ['repeated-search'],
  'searches-less': [],
  'searches-first': [],
  'finds-nothing': [],
  'signs-batches': [],
  'varies-logins': ['repeated-search'],
  'one-test': ['repeated-login', 'repeated-search'],
  'many-tests': [],
  'fills-a-pool': [],
  'grows-a-pool': [],
  'busy-sessions': [],
  'prepares-keys': [],
};

const watchSoftHsm = () => ({
  options: ['--softhsm'],
  library: '"$KEYSPAN_SOFTHSM_LIBRARY" 12345678',
  env: copySoftHsm(temporaryDirectory()).env,
});

const ROUTES = {
  "Keyspan's module": () => ({ options: [], library: OWN_MODULE, env: {} }),
  '--token': () => ({
    options: ['--token', 'test:1234'],
    library: '"$KEYSPAN_PKCS11_MODULE" 1234',
    env: {},
  }),
  '--softhsm': watchSoftHsm,
  '--module': () => {
    const { path, env } = prepareProxy(temporaryDirectory());
    return { options: ['--module', path], library: `${path} 12345678`, env };
  },
  "AWS's client layout": () => ({
    options: ['--cloudhsm'],
    library: '"$KEYSPAN_CLOUDHSM_PREFIX/lib/libcloudhsm_pkcs11.so" "$CLOUDHSM_PIN"',
    env: {},
  }),
};

test.for(sample(Object.entries(ROUTES), 3))(
  'each habit is found with %s',
  { timeout: 180_000 },
  async ([, prepare]) => {
    const { options, library, env } = prepare();
    const habits = Object.keys(EVERYWHERE);
    const commands = habits.map((habit) => callWith(habit, library));
    const { code, stderr, report } = await checkHabits(commands, options, env);
    expect(code, stderr).toBe(0);
    expect(listRules(report, habits)).toEqual(EVERYWHERE);
    expect(report.functions).toMatchObject({ C_SignInit: 52 * (habits.length - 1) });
    expect(sum(Object.values(report.functions ?? {}))).toBe(report.calls);
    expect(JSON.stringify(report.waste)).not.toContain('secret-label');
  },
);

test('programs that only look wasteful get no note, and tests count apart', async () => {
  const { options, library, env } = watchSoftHsm();
  const habits = Object.keys(OTHER_HABITS);
  const commands = [...habits, 'searches'].map((habit) => callWith(habit, library));
  const { code, stderr, report } = await checkHabits(commands, options, env);
  expect(code, stderr).toBe(0);
  expect(listRules(report, habits)).toEqual(OTHER_HABITS);
  expect(report.waste.map(({ subject, count }) => `${subject}: ${count}`)).toEqual([
    'searches repeats a search: 52',
    'varies-logins repeats a search: 52',
    'one-test repeats its login in test_orders.py::test_load: 52',
    'one-test repeats a search in test_orders.py::test_load: 52',
  ]);
});

test('a search after an injected failure is no waste', async () => {
  const fault = 'keyspan fault add --call C_Sign --error CKR_SESSION_HANDLE_INVALID --times 52';
  const { code, stderr, report } = await checkHabits([fault, callWith('recovers')]);
  expect(code, stderr).toBe(0);
  expect(report.functions).toMatchObject({ C_FindObjectsInit: 52, C_OpenSession: 53 });
  expect(report.waste).toEqual([]);
});
