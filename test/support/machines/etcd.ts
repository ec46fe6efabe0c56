import { execFile, spawn, type ChildProcess } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { promisify } from 'node:util';
import { EtcdStore, type EtcdOptions } from '../../../src/store/etcd/etcd-store.js';
import { freePort } from '../free-port.js';

/** Set TESTS_ETCD to test another version of etcd. */
export const ETCD = process.env['TESTS_ETCD'] ?? 'etcd';
export const ETCD_ENV = {
  // each test file has a PATH of its own
  get PATH() {
    return process.env['PATH'];
  },
  ETCDCTL_API: '3',
  ...(process.arch === 'arm64' && { ETCD_UNSUPPORTED_ARCH: 'arm64' }),
};
export const STORE_ID = '0123456789abcdef0123456789abcdef';

/** A real etcd with one member on loopback. */
export class Etcd implements AsyncDisposable {
  readonly folder = mkdtempSync(join(tmpdir(), 'keyspan-etcd-'));
  readonly #flags: readonly string[];
  readonly #scheme: string;
  #process: ChildProcess | undefined;
  port = 0;

  constructor(flags: readonly string[]) {
    this.#flags = flags;
    this.#scheme = flags.some((flag) => flag.startsWith('--cert-file')) ? 'https' : 'http';
  }

  get data(): string {
    return join(this.folder, 'data');
  }

  get pid(): number {
    return this.#process?.pid ?? 0;
  }

  /** The URL of a store; by default, of one whose name is still unused. */
  url(name = randomBytes(6).toString('hex')): string {
    return `etcd://127.0.0.1:${this.port}/${name}`;
  }

  /** Starts it, also after `kill`. Its short election lets leases last as little as a second. */
  async start(): Promise<void> {
    const client = `${this.#scheme}://127.0.0.1:${(this.port ||= await freePort())}`;
    const flags = [
      `--data-dir=${this.data}`,
      `--listen-client-urls=${client}`,
      `--advertise-client-urls=${client}`,
      '--listen-peer-urls=http://127.0.0.1:0',
      '--heartbeat-interval=20',
      '--election-timeout=100',
      '--enable-grpc-gateway=false',
      '--logger=zap',
      ...this.#flags,
    ];
    const child = spawn(ETCD, flags, { env: ETCD_ENV, stdio: ['ignore', 'ignore', 'pipe'] });
    this.#process = child;
    const lines: string[] = [];
    await new Promise<void>((resolve, reject) => {
      createInterface(child.stderr).on('line', (line) => {
        if (lines.length < 200) lines.push(line);
        if (line.includes('serving client traffic')) resolve();
      });
      child.once('error', reject).once('close', () => reject(new Error(lines.join('\n'))));
    });
  }

  async kill(): Promise<void> {
    const child = this.#process;
    if (child?.kill('SIGKILL')) await once(child, 'exit');
  }

  /** Runs etcdctl, and returns its output. */
  async ctl(...args: readonly string[]): Promise<string> {
    const endpoint = `--endpoints=${this.#scheme}://127.0.0.1:${this.port}`;
    const patience = ['--dial-timeout=60s', '--command-timeout=60s'];
    const all = [endpoint, ...patience, ...args];
    return (await promisify(execFile)('etcdctl', all, { env: ETCD_ENV })).stdout;
  }

  /** etcd's own revision. */
  async revision(): Promise<number> {
    const answer = JSON.parse(await this.ctl('get', 'none', '--write-out=json'));
    return answer.header.revision;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.kill();
    rmSync(this.folder, { recursive: true, force: true });
  }
}

/** @param flags further flags of etcd */
export async function startEtcd(...flags: readonly string[]): Promise<Etcd> {
  for (let attempt = 1; ; attempt += 1) {
    const etcd = new Etcd(flags);
    try {
      await etcd.start();
      return etcd;
    } catch (error) {
      await etcd[Symbol.asyncDispose]();
      // another test may have taken the port in the meantime
      if (attempt === 3 || !String(error).includes('address already in use')) throw error;
    }
  }
}

/** Opens the store at `url`, or creates it. It is patient, because tests share a busy machine. */
export const openEtcdStore = (url: string, more: Partial<EtcdOptions> = {}): Promise<EtcdStore> =>
  EtcdStore.open({ url, id: STORE_ID, create: true, timeoutMs: 60_000, ...more });
