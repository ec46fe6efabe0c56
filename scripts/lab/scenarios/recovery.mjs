// Follows the procedures of docs/guides/several-machines.md: stopping all machines as for an
// upgrade, restoring etcd from a snapshot, replacing a machine, and going back to SQLite.
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { waitFor } from '../../benchmarks/deadlines.mjs';
import { AwsClient } from '../aws-client.mjs';
import { etcdctl, SHARED } from '../lab.mjs';
import { FOLDER } from '../network.mjs';
import { RECORDS } from '../records.mjs';

const connect = (machine) => new AwsClient(machine, { timeoutMs: 60_000 });
const onAll = (machines, ...words) => Promise.all(machines.map((one) => one.keyspan(...words)));

async function restoreEtcd(lab) {
  const { machines } = lab;
  const snapshot = join(FOLDER, 'snapshot');
  await etcdctl(machines[0], 'snapshot', 'save', snapshot);
  const later = await RECORDS.key(connect(machines[1]));
  await onAll(machines, 'down');
  for (const machine of machines) {
    await machine.powerOff();
    await lab.restoreEtcd(machine, snapshot);
  }
  await Promise.all(machines.map((machine) => lab.restart(machine)));
  const isNoticed = () => machines.some((one) => one.readLog(200).includes('store is behind'));
  await waitFor('the old store to be noticed', isNoticed, { timeoutMs: 60_000 });
  await machines[2].keyspan('store', 'adopt');
  await lab.awaitHealth();
  await assert.rejects(later.read(connect(machines[0])));
}

/** Its member of etcd stays, because replacing that is etcd's own procedure. */
async function replaceMachine(lab) {
  const { machines, spare } = lab;
  const [first, , old] = machines;
  const { zone } = (await first.operate('Status')).machines.find(({ name }) => name === old.name);
  await old.keyspan('down');
  await first.keyspan('machine', 'remove', old.name);
  await assert.rejects(old.keyspan('up', '--detach'), /not a member/);
  const invitation = join(SHARED, 'd.invitation');
  await first.keyspan('invite', '-o', invitation);
  spare.install({});
  await spare.powerOn();
  const place = [
    '--store',
    lab.store,
    '--shared',
    SHARED,
    '--advertise',
    spare.host,
    '--zone',
    zone,
  ];
  await spare.keyspan('up', '--detach', ...place, '--machine', spare.name, '--join', invitation);
  await lab.awaitHealth([first, machines[1], spare]);
}

/** The last machine is one that joined, so its home never had the records. */
async function returnToSqlite({ machines: [first, second], spare: last }) {
  await last.keyspan('down');
  await assert.rejects(last.keyspan('store', 'move', '--to', 'sqlite'), /KeyspanRefused/);
  await last.keyspan('up', '--detach');
  for (const machine of [first, second]) {
    await machine.keyspan('down');
    await last.keyspan('machine', 'remove', machine.name);
  }
  await last.keyspan('down');
  await last.keyspan('store', 'move', '--to', 'sqlite');
  await last.keyspan('up', '--detach');
  await last.keyspan('audit', 'verify');
}

export async function run(lab) {
  const { machines, spare } = lab;
  await lab.start();
  const keys = [await RECORDS.key(connect(machines[0]))];
  const passed = [];
  const check = async (procedure, running) => {
    keys.push(await RECORDS.key(connect(running.at(-1))));
    for (const machine of running) {
      for (const key of keys) assert.equal(await key.read(connect(machine)), key.initial);
    }
    lab.note(`${procedure}: all keys work`);
    passed.push(procedure);
  };
  await onAll(machines, 'down');
  await onAll(machines, 'up', '--detach');
  await lab.awaitHealth();
  await check('restart', machines);
  await restoreEtcd(lab);
  await check('restore', machines);
  await replaceMachine(lab);
  await check('replace', [machines[0], machines[1], spare]);
  await returnToSqlite(lab);
  await check('move', [spare]);
  return { passed };
}
