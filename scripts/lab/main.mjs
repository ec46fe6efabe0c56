// The entry point of scripts/lab/run.
import { parseArgs } from 'node:util';
import { runScenario } from './sandbox.mjs';

const NUMBERS = ['seed', 'operations', 'leaseSeconds', 'electionMs'];
const strings = [...NUMBERS, 'faults', 'etcd'].map((name) => [name, { type: 'string' }]);
const { values, positionals } = parseArgs({
  options: { ...Object.fromEntries(strings), keep: { type: 'boolean' } },
  allowPositionals: true,
});
const options = { ...values, faults: values.faults?.split(','), verbose: true };
for (const name of NUMBERS) if (name in values) options[name] = Number(values[name]);

const report = await runScenario(positionals[0] ?? 'history', options);
process.stdout.write(`${JSON.stringify(report, null, 2)}\n`);
if (report.problems?.length > 0) process.exitCode = 1;
