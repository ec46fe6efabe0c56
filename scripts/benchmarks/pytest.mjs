// Measures a run of pytest with 200 small KMS tests, each in an empty account and with Keyspan's
// start included, against the same tests under moto's mock_aws. Also measures what the kit adds to
// each test.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { execFileSync } from './deadlines.mjs';
import { middle } from './figures.mjs';

const SUITE = new URL('./kms_tests.py', import.meta.url).pathname;
const EMPTY_SUITE = new URL('./empty_tests.py', import.meta.url).pathname;
const KIT = new URL('../../kits/python/src', import.meta.url).pathname;
const PACKAGES = ['boto3==1.45.16', 'moto[kms]==5.2.7', 'pytest==9.2.0'];
const TESTS = 200;
const ROUNDS = 3;
export const WITH_KIT = ['-p', 'keyspan.plugin'];

const compare = (value, reference) => ({ value, reference, ratio: value / reference });

/** Installs pytest, and returns its command and the variables that the checkout's kit needs. */
export function preparePytest({ root, program }) {
  const python = join(root, 'venv/bin/python');
  execFileSync('python3', ['-m', 'venv', join(root, 'venv')]);
  execFileSync(python, ['-m', 'pip', 'install', '--quiet', ...PACKAGES]);
  const env = {
    ...process.env,
    KEYSPAN_COMMAND: program,
    KEYSPAN_HOME: '',
    PYTHONPATH: KIT,
    PYTHONDONTWRITEBYTECODE: '1',
  };
  return { command: [python, '-m', 'pytest', '-q', '-p', 'no:cacheprovider'], env };
}

/** @param context `root`: a directory; `program`: the path of the CLI */
export function pytest({ root, program }) {
  const prepared = preparePytest({ root, program });
  const [python, ...usual] = prepared.command;
  const env = {
    ...prepared.env,
    BENCH_RESULT: join(root, 'pytest-result'),
    BENCH_TESTS: String(TESTS),
  };
  const run = (...words) => execFileSync(python, [...usual, ...words], { env, cwd: root });
  const timeRun = (test) => {
    const begin = performance.now();
    run(...WITH_KIT, `${SUITE}::${test}`);
    return (performance.now() - begin) / 1000;
  };
  const timeEmptyTest = (test, options = []) => {
    run(...options, `${EMPTY_SUITE}::${test}`);
    return Number(readFileSync(env.BENCH_RESULT, 'utf8'));
  };
  const measureRound = () => {
    const moto = timeRun('test_moto');
    const ownClient = timeRun('test_own_client');
    const tunedMoto = timeRun('test_moto_with_one_session');
    const kitClient = timeRun('test_kit_client');
    const withKit = timeEmptyTest('test_with_kit', WITH_KIT);
    const withoutKit = timeEmptyTest('test_without_kit');
    return {
      ownClient: compare(ownClient, moto),
      tunedMoto: compare(ownClient, tunedMoto),
      kitClient: compare(kitClient, moto),
      eachTest: { ...compare(withKit, withoutKit), above: withKit - withoutKit },
    };
  };
  const rounds = Array.from({ length: ROUNDS }, measureRound);
  const pick = (figure) => rounds.map((round) => round[figure]);
  return [
    middle('pytest boto3', 's', pick('ownClient')),
    middle('pytest tuned', 's', pick('tunedMoto')),
    middle('pytest kit', 's', pick('kitClient')),
    middle('pytest empty', 'ms', pick('eachTest')),
  ];
}
