// Injects faults in a seeded order while records are changed and read, then checks the history.
import { setTimeout as pause } from 'node:timers/promises';
import { waitFor } from '../../benchmarks/deadlines.mjs';
import { checkHistory } from '../checker.mjs';
import { FAULTS, saveDisks } from '../faults.mjs';
import { seedRandom, Workload } from '../workload.mjs';

function shuffle(items, random) {
  const ranked = items.map((item) => ({ item, rank: random(2 ** 30) }));
  return ranked.sort((a, b) => a.rank - b.rank).map(({ item }) => item);
}

async function findRoles(lab, random) {
  const leader = await lab.findLeader();
  const [follower, third] = shuffle(
    lab.machines.filter((one) => one !== leader),
    random,
  );
  return { leader, follower, third, etcdLeader: await lab.findEtcdLeader() };
}

/** The HSMs must end up with the same keys, and no daemon may have raised a false alarm. */
async function checkMachines({ machines }) {
  const ALARM = /"level":60|store is behind|AssertionError|TypeError/;
  const alarms = machines.flatMap((machine) =>
    machine
      .readLog(Infinity)
      .split('\n')
      .filter((line) => ALARM.test(line)),
  );
  let difference;
  const agree = () =>
    machines[0].keyspan('cluster', 'check').then(
      () => true,
      (error) => void (difference = error.stdout + error.stderr),
    );
  const options = { everyMs: 2_000, timeoutMs: 90_000 };
  return await waitFor('the HSMs to agree', agree, options).then(
    () => alarms,
    () => [...alarms, difference],
  );
}

/**
 * Every fault is injected at least once, and they are repeated until there are enough operations.
 * @param options `seed`; `operations`: how many must be answered; `faults`: their names
 */
export async function run(lab, options) {
  const { seed = 1, operations = 200_000, faults = Object.keys(FAULTS) } = options;
  const unknown = faults.find((name) => !(name in FAULTS));
  if (unknown) throw new Error(`Choose faults from: ${Object.keys(FAULTS).join(', ')}.`);
  const random = seedRandom(seed);
  const order = shuffle(faults, random);
  await lab.start();
  saveDisks(lab);
  const workload = new Workload(lab.machines, seedRandom(seed + 1));
  const { counts } = workload;
  await workload.start(options.readers);
  const injected = [];
  while (injected.length < order.length || counts.reads + counts.writes < operations) {
    const fault = order[injected.length % order.length];
    const roles = await findRoles(lab, random);
    const named = Object.entries(roles).map(([role, { name }]) => `${role} ${name}`);
    lab.note(`${fault} (${named.join(', ')}) after ${JSON.stringify(counts)}`);
    injected.push(fault);
    await FAULTS[fault](lab, roles);
    await lab.awaitHealth();
    const before = counts.writes;
    await waitFor(`changes after ${fault}`, () => counts.writes > before + 10);
    await pause(random(500));
  }
  await workload.finish();
  const { records, refusals } = workload;
  const problems = [...checkHistory(records), ...refusals, ...(await checkMachines(lab))];
  return { seed, ...counts, records: records.length, injected, problems: problems.slice(0, 50) };
}
