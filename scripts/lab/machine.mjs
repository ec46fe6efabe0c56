// One machine: a network namespace with its own processes and its own disk.
import { once } from 'node:events';
import { existsSync, mkdirSync, openSync, readdirSync, readFileSync } from 'node:fs';
import { readlinkSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { callOperator } from '../../dist/installation/operator-client.js';
import { findHome } from '../../dist/home/find-home.js';
import { run, spawn } from '../benchmarks/deadlines.mjs';
import { addressOf, dropPackets, FOLDER, PORTS } from './network.mjs';

const CLI = new URL('../../dist/cli/keyspan.cjs', import.meta.url).pathname;
export const ACCESS_KEY = { accessKeyId: 'AKIDTEAM', secretAccessKey: 'change-me' };
/** What the command line of each kind of process contains. */
const PROGRAMS = { daemon: 'daemon/program.cjs', hsm: 'keyspan hsm-', etcd: '--initial-cluster' };
const MS_PER_TICK = 10;

export class Machine {
  /** the process that holds the namespaces of this boot */
  #boot;
  #init;
  #environment = {};

  constructor(name) {
    this.name = name;
    this.host = `keyspan-${name}`;
    this.address = addressOf(name);
    this.url = `http://${this.address}:${PORTS.aws}`;
    this.disk = join(FOLDER, 'disks', name);
    this.home = join(this.disk, 'home');
  }

  /** @param settings the contents of its keyspan.yaml */
  install(settings) {
    mkdirSync(this.home, { recursive: true, mode: 0o700 });
    const all = { bind: '0.0.0.0', port: PORTS.aws, ...ACCESS_KEY, ...settings };
    writeFileSync(join(this.home, 'keyspan.yaml'), JSON.stringify(all));
  }

  /** @param environment further variables for Keyspan's processes */
  async powerOn(environment = {}) {
    const temporary = join(this.disk, 'tmp');
    rmSync(temporary, { recursive: true, force: true });
    mkdirSync(temporary, { recursive: true });
    this.#environment = {
      ...process.env,
      TMPDIR: temporary,
      KEYSPAN_HOME: this.home,
      ...environment,
    };
    // the other machines' disks are hidden, and the shell reaps orphans as an init process must
    const init = `
      mount --bind ${this.disk} /run/own; mount -t tmpfs tmpfs ${FOLDER}/disks
      mkdir ${this.disk}; mount --bind /run/own ${this.disk}
      echo; sleep infinity & wait`;
    const namespaces = ['unshare', '--pid', '--mount-proc', '--fork', '--kill-child'];
    const words = [`--net=/run/netns/${this.name}`, ...namespaces, 'bash', '-ec', init];
    this.#boot = spawn('nsenter', words, { stdio: ['ignore', 'pipe', 'ignore'] });
    await once(this.#boot.stdout, 'data');
    this.#init = this.#listProcesses().find(({ command }) => command.startsWith('bash')).pid;
    dropPackets(this.name);
  }

  /** Kills all its processes at once. As after a power failure, it closes no connection. */
  async powerOff() {
    dropPackets(this.name, { input: [''], output: [''] });
    process.kill(this.#init, 'SIGKILL');
    await once(this.#boot, 'exit', { signal: AbortSignal.timeout(120_000) });
  }

  #enter(words) {
    return ['--target', String(this.#init), '--net', '--pid', '--mount', ...words];
  }

  /** Starts a server whose output goes to a log on the machine's disk. */
  serve(name, words, env = process.env) {
    const log = openSync(join(this.disk, `${name}.log`), 'a');
    // as a child of nsenter, which stops when it does, it could keep the machine from powering off
    const detached = this.#enter(['sh', '-c', '"$@" &', 'sh', ...words]);
    spawn('nsenter', detached, { env, stdio: ['ignore', log, log] });
  }

  /** Starts a program with pipes. */
  spawn(words, env = {}) {
    return spawn('nsenter', this.#enter(words), { env: { ...this.#environment, ...env } });
  }

  /** Runs the `keyspan` command on this machine, and returns its output. */
  async keyspan(...words) {
    const command = this.#enter([process.execPath, CLI, ...words]);
    return (await run('nsenter', command, { env: this.#environment })).stdout;
  }

  /** Runs commands in which `keyspan` is this checkout's. */
  async shell(script, variables) {
    const prologue = `keyspan() { '${process.execPath}' '${CLI}' "$@"; }`;
    const command = this.#enter(['bash', '-euc', `${prologue}\n${script}`]);
    await run('nsenter', command, { env: { ...this.#environment, ...variables } });
  }

  /** The paths of its home, including the running daemon's socket. */
  get paths() {
    return findHome(this.home);
  }

  operate(action, params = {}) {
    return callOperator(this.paths, action, params);
  }

  /** The ids, as the sandbox sees them, of its processes of one kind in `PROGRAMS`. */
  findProcesses(kind) {
    const isWanted = ({ command }) =>
      command.includes(PROGRAMS[kind]) && !command.startsWith('nsenter');
    return this.#listProcesses().flatMap((one) => (isWanted(one) ? one.pid : []));
  }

  /** The CPU time that these processes have used, in milliseconds. */
  cpuMs(kind) {
    const ticks = this.findProcesses(kind).flatMap((pid) =>
      readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ').at(-1).split(' ').slice(11, 13),
    );
    return ticks.reduce((sum, one) => sum + Number(one), 0) * MS_PER_TICK;
  }

  readLog(lines) {
    const path = join(this.home, 'logs', 'daemon.log');
    return existsSync(path) ? readFileSync(path, 'utf8').split('\n').slice(-lines).join('\n') : '';
  }

  #listProcesses() {
    const network = `net:[${statSync(`/run/netns/${this.name}`).ino}]`;
    return readdirSync('/proc').flatMap((entry) => {
      try {
        if (!/^\d+$/.test(entry) || readlinkSync(`/proc/${entry}/ns/net`) !== network) return [];
        return { pid: Number(entry), command: readFileSync(`/proc/${entry}/cmdline`, 'utf8') };
      } catch {
        // it has just exited
        return [];
      }
    });
  }
}
