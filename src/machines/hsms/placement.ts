// How the leader changes the clusters when machines join and return.
import type { Clusters } from '../../cluster/clusters.js';
import type { Member } from '../../cluster/records/member.js';
import type { RunningCluster } from '../../cluster/running-cluster.js';
import { pause } from '../../core/deadline.js';
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { Logger } from '../../core/logs/log.js';
import { changeValue } from '../../store/change.js';
import { KEYSPACE } from '../../store/keyspace.js';
import type { Term } from '../leases/term.js';
import { MACHINE, type MachineRecord } from '../records/records.js';
import type { Roster } from '../records/roster.js';

export interface PlacementOptions {
  readonly term: Term;
  readonly roster: Roster;
  readonly clusters: Clusters;
  readonly log: Logger;
}

/** An HSM is moved only if this many others stay in service meanwhile. */
const STAYING_MIN = 2;

/** Runs until the term ends. */
export async function tendMachines(options: PlacementOptions): Promise<void> {
  const { term, roster, clusters, log } = options;
  const { signal } = term.ending;
  let known = '';
  while (!signal.aborted) {
    try {
      const { present } = roster;
      const now = present.map(({ id }) => id).join();
      // a machine that comes back may still have the token of an HSM that was removed
      if (now !== known) for (const one of clusters.all) await one.membership.finishRemovals();
      known = now;
      const joiner = present.find(({ needsHsm }) => needsHsm);
      if (joiner) await equip(joiner, options);
      else await roster.changes.wait(LIMITS.peer_ping_interval_ms);
    } catch (error) {
      if (term.isValid) log.warn({ err: error }, 'a new machine has no HSM yet');
      await pause(LIMITS.leader_backoff_ms, signal);
    }
  }
}

/** Gives a new machine the HSMs of its zone in the default cluster, or a new one. */
async function equip(machine: MachineRecord, options: PlacementOptions): Promise<void> {
  const { term, roster, clusters } = options;
  if (clusters.own) await moveHsms(clusters.own, machine, roster);
  const revision = await changeValue(term.store, KEYSPACE.machineRecord(machine.id), (entry) => {
    if (!entry) throw new KeyspanError('KeyspanRefused', `${machine.name} was removed`);
    return MACHINE.encode({ ...MACHINE.decode(entry), needsHsm: false });
  });
  await roster.waitFor(revision);
}

async function moveHsms(
  cluster: RunningCluster,
  { id, zone }: MachineRecord,
  roster: Roster,
): Promise<void> {
  const isMisplaced = ({ record, supervisor }: Member): boolean =>
    record.az.endsWith(zone) && roster.machine(supervisor.machine ?? '')?.zone !== zone;
  for (const member of cluster.members.filter(isMisplaced)) {
    const staying = cluster.members.filter((one) => one !== member && one.channel);
    if (staying.length >= STAYING_MIN) await cluster.membership.replace(member.id);
  }
  if (cluster.members.some(({ supervisor }) => supervisor.machine === id)) return;
  await cluster.membership.add(`${cluster.record.region}${zone}`);
}
