// An installation on three machines, each with a daemon, an HSM and a member of etcd.
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { run, spawn, waitFor } from '../benchmarks/deadlines.mjs';
import { Machine } from './machine.mjs';
import { FOLDER, NAMES, PORTS } from './network.mjs';

const HAPROXY = new URL('../../container/haproxy.cfg', import.meta.url);
const MANUAL = new URL('../../docs/guides/several-machines.md', import.meta.url);
export const SHARED = join(FOLDER, 'shared');
const WAIT = { everyMs: 200, timeoutMs: 120_000 };

const get = (url, options) => fetch(url, { ...options, signal: AbortSignal.timeout(2_000) });
const responds = (url) =>
  get(url)
    .then(async (answer) => (await answer.text(), answer.ok))
    .catch(() => false);

const url = ({ address }, port) => `http://${address}:${port}`;
const toWords = (flags) => Object.entries(flags).map(([flag, value]) => `--${flag}=${value}`);

export const etcdctl = (machine, ...words) =>
  run('etcdctl', [`--endpoints=${url(machine, PORTS.etcd)}`, ...words], {
    env: { ...process.env, ETCDCTL_API: '3' },
  });

export class Lab {
  machines = NAMES.slice(0, 3).map((name) => new Machine(name));
  spare = new Machine(NAMES[3]);
  store = `etcd://${this.machines.map(({ host }) => `${host}:${PORTS.etcd}`).join(',')}`;
  #options;

  /** @param options `etcd`: its program; `leaseSeconds`; `electionMs`: etcd's election timeout */
  constructor(options) {
    this.#options = { etcd: 'etcd', leaseSeconds: 5, electionMs: 1_000, ...options };
    this.leaseMs = this.#options.leaseSeconds * 1_000;
    this.electionMs = this.#options.electionMs;
  }

  note(message) {
    process.stderr.write(`${(performance.now() / 1_000).toFixed(1).padStart(6)} s  ${message}\n`);
  }

  /** Sets the machines up with the commands of the manual. */
  async start() {
    const [first, ...others] = this.machines;
    mkdirSync(SHARED);
    for (const machine of this.machines) {
      machine.install({ leaseSeconds: this.#options.leaseSeconds });
      await machine.powerOn();
      this.startEtcd(machine);
    }
    await this.#awaitEtcd(first);
    const blocks = readFileSync(MANUAL, 'utf8').matchAll(/^```sh\n([^]*?)^```$/gm);
    const [common, founding, joining] = [...blocks].map(([, commands]) => commands);
    await first.shell(common + founding, { SHARED });
    for (const machine of others) {
      await machine.shell(common + joining.replaceAll(/\bb\b/g, machine.name), { SHARED });
    }
    await this.awaitHealth();
    this.note('three machines are running');
  }

  /** Starts a machine that was powered off. */
  async restart(machine, environment) {
    await machine.powerOn(environment);
    this.startEtcd(machine);
    await machine.keyspan('up', '--detach');
  }

  startEtcd(machine) {
    const flags = {
      ...this.#describeMember(machine),
      'listen-peer-urls': url(machine, PORTS.etcdPeer),
      'listen-client-urls': url(machine, PORTS.etcd),
      'advertise-client-urls': url(machine, PORTS.etcd),
      'election-timeout': this.electionMs,
      'heartbeat-interval': this.electionMs / 10,
      // the default from 3.5 on; without it, a member that returns deposes the leader
      'pre-vote': true,
    };
    const unsupported = process.arch === 'arm64' && { ETCD_UNSUPPORTED_ARCH: 'arm64' };
    machine.serve('etcd', [this.#options.etcd, ...toWords(flags)], {
      ...process.env,
      ...unsupported,
    });
  }

  #describeMember(machine) {
    const members = this.machines.map((one) => `${one.name}=${url(one, PORTS.etcdPeer)}`);
    return {
      name: machine.name,
      'data-dir': join(machine.disk, 'etcd'),
      'initial-cluster': members.join(','),
      'initial-advertise-peer-urls': url(machine, PORTS.etcdPeer),
    };
  }

  /** Replaces the data of a stopped member of etcd. */
  async restoreEtcd(machine, snapshot) {
    const member = this.#describeMember(machine);
    rmSync(member['data-dir'], { recursive: true });
    await etcdctl(machine, 'snapshot', 'restore', snapshot, ...toWords(member));
  }

  #awaitEtcd({ address, name }) {
    const url = `http://${address}:${PORTS.etcd}/health`;
    return waitFor(`etcd on ${name}`, () => responds(url), WAIT);
  }

  /** Starts HAProxy with the configuration that the Compose file uses, and returns its URL. */
  async startBalancer() {
    const path = join(FOLDER, 'haproxy.cfg');
    // the machines' names are in /etc/hosts here
    writeFileSync(path, readFileSync(HAPROXY, 'utf8').replaceAll(' resolvers dns init', ' init'));
    spawn('haproxy', ['-db', '-n', '2000', '-f', path], { stdio: 'ignore' });
    const url = `http://127.0.0.1:${PORTS.aws}`;
    await waitFor('HAProxy', () => responds(`${url}/ping`), WAIT);
    return url;
  }

  /** Waits until every machine serves, and the leader sees all HSMs of its cluster in service. */
  async awaitHealth(running = this.machines) {
    for (const machine of this.machines) await this.#awaitEtcd(machine);
    for (const machine of running) {
      await waitFor(`${machine.name} to serve`, () => responds(`${machine.url}/ping`), WAIT);
    }
    const isWhole = ({ machines, cluster }) =>
      machines.every(({ state }) => state === 'UP') &&
      cluster.hsms.every(({ state }) => state === 'ACTIVE');
    await waitFor('all machines and HSMs', () => this.#status().then(isWhole, () => false), WAIT);
  }

  /** The machine of Keyspan's leader. */
  findLeader() {
    const find = ({ machines }) =>
      this.machines.find(({ name }) => machines.some((one) => one.leader && one.name === name));
    return waitFor('a leader', () => this.#status().then(find, () => undefined), WAIT);
  }

  /** The machine of etcd's leader. */
  findEtcdLeader() {
    const leads = ({ address }) =>
      get(`http://${address}:${PORTS.etcd}/metrics`)
        .then(async (answer) => /^etcd_server_is_leader 1$/m.test(await answer.text()))
        .catch(() => false);
    const find = async () =>
      this.machines[(await Promise.all(this.machines.map(leads))).indexOf(true)];
    return waitFor("etcd's leader", find, WAIT);
  }

  async moveEtcdLeader(machine) {
    const [, id] = (await etcdctl(machine, 'endpoint', 'status')).stdout.split(', ');
    await etcdctl(await this.findEtcdLeader(), 'move-leader', id);
  }

  #status() {
    return this.machines[0].operate('Status');
  }

  describeLogs() {
    return this.machines.map((one) => `--- ${one.name}\n${one.readLog(12)}`).join('\n');
  }
}
