// Measures what --program and --reports cost a request, and how `permissions` grows.
import { join } from 'node:path';
import { buildPolicy, nameUses } from '../../dist/verdicts/analysis/learned-policy.js';
import { execFileSync } from './deadlines.mjs';
import { compare, measure } from './softhsm.mjs';

const ROUNDS = 5;
const BUCKETS = 1_000;

/** Prints the milliseconds of a request on a new connection, beside programs with many files. */
const CLIENT = `
const stdio = Array(500).fill(fs.openSync('/dev/null'));
const idle = Array.from({ length: 10 }, () => child_process.spawn('sleep', ['300'], { stdio }));
const headers = { 'x-amz-target': 'TrentService.GenerateRandom' };
headers['content-type'] = 'application/x-amz-json-1.1';
const send = () => new Promise((resolve) => http
  .request(process.env.AWS_ENDPOINT_URL, { method: 'POST', headers, agent: false }, (response) =>
    response.resume().on('end', resolve))
  .end('{"NumberOfBytes":8}'));
const time = async (count) => {
  const begin = performance.now();
  for (let sent = 0; sent < count; sent += 1) await send();
  return (performance.now() - begin) / count;
};
time(200).then(() => time(1000)).then((ms) => {
  console.log(ms);
  for (const one of idle) one.kill();
});`;

function timePolicy(buckets) {
  const uses = Array.from({ length: buckets }, (_, n) => [
    { action: 's3:CreateBucket', resource: `arn:aws:s3:::t-${n}` },
    { action: 's3:DeleteObject', resource: `arn:aws:s3:::t-${n}/a` },
  ]).flat();
  const begin = performance.now();
  buildPolicy(nameUses([uses, uses]));
  return performance.now() - begin;
}

/** @param context `root`: a directory; `program`: the path of the CLI */
export async function verdicts({ root, program }) {
  const request =
    (...options) =>
    () => {
      const words = ['check', '--hsms', '1', '--auth', 'any', ...options];
      const command = [program, ...words, '--', process.execPath, '-e', CLIENT];
      return Number(execFileSync(process.execPath, command, { stdio: 'pipe' }));
    };
  const rounds = await measure(
    {
      plain: request(),
      chosen: request('--program', 'node'),
      filed: request('--reports', join(root, 'reports')),
      few: () => timePolicy(BUCKETS),
      many: () => timePolicy(4 * BUCKETS),
    },
    ROUNDS,
  );
  return [
    compare('a request with --program', 'ms', rounds, ['chosen', 'plain']),
    compare('a request with --reports', 'ms', rounds, ['filed', 'plain']),
    compare('a policy for four times the buckets', 'ms', rounds, ['many', 'few']),
  ];
}
