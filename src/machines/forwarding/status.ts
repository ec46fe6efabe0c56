import { deadlineIn } from '../../core/deadline.js';
import { LIMITS } from '../../core/limits.js';
import type { MetricReading } from '../../audit/metrics.js';
import type { Machine } from '../machine.js';
import type { Roster } from '../records/roster.js';
import type { ClusterStatus, InstallationStatus } from '../../protocol/keyspan/operator.js';
import type { MachineStatus } from '../../protocol/keyspan/machines.js';
import { OPERATOR } from './calls.js';

/**
 * Adds the machines to a status, and warns of what keeps the promises from holding.
 * @param known the warnings that only the leader can find
 */
export function describeMachines(
  status: InstallationStatus,
  machine: Machine,
  known: readonly string[] = [],
): InstallationStatus {
  const { roster, record, lease } = machine;
  const { advertise, shared } = machine.identity;
  const locate = <T extends ClusterStatus>(cluster: T): T => ({
    ...cluster,
    hsms: cluster.hsms.map((hsm) => {
      const id = roster.placement(hsm.id);
      return id === undefined ? hsm : { ...hsm, machine: roster.label(id) };
    }),
  });
  const cluster = status.cluster && locate(status.cluster);
  const clusters = status.clusters.map(locate);
  const all = [...(cluster ? [cluster] : []), ...clusters];
  const machines = listMachines(roster, all);
  const isDown = machines.some(({ state }) => state === 'DOWN');
  const isServing = status.state === 'READY' || status.state === 'DEGRADED';
  const health = lease.isHeld
    ? isDown || !roster.leader
      ? 'DEGRADED'
      : status.state
    : 'UNAVAILABLE';
  return {
    ...status,
    state: isServing ? health : status.state,
    ...(cluster && { cluster }),
    clusters,
    // the home remembers these from an earlier start
    settings: { ...status.settings, machine: record.name, zone: record.zone, advertise, shared },
    machine: record.name,
    machines,
    warnings: [...new Set([...listWarnings(machine, all), ...known])],
  };
}

function listMachines(roster: Roster, clusters: readonly ClusterStatus[]): MachineStatus[] {
  const hsms = clusters.flatMap((cluster) => cluster.hsms);
  return roster.machines.map(({ id, name, zone }) => {
    const { host, port, version = null } = roster.presence(id) ?? {};
    return {
      name,
      zone,
      address: host === undefined ? null : `${host.includes(':') ? `[${host}]` : host}:${port}`,
      state: host === undefined ? 'DOWN' : 'UP',
      leader: roster.leader?.machine === id,
      version,
      hsms: hsms.filter(({ machine }) => machine === name).map((hsm) => hsm.id),
    };
  });
}

function listWarnings({ roster, lease }: Machine, clusters: readonly ClusterStatus[]): string[] {
  if (!lease.isHeld) return ['This machine has no lease in etcd, and serves no requests.'];
  const isAlone = roster.machines.length === 1;
  const onOne = clusters.filter(({ hsms }) => new Set(hsms.map((one) => one.machine)).size === 1);
  const differing = listDifferingSettings(roster);
  return [
    ...(roster.leader ? [] : ['No machine is the leader, so changes wait.']),
    ...(isAlone
      ? ['All keys are on this one machine until a second one joins. Run: keyspan invite']
      : onOne.map(({ id }) => `All HSMs of ${id} are on one machine, and so are its keys.`)),
    ...(differing.length > 0
      ? [`The machines differ in these settings: ${differing.join(', ')}.`]
      : []),
  ];
}

function listDifferingSettings(roster: Roster): string[] {
  const [first = {}, ...others] = roster.present.map(({ id }) => roster.presence(id)?.settings);
  return Object.keys(first).filter((name) => others.some((one) => one?.[name] !== first[name]));
}

/** This daemon's status, with the clusters as the leader sees them if it answers. */
export async function completeStatus(
  own: InstallationStatus,
  machine: Machine,
): Promise<InstallationStatus> {
  const { roster, peers, lease } = machine;
  const request = { action: 'Status', params: {} } as const;
  const deadline = deadlineIn(LIMITS.peer_call_timeout_ms);
  const leader = lease.isHeld ? roster.leader?.machine : undefined;
  const asked = leader === undefined ? undefined : peers.call(leader, OPERATOR, request, deadline);
  const seen = (await asked?.catch(() => undefined)) as InstallationStatus | undefined;
  if (!seen) return describeMachines(own, machine);
  const { cluster, clusters, keyTroubles } = seen;
  const keyStores = own.keyStores?.map((store) => {
    const { troubles, health } = seen.keyStores?.find(({ id }) => id === store.id) ?? {};
    // a proxy's health stays as this machine sees it, but only the leader tries to connect
    return { ...store, troubles, ...(store.state === 'FAILED' && { health }) };
  });
  const state = own.state === 'READY' ? seen.state : own.state;
  const shared = {
    clusters,
    keyTroubles,
    ...(cluster && { cluster }),
    ...(keyStores && { keyStores }),
  };
  return describeMachines({ ...own, ...shared, state }, machine, seen.warnings);
}

export function machineMetrics({ roster, lease, record }: Machine): MetricReading[] {
  const up = roster.present.length;
  const isLeader = lease.isHeld && roster.leader?.machine === record.id;
  return [
    { name: 'keyspan_machine_leader', value: Number(isLeader) },
    { name: 'keyspan_machine_serving', value: Number(lease.isHeld) },
    { name: 'keyspan_machines', labels: { state: 'UP' }, value: up },
    { name: 'keyspan_machines', labels: { state: 'DOWN' }, value: roster.machines.length - up },
  ];
}
