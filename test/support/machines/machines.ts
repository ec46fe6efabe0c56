import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { KMSClient } from '@aws-sdk/client-kms';
import { expect } from 'vitest';
import { callOperator } from '../../../src/installation/operator-client.js';
import { waitForExit } from '../../../src/installation/daemon-process.js';
import { findHome } from '../../../src/home/find-home.js';
import type {
  OperatorAction,
  OperatorResults,
  StatusDocument,
} from '../../../src/protocol/keyspan/operator.js';
import { keyspan, type Outcome } from '../daemon/command.js';
import { eventually } from '../daemon/daemon-fixture.js';
import { removeAndListUnrecognized, UNRECOGNIZED } from '../daemon/home-check.js';
import { startEtcd, type Etcd } from './etcd.js';

export const ROOT_KEY = { accessKeyId: 'test', secretAccessKey: 'test' };

/** A daemon with its own home, which stands for one machine. */
export class Machine {
  readonly name: string;
  readonly home: string;
  /** as of its last start */
  started!: StatusDocument;
  /** AWS's SDK, without retries */
  kms = new KMSClient({});

  constructor(folder: string, name: string, settings: object) {
    this.name = name;
    this.home = join(folder, name);
    mkdirSync(this.home, { mode: 0o700 });
    writeFileSync(join(this.home, 'keyspan.yaml'), JSON.stringify({ port: 0, ...settings }));
  }

  get url(): string {
    return this.started.endpoints.aws;
  }

  run(...args: readonly string[]): Promise<Outcome> {
    return keyspan(args, { home: this.home });
  }

  operate<A extends OperatorAction>(action: A, params: object = {}): Promise<OperatorResults[A]> {
    return callOperator(findHome(this.home), action, params, 60_000);
  }

  /** @throws Error with the daemon's error if it does not start */
  async up(...options: readonly string[]): Promise<this> {
    const { code, stdout, stderr } = await this.run('up', '--detach', '--json', ...options);
    if (code !== 0) throw new Error(stderr.trimEnd().split('\n').at(-1));
    this.started = JSON.parse(stdout.toString());
    const { region } = this.started;
    this.kms.destroy();
    this.kms = new KMSClient({ endpoint: this.url, region, credentials: ROOT_KEY, maxAttempts: 1 });
    return this;
  }

  async ping(): Promise<number> {
    return (await fetch(`${this.url}/ping`)).status;
  }

  /** Kills the daemon. Its HSMs end with it. */
  async kill(): Promise<void> {
    process.kill(this.started.pid, 'SIGKILL');
    await waitForExit(this.started.pid, 10_000);
  }
}

/** Several daemons on loopback, over a real etcd. */
export class Machines implements AsyncDisposable {
  readonly folder = mkdtempSync(join(tmpdir(), 'keyspan-machines-'));
  readonly shared = join(this.folder, 'shared');
  readonly etcd: Etcd;
  readonly store: string;
  readonly all: Machine[] = [];
  readonly #settings: object;

  private constructor(etcd: Etcd, settings: object) {
    this.etcd = etcd;
    this.store = etcd.url();
    this.#settings = settings;
  }

  /** @param settings every machine's keyspan.yaml */
  static async open(settings: object = {}, etcdFlags: string[] = []): Promise<Machines> {
    return new Machines(await startEtcd(...etcdFlags), settings);
  }

  /** A machine that has not been started. */
  add(name: string): Machine {
    const machine = new Machine(this.folder, name, this.#settings);
    this.all.push(machine);
    return machine;
  }

  /** The options of a machine's first start. */
  options({ name }: Machine, { store = this.store, shared = this.shared } = {}): string[] {
    return ['--store', store, '--shared', shared, '--advertise', '127.0.0.1:0', '--machine', name];
  }

  /** @returns the invitation's file */
  async invite(by: Machine): Promise<string> {
    const file = join(mkdtempSync(join(this.folder, 'invitation-')), 'file');
    const { code, stderr } = await by.run('invite', '-o', file);
    if (code !== 0) throw new Error(stderr);
    return file;
  }

  /** Waits until `asked` knows a leader other than `except`. */
  leader(asked: Machine, except?: Machine): Promise<Machine> {
    return eventually(async () => {
      const { machines = [] } = await asked.operate('Status');
      const name = machines.find(({ leader }) => leader)?.name;
      return this.all.find((one) => one.name === name && one !== except);
    }, 'a leader is elected');
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const { kms } of this.all) kms.destroy();
    await Promise.all(this.all.map((machine) => machine.run('down')));
    await this.etcd[Symbol.asyncDispose]();
    const unrecognized = this.all.flatMap(({ home }) => removeAndListUnrecognized(findHome(home)));
    rmSync(this.folder, { recursive: true, force: true });
    expect(unrecognized, UNRECOGNIZED).toEqual([]);
  }
}
