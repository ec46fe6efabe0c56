// Measures the processor time that `cluster recover-lost` takes for each key. The reference for
// 3,000 keys is the same figure for 300.
import { cpSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { readCpuMs } from '../../dist/core/processes/process-state.js';

const [FEW, MANY] = [300, 3_000];
const CONCURRENT_CREATES = 20;

/** Leaves a running installation whose tokens are older than its keys and their backup. */
async function loseKeys(home, count, { cli, connect, newKey }) {
  const [tokens, copy] = [join(home, 'hsms'), `${home}-tokens`];
  const up = () => cli(home, 'up', '--detach', '--hsms', '1', '--port', '0');
  up();
  cli(home, 'down');
  cpSync(tokens, copy, { recursive: true });
  up();
  const client = await connect(home);
  for (let made = 0; made < count; made += CONCURRENT_CREATES) {
    await Promise.all(Array.from({ length: CONCURRENT_CREATES }, () => newKey(client)));
  }
  await client.close();
  cli(home, 'backup', 'create');
  cli(home, 'down');
  rmSync(tokens, { recursive: true });
  cpSync(copy, tokens, { recursive: true });
  up();
}

async function measure(count, context) {
  const { root, cli } = context;
  const home = join(root, `recovery-${count}`);
  await loseKeys(home, count, context);
  const { pid, cluster } = JSON.parse(cli(home, 'status', '--json'));
  const readTotal = () => readCpuMs(pid) + readCpuMs(cluster.hsms[0].pid);
  const before = readTotal();
  // the command fails if a key is still lost
  cli(home, 'cluster', 'recover-lost');
  const perKeyMs = (readTotal() - before) / count;
  cli(home, 'down', '--delete');
  return perKeyMs;
}

/** @param context `root`; `cli(home, …args)`; `connect(home)`; `newKey(client)` */
export async function recovery(context) {
  const reference = await measure(FEW, context);
  const value = await measure(MANY, context);
  return { name: 'recovery of a key', unit: 'ms', value, reference, ratio: value / reference };
}
