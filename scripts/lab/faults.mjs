// The faults that the history scenario injects. Each lasts longer than a lease and an election,
// and is then repaired. An HSM on another machine is reached through that machine's peer port, so
// cutting that port also separates a daemon from the HSM.
import { existsSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { execFileSync } from '../benchmarks/deadlines.mjs';
import { dropPackets, PORTS } from './network.mjs';

const outlastLease = (lab) => pause(lab.leaseMs + 3 * lab.electionMs);

async function partition(lab, machine, rules) {
  dropPackets(machine.name, rules);
  await outlastLease(lab);
  dropPackets(machine.name);
}

async function reboot(lab, machine, { environment, whileOff } = {}) {
  await machine.powerOff();
  await outlastLease(lab);
  whileOff?.();
  await lab.restart(machine, environment);
}

async function suspend(lab, machine, kind) {
  const processes = machine.findProcesses(kind);
  for (const pid of processes) process.kill(pid, 'SIGSTOP');
  await outlastLease(lab);
  for (const pid of processes) {
    // its daemon kills an HSM that hangs for long
    if (existsSync(`/proc/${pid}`)) process.kill(pid, 'SIGCONT');
  }
}

/** The machine comes back with its clock off, and keeps it until it is next restarted. */
async function skewClock(lab, machine, offset) {
  const words = ['-m', 'now', 'printenv', 'LD_PRELOAD'];
  const LD_PRELOAD = execFileSync('faketime', words, { encoding: 'utf8' }).trim();
  const environment = { LD_PRELOAD, FAKETIME: offset, FAKETIME_DONT_FAKE_MONOTONIC: '1' };
  await reboot(lab, machine, { environment });
  await lab.awaitHealth();
  await outlastLease(lab);
  await reboot(lab, machine);
}

const oldDisk = ({ disk }) => join(disk, 'old-home');

/** Copies each home, as a snapshot of its disk would. */
export function saveDisks({ machines }) {
  for (const machine of machines) execFileSync('cp', ['-a', machine.home, oldDisk(machine)]);
}

function restoreDisk(machine) {
  rmSync(machine.home, { recursive: true });
  execFileSync('cp', ['-a', oldDisk(machine), machine.home]);
}

const { etcd, etcdPeer, peer } = PORTS;
const port = (number) => [`tcp dport ${number}`, `tcp sport ${number}`];
const toward = ({ address }, matches) => matches.map((match) => `ip daddr ${address} ${match}`);
const from = ({ address }, matches) => matches.map((match) => `ip saddr ${address} ${match}`);
const between = (other) => ({ input: from(other, port(peer)), output: toward(other, port(peer)) });
const internal = [etcd, etcdPeer, peer].flatMap(port);
const WITHOUT_ETCD = { input: [`tcp sport ${etcd}`], output: [`tcp dport ${etcd}`] };

/**
 * Each gets the lab and the roles of the machines: `leader`, `follower`, `third` and `etcdLeader`.
 * Clients can always reach a machine that runs, so they see what it does while it is cut off.
 */
export const FAULTS = {
  'kill-leader': (lab, { leader }) => reboot(lab, leader),
  'kill-follower': (lab, { follower }) => reboot(lab, follower),
  'kill-etcd-leader': (lab, { etcdLeader }) => reboot(lab, etcdLeader),
  'pause-leader': (lab, { leader }) => suspend(lab, leader, 'daemon'),
  'pause-follower': (lab, { follower }) => suspend(lab, follower, 'daemon'),
  'pause-hsm': (lab, { follower }) => suspend(lab, follower, 'hsm'),
  'pause-etcd-leader': (lab, { etcdLeader }) => suspend(lab, etcdLeader, 'etcd'),
  'leader-without-etcd': (lab, { leader }) => partition(lab, leader, WITHOUT_ETCD),
  'follower-without-etcd': (lab, { follower }) => partition(lab, follower, WITHOUT_ETCD),
  'leader-deaf-to-etcd': (lab, { leader }) => partition(lab, leader, { input: WITHOUT_ETCD.input }),
  'follower-mute-to-etcd': (lab, { follower }) =>
    partition(lab, follower, { output: WITHOUT_ETCD.output }),
  'leader-and-follower': (lab, { leader, follower }) => partition(lab, leader, between(follower)),
  'two-followers': (lab, { follower, third }) => partition(lab, follower, between(third)),
  'leader-cannot-call': (lab, { leader, follower }) =>
    partition(lab, follower, { input: from(leader, [`tcp dport ${peer}`]) }),
  'follower-cannot-call': (lab, { leader, follower }) =>
    partition(lab, leader, { input: from(follower, [`tcp dport ${peer}`]) }),
  'leader-without-peers': (lab, { leader }) => partition(lab, leader, { input: port(peer) }),
  'isolate-leader': (lab, { leader }) => partition(lab, leader, isolation),
  'isolate-follower': (lab, { follower }) => partition(lab, follower, isolation),
  'split-etcd': (lab, { etcdLeader }) => partition(lab, etcdLeader, { input: port(etcdPeer) }),
  'clock-ahead': (lab, { leader }) => skewClock(lab, leader, '+1h'),
  'clock-behind': (lab, { follower }) => skewClock(lab, follower, '-1h'),
  'old-disk': (lab, { leader }) => reboot(lab, leader, { whileOff: () => restoreDisk(leader) }),
};

/** The machine still reaches its own member of etcd, which has no quorum. */
const isolation = {
  input: internal.map((match) => `iifname "eth0" ${match}`),
  output: internal.map((match) => `oifname "eth0" ${match}`),
};
