// Measures a run of pytest with 200 small KMS tests, each in an empty account and with Keyspan's
// start included, against the same tests under moto's mock_aws.
import { join } from 'node:path';
import { execFileSync } from './deadlines.mjs';
import { middle } from './figures.mjs';

const SUITE = new URL('./kms_tests.py', import.meta.url).pathname;
const KIT = new URL('../../kits/python/src', import.meta.url).pathname;
const PACKAGES = ['boto3==1.45.8', 'moto[kms]==5.2.7', 'pytest==9.2.0'];
const TESTS = 200;
const ROUNDS = 3;

/** @param context `root`: a directory; `program`: the path of the CLI */
export function pytest({ root, program }) {
  const python = join(root, 'venv/bin/python');
  execFileSync('python3', ['-m', 'venv', join(root, 'venv')]);
  execFileSync(python, ['-m', 'pip', 'install', '--quiet', ...PACKAGES]);
  const env = {
    ...process.env,
    BENCH_TESTS: String(TESTS),
    KEYSPAN_COMMAND: program,
    KEYSPAN_HOME: '',
    PYTHONPATH: KIT,
    PYTHONDONTWRITEBYTECODE: '1',
  };
  const time = (test) => {
    const options = ['-q', '-p', 'keyspan.plugin', '-p', 'no:cacheprovider'];
    const begin = performance.now();
    execFileSync(python, ['-m', 'pytest', ...options, `${SUITE}::${test}`], { env, cwd: root });
    return (performance.now() - begin) / 1000;
  };
  const [own, kit] = [[], []];
  for (let round = 0; round < ROUNDS; round += 1) {
    const reference = time('test_moto');
    const compare = (value) => ({ value, reference, ratio: value / reference });
    own.push(compare(time('test_own_client')));
    kit.push(compare(time('test_kit_client')));
  }
  return [middle('pytest boto3', 's', own), middle('pytest kit', 's', kit)];
}
