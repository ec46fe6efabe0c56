// The sandbox's network: a bridge, on which the clients and HAProxy have an address, and a
// network namespace for each machine. The addresses are from a block reserved for documentation.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execFileSync } from '../benchmarks/deadlines.mjs';

export const FOLDER = '/run/lab';
/** The machines of the installation, and a spare one. */
export const NAMES = ['a', 'b', 'c', 'd'];
export const PORTS = { aws: 4599, peer: 4600, etcd: 2379, etcdPeer: 2380 };

export const addressOf = (name) => `192.0.2.${NAMES.indexOf(name) + 1}`;

const shell = (script) => execFileSync('sh', ['-ec', script], { stdio: 'pipe' });

export function buildNetwork(folder) {
  const hosts = NAMES.map((name) => `${addressOf(name)} keyspan-${name}\n`);
  writeFileSync(join(folder, 'hosts'), `127.0.0.1 localhost\n${hosts.join('')}`);
  writeFileSync(join(folder, 'resolv.conf'), 'nameserver 127.0.0.1\n');
  shell(`
    mount --bind '${folder}/hosts' /etc/hosts
    [ ! -e /etc/resolv.conf ] || mount --bind '${folder}/resolv.conf' /etc/resolv.conf
    cd '${folder}'
    mount -t tmpfs tmpfs /run
    mkdir ${FOLDER} /run/own
    mount --no-canonicalize --bind . ${FOLDER}
    ip link set dev lo up
    ip link add name lan type bridge
    ip address add 192.0.2.254/24 dev lan
    ip link set dev lan up`);
  for (const name of NAMES) {
    shell(`
      ip netns add ${name}
      ip link add name to-${name} type veth peer name eth0 netns ${name}
      ip link set dev to-${name} master lan up
      ip -n ${name} address add ${addressOf(name)}/24 dev eth0
      ip -n ${name} link set dev lo up
      ip -n ${name} link set dev eth0 up`);
  }
}

/**
 * Replaces a machine's firewall.
 * @param rules nftables matches of the packets to drop, for the hooks `input` and `output`
 */
export function dropPackets(name, rules = {}) {
  const chains = Object.entries(rules).map(([hook, matches]) => {
    const drops = matches.map((match) => `${match} drop\n`).join('');
    return `chain ${hook} {\ntype filter hook ${hook} priority 0\n${drops}}\n`;
  });
  const input = `flush ruleset\ntable inet faults {\n${chains.join('')}}\n`;
  execFileSync('nsenter', [`--net=/run/netns/${name}`, 'nft', '-f', '-'], { input });
}
