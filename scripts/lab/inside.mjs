// The first process of the sandbox: inside.mjs FOLDER SCENARIO OPTIONS. It prints the report.
import { Lab } from './lab.mjs';
import { buildNetwork } from './network.mjs';

const [folder, scenario, json] = process.argv.slice(2);
// it mounts over /run and /etc/hosts, which must never happen outside the sandbox
if (process.pid !== 1) throw new Error('Start scenarios with scripts/lab/run.');
process.stdin.on('end', () => process.exit(1)).resume();

const options = JSON.parse(json);
buildNetwork(folder);
const lab = new Lab(options);

function fail(error) {
  process.stderr.write(`${lab.describeLogs()}\n${error.stack}\n`, () => process.exit(1));
}

process.on('unhandledRejection', fail);
try {
  const { run } = await import(`./scenarios/${scenario}.mjs`);
  const report = await run(lab, options);
  process.stdout.write(JSON.stringify(report), () => process.exit(0));
} catch (error) {
  fail(error);
}
