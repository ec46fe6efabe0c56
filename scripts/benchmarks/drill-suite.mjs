// @ts-check
// Measures a plain drill of a large suite of pytest, against one run of that suite.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execFileSync } from './deadlines.mjs';
import { middle } from './figures.mjs';
import { preparePytest, WITH_KIT } from './pytest.mjs';

const SUITE = new URL('./drill_tests.py', import.meta.url).pathname;
const TESTS = 1_000;
/** three failures apply to Encrypt, so these make 21 places */
const KEYS = 7;

/** @param {{ root: string, program: string }} context a directory, and the path of the CLI */
export function drillSuite({ root, program }) {
  const { command, env } = preparePytest({ root, program });
  const seed = join(root, 'drill-suite-seed.json');
  const keys = Array.from({ length: KEYS }, (_, at) => ({ aliases: [`key${at}`] }));
  writeFileSync(seed, JSON.stringify({ keys }));
  const options = { cwd: root, env: { ...env, BENCH_TESTS: `${TESTS}`, BENCH_KEYS: `${KEYS}` } };
  const time = (/** @type {string} */ verb) => {
    const words = [program, verb, '--seed', seed, '--', ...command, ...WITH_KIT, SUITE];
    const begin = performance.now();
    execFileSync(process.execPath, words, options);
    return (performance.now() - begin) / 1_000;
  };
  const [reference, value] = [time('run'), time('drill')];
  return [middle('drill of 1,000 tests', 's', [{ value, reference, ratio: value / reference }])];
}
