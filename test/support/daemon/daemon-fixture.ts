import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import {
  closeSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { request, type IncomingMessage } from 'node:http';
import { createInterface } from 'node:readline';
import type { Readable } from 'node:stream';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { callOperator, isDaemonGone } from '../../../src/installation/operator-client.js';
import { daemonArgs, parseReady } from '../../../src/installation/daemon-process.js';
import type { DaemonOptions } from '../../../src/settings/flags.js';
import { KeyspanClient, type ConnectOptions } from '../../../src/client/client.js';
import { deadlineIn, hasPassed, pause } from '../../../src/core/deadline.js';
import { DAEMON_FLAGS } from '../../../src/core/processes/node-flags.js';
import type { Home } from '../../../src/core/home-paths.js';
import { findHome } from '../../../src/home/find-home.js';
import type { HsmStatus, StatusDocument } from '../../../src/protocol/keyspan/operator.js';
import { THROUGH_FOLLOWER } from '../machines/follower.js';
import { Leader } from '../machines/leader.js';
import { removeAndListUnrecognized, UNRECOGNIZED } from './home-check.js';
import { RawSocket, type RawSocketOptions } from './raw-socket.js';
import { testedFile, testedNode } from './tested-copy.js';

/** How long a test waits for anything before it gives up. Allows for slow machines. */
const PATIENCE_MS = 40_000;

export interface FixtureOptions extends DaemonOptions {
  /** added to the daemon's environment */
  readonly env?: Readonly<Record<string, string>>;
  /** an alternative daemon bundle, whose name must end with `daemon-program.cjs` */
  readonly program?: string;
}

/**
 * A real daemon with real HSM processes in its own home. Disposing stops everything, removes the
 * home, and fails if a process or an unrecognized file is left over. With `scripts/test
 * --follower`, the daemon is a follower of a second one, over a real etcd.
 */
export class DaemonFixture implements AsyncDisposable {
  readonly home: Home;
  #child: ChildProcess | undefined;
  #leader: Leader<DaemonFixture> | undefined;
  readonly #closing: AsyncDisposable[] = [];
  readonly #held = new DisposableStack();

  private constructor(home: Home) {
    this.home = home;
  }

  /** Creates a home without starting a daemon. */
  static prepare(): DaemonFixture {
    const create = (): DaemonFixture =>
      new DaemonFixture(findHome(mkdtempSync(join(tmpdir(), 'keyspan-daemon-'))));
    const fixture = create();
    if (THROUGH_FOLLOWER) fixture.#leader = new Leader({ leader: create(), follower: fixture });
    return fixture;
  }

  /** Like `prepare`, but the fixture is disposed of when the current test ends. */
  static ofTest(): DaemonFixture {
    const fixture = DaemonFixture.prepare();
    onTestFinished(() => fixture[Symbol.asyncDispose]());
    return fixture;
  }

  /**
   * A fixture for another daemon on an existing home. Whoever created the home must dispose of it.
   */
  static on(home: Home): DaemonFixture {
    return new DaemonFixture(home);
  }

  static async start(options: FixtureOptions = {}): Promise<DaemonFixture> {
    const fixture = DaemonFixture.prepare();
    try {
      await fixture.up(options);
      return fixture;
    } catch (error) {
      await fixture[Symbol.asyncDispose]();
      throw error;
    }
  }

  /**
   * Starts a daemon on the home and waits until it is ready.
   * @throws KeyspanError if the daemon fails to start
   */
  up(options: FixtureOptions = {}): Promise<StatusDocument> {
    return this.#leader?.up(options) ?? this.launch(options);
  }

  /** Like `up`, but never starts a leader. */
  async launch(options: FixtureOptions): Promise<StatusDocument> {
    const { env, program = testedFile('dist/daemon/program.cjs'), ...settings } = options;
    mkdirSync(this.home.logs, { recursive: true, mode: 0o700 });
    const log = openSync(this.home.daemonLog, 'a', 0o600);
    const args = [...DAEMON_FLAGS, program, ...daemonArgs(this.home, settings)];
    const child = spawn(testedNode(), args, {
      stdio: ['ignore', log, log, 'pipe'],
      // HSM processes inherit HOME, which shows which fixture they belong to
      env: { ...process.env, HOME: this.home.root, ...env },
    });
    closeSync(log);
    const lines = createInterface({ input: child.stdio[3] as Readable });
    const line = await Promise.race([
      once(lines, 'line').then(([text]) => text as string),
      once(child, 'exit').then(() => undefined),
    ]);
    if (line === undefined)
      throw new Error(`the daemon exited without printing anything: ${this.log()}`);
    if (!line.startsWith('{"ready"')) await ended(child);
    else this.#child = child;
    return parseReady(line);
  }

  /**
   * Writes a file for the `seed` option.
   * @returns its path
   */
  writeSeed(seed: object): string {
    const path = join(this.home.root, 'seed.json');
    writeFileSync(path, JSON.stringify(seed));
    return path;
  }

  get pid(): number {
    return this.#child?.pid ?? 0;
  }

  /** The daemon that makes the changes, and so logs, audits and counts them. */
  get leader(): DaemonFixture {
    return this.#leader?.daemon ?? this;
  }

  /** The homes of all machines, the leader's first. */
  get homes(): Home[] {
    return [...new Set([this.leader.home, this.home])];
  }

  /** The logs of all machines. */
  log(): string {
    return readAll(this.homes.map(({ daemonLog }) => daemonLog));
  }

  /** The audit logs of all machines' daemons, with every event so far. */
  async auditLog(): Promise<string> {
    return (await Promise.all(this.homes.map(readAuditLog))).join('');
  }

  /** Waits until no cluster has a repair, a change of its HSMs or an automatic backup ahead. */
  async waitUntilIdle(): Promise<void> {
    const listBusy = async () => (await callOperator(this.home, 'PendingWork')).clusters;
    await eventually(async () => (await listBusy()).length === 0 || undefined, 'idle clusters');
  }

  async status(): Promise<StatusDocument> {
    const { cluster, ...status } = await callOperator(this.home, 'Status');
    if (!cluster) throw new Error('the installation has no default cluster');
    return { ...status, cluster };
  }

  async hsms(): Promise<readonly HsmStatus[]> {
    return (await this.status()).cluster.hsms;
  }

  /** Waits until the HSM is in the given state, and returns its status. */
  async hsm(id: string, state: HsmStatus['state'] = 'ACTIVE'): Promise<HsmStatus> {
    return await eventually(async () => {
      const found = (await this.hsms()).find((hsm) => hsm.id === id);
      return found?.state === state ? found : undefined;
    }, `${id} is ${state}`);
  }

  async allActive(): Promise<readonly HsmStatus[]> {
    let hsms: readonly HsmStatus[] = [];
    const ask = async (): Promise<readonly HsmStatus[] | undefined> => {
      hsms = await this.hsms();
      return hsms.every(({ state }) => state === 'ACTIVE') ? hsms : undefined;
    };
    return await eventually(ask, 'all HSMs are ACTIVE').catch((error: Error) => {
      const told = hsms.map(({ id, state, reason }) => `${id} ${state} ${reason ?? ''}`);
      throw new Error(`${error.message}; there are ${told.join(', ')}`);
    });
  }

  /** The URL of an HSM's ENI. */
  async endpoint(id: string): Promise<string> {
    const { cluster, endpoints } = await this.status();
    const index = cluster.hsms.findIndex((hsm) => hsm.id === id);
    return endpoints.websocket[index] ?? '';
  }

  /** The root principal's identity and the CA to trust. */
  pems(): { ca: string; certificate: string; privateKey: string } {
    const { customerCa, clientCertificate, clientKey } = this.home;
    const [ca = '', certificate = '', privateKey = ''] = [
      customerCa,
      clientCertificate,
      clientKey,
    ].map((path) => readFileSync(path, 'utf8'));
    return { ca, certificate, privateKey };
  }

  /** Connects a client to all ENIs, or to the given ones. It is closed with the fixture. */
  async client(
    options: Partial<ConnectOptions & ReturnType<DaemonFixture['pems']>> = {},
  ): Promise<KeyspanClient> {
    const endpoints = options.endpoints ?? (await this.status()).endpoints.websocket;
    const client = await KeyspanClient.connect({ ...this.pems(), ...options, endpoints });
    this.#closing.push(client);
    return client;
  }

  /** Opens a raw WebSocket to an ENI. It is closed with the fixture. */
  async socket(options: Partial<RawSocketOptions> = {}): Promise<RawSocket> {
    const url = options.url ?? (await this.status()).endpoints.websocket[0] ?? '';
    const socket = await RawSocket.open({ ...this.pems(), ...options, url });
    this.#closing.push(socket);
    return socket;
  }

  /** Sends a raw HTTP request to the operator socket. */
  async operatorRequest(
    path: string,
    body: string | Buffer,
    method = 'POST',
  ): Promise<{ status: number; body: string }> {
    // Node states no length for a GET or DELETE, whose body would then be read as the next request.
    const headers = { 'content-length': Buffer.byteLength(body) };
    const socketPath = this.home.operatorSocket;
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      request({ socketPath, path, method, headers, agent: false }, resolve)
        .once('error', reject)
        .end(body);
    });
    const chunks: Buffer[] = [];
    for await (const chunk of response as AsyncIterable<Buffer>) chunks.push(chunk);
    return { status: response.statusCode ?? 0, body: Buffer.concat(chunks).toString('utf8') };
  }

  /** Stops the daemon gracefully and waits until it has exited. */
  async down(): Promise<number | null> {
    const [code] = await Promise.all([this.terminate(), this.#leader?.daemon.terminate()]);
    return code;
  }

  /** Like `down`, but leaves a leader running. */
  async terminate(): Promise<number | null> {
    const child = this.#child;
    if (!child) return null;
    this.#child = undefined;
    child.kill('SIGTERM');
    return await ended(child);
  }

  /** Kills the daemon with SIGKILL, without signalling its HSM processes. */
  async kill(): Promise<void> {
    const child = this.#child;
    this.#child = undefined;
    child?.kill('SIGKILL');
    if (child) await ended(child);
  }

  /** The HSM processes of this home, including stopped ones, whichever daemon started them. */
  processes(): number[] {
    return findProcesses(this.home);
  }

  /** Waits until no HSM process of this home is left. */
  async noProcesses(): Promise<void> {
    await eventually(
      async () => (this.processes().length === 0 ? true : undefined),
      'no HSM process is left',
    );
  }

  /** Keeps something until the fixture has ended, and its daemon has stopped. */
  hold(resource: Disposable): void {
    this.#held.use(resource);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    using _held = this.#held;
    for (const each of this.#closing.splice(0)) await each[Symbol.asyncDispose]();
    await this.down();
    const left = this.processes();
    for (const pid of left) process.kill(pid, 'SIGKILL');
    const unrecognized = removeAndListUnrecognized(this.home);
    rmSync(this.home.root, { recursive: true, force: true });
    rmSync(this.home.runtime, { recursive: true, force: true });
    await this.#leader?.[Symbol.asyncDispose]();
    expect(left, 'HSM processes that the daemon left').toEqual([]);
    expect(unrecognized, UNRECOGNIZED).toEqual([]);
  }
}

const readAll = (paths: readonly string[]): string =>
  paths.map((path) => (existsSync(path) ? readFileSync(path, 'utf8') : '')).join('');

/** Reads a home's audit log, after a running daemon has written its pending records. */
export async function readAuditLog(home: Home): Promise<string> {
  await callOperator(home, 'AuditHead').catch((error: unknown) => {
    if (!isDaemonGone(error)) throw error;
  });
  return readAll([join(home.audit, 'audit.jsonl')]);
}

async function ended(child: ChildProcess): Promise<number | null> {
  const timer = setTimeout(() => child.kill('SIGKILL'), PATIENCE_MS);
  if (child.exitCode === null && child.signalCode === null) await once(child, 'exit');
  clearTimeout(timer);
  return child.exitCode;
}

/** Finds the processes that inherited the home's environment, except for the daemon. */
function findProcesses(home: Home): number[] {
  const isOurs = (pid: string): boolean => {
    try {
      const environment = readFileSync(`/proc/${pid}/environ`, 'utf8').split('\0');
      if (!environment.includes(`HOME=${home.root}`)) return false;
      return !/daemon.program\.cjs/.test(readFileSync(`/proc/${pid}/cmdline`, 'utf8'));
    } catch {
      return false;
    }
  };
  return readdirSync('/proc')
    .filter((name) => /^\d+$/.test(name) && isOurs(name))
    .map(Number);
}

/** Sends a signal to a single process, never to a process group. */
export function signal(pid: number | null | undefined, name: NodeJS.Signals): void {
  if (!pid) throw new Error('there is no such process');
  process.kill(pid, name);
}

/** the range of polling intervals in milliseconds; polling also puts load on whatever is polled */
const [POLL_MIN_MS, POLL_MAX_MS] = [25, 150];

/** Polls, at growing intervals, until the function returns a value. */
export async function eventually<T>(
  ask: () => Promise<T | undefined>,
  what: string,
  timeoutMs = PATIENCE_MS,
): Promise<T> {
  const deadline = deadlineIn(timeoutMs);
  for (let wait = POLL_MIN_MS; ; wait = Math.min(1.5 * wait, POLL_MAX_MS)) {
    const found = await ask();
    if (found !== undefined) return found;
    if (hasPassed(deadline)) throw new Error(`timed out waiting for: ${what}`);
    await pause(wait);
  }
}
