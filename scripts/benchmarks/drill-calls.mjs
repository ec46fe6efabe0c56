// Measures a long run of PKCS #11 calls in a drill's row, against SoftHSM2 alone.
import { join } from 'node:path';
import { packageFile } from '../../dist/core/package-file.js';
import { findHome } from '../../dist/home/find-home.js';
import { MODULE_FOLDER } from '../../dist/native-files/artifacts.js';
import { callOperator } from '../../dist/installation/operator-client.js';
import { execFileSync } from './deadlines.mjs';
import { bareToken, compare, measure } from './softhsm.mjs';

const ROUNDS = 7;
const FAILURE = { name: 'cloudhsm-throttles', targets: [{ call: 'C_Digest', nth: 250 }] };
/** the kind of calls, their number, the threads and the processes */
const WORKLOADS = {
  'mixed calls': 'mixed 100000 1 1',
  'cheap calls': 'cheap 400000 1 1',
  '4 threads': 'cheap 400000 4 1',
  '4 processes': 'cheap 400000 1 4',
};

/** @param context `root`: a directory; `cli(home, ...words)` */
export async function drillCalls({ root, cli }) {
  const [home, program] = [join(root, 'drill-calls'), join(root, 'workload')];
  const bare = { ...process.env, ...bareToken(join(root, 'drill-token')) };
  const source = packageFile('test/pkcs11/module/workload.c');
  const flags = ['-O2', `-I${packageFile(MODULE_FOLDER)}`, '-pthread', '-ldl'];
  execFileSync('cc', [source, '-o', program, ...flags]);
  const time = (words, env) =>
    parseFloat(execFileSync(program, [...words.split(' '), bare.KEYSPAN_PKCS11_MODULE], { env }));
  cli(home, 'up', '--detach', '--ephemeral', '--port', '0', '--softhsm', '--faults');
  try {
    const watched = { ...JSON.parse(cli(home, 'env', '--json')), ...bare };
    const drill = async (words) => {
      await callOperator(findHome(home), 'RecordStart', { id: 'a', drill: { failure: FAILURE } });
      const ms = time(words, watched);
      const record = await callOperator(findHome(home), 'RecordFinish', { id: 'a' });
      if (!record.drill.fired) throw new Error('The failure was not injected.');
      return ms;
    };
    const rows = [];
    for (const [name, words] of Object.entries(WORKLOADS)) {
      const both = { drill: () => drill(words), bare: () => time(words, bare) };
      rows.push(compare(`drill, ${name}`, 'ms', await measure(both, ROUNDS), ['drill', 'bare']));
    }
    return rows;
  } finally {
    cli(home, 'down');
  }
}
