// Measures what a drill adds to each row, beyond the command's own time, what it saves by sharing
// runs, and what fault injection costs a PKCS #11 application while no fault is pending.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execFileSync } from './deadlines.mjs';
import { middle } from './figures.mjs';

const SERVICE = new URL('./drill-service.mjs', import.meta.url).pathname;
const JOB = new URL('./drill-job.mjs', import.meta.url).pathname;
const ALIASES = ['orders', 'invoices', 'letters', 'images'];
const ROUNDS = 3;
/** what a drill may add to each row */
const ALLOWANCE_MS = 500;

function timed(work) {
  const begin = performance.now();
  work();
  return performance.now() - begin;
}

/** @param context `root`: a directory; `program`: the path of the CLI */
export function drill({ root, program }) {
  const file = join(root, 'drill.json');
  const run = (keyspanWords, ...words) =>
    execFileSync(process.execPath, [program, ...keyspanWords, '--', process.execPath, ...words]);
  const rows = Array.from({ length: ROUNDS }, () => {
    const plain = timed(() => run(['run'], SERVICE, '12'));
    const whole = timed(() => run(['drill', '--no-softhsm', '--report', file], SERVICE, '12'));
    // the time of a row's command includes the deliberate delays
    const times = JSON.parse(readFileSync(file, 'utf8')).rows.map((row) => row.run.ms);
    const value = (whole - plain - times.reduce((sum, ms) => sum + ms)) / times.length;
    return { value, reference: ALLOWANCE_MS, ratio: value / ALLOWANCE_MS };
  });
  const rates = Array.from({ length: ROUNDS }, () => {
    const [reference, value] = [[], ['--faults']].map((flags) =>
      Number(run(['run', ...flags], SERVICE, '3000')),
    );
    return { value, reference, ratio: value / reference };
  });
  const seed = join(root, 'drill-seed.json');
  writeFileSync(seed, JSON.stringify({ keys: ALIASES.map((alias) => ({ aliases: [alias] })) }));
  const compareDrills = (...words) =>
    Array.from({ length: ROUNDS }, () => {
      const [value, reference] = [[], ['--exhaustive']].map((flags) =>
        timed(() => run(['drill', '--no-softhsm', '--seed', seed, ...flags], ...words)),
      );
      return { value, reference, ratio: value / reference };
    });
  return [
    middle('drill row', 'ms', rows),
    middle('plain drill, KMS', 'ms', compareDrills(JOB)),
    middle('plain drill, PKCS #11', 'ms', compareDrills(SERVICE, '12')),
    middle('with --faults', 'signatures/s', rates),
  ];
}
