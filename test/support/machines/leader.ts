import { copyFileSync, existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { callOperator } from '../../../src/installation/operator-client.js';
import type { Home } from '../../../src/core/home-paths.js';
import type { StatusDocument } from '../../../src/protocol/keyspan/operator.js';
import type { DaemonOptions } from '../../../src/settings/flags.js';
import { startEtcd, type Etcd } from './etcd.js';

/** What is needed of a daemon to make it a machine. */
interface Daemon extends AsyncDisposable {
  readonly home: Home;
  launch(options: DaemonOptions): Promise<StatusDocument>;
  terminate(): Promise<unknown>;
}

/**
 * The etcd and the second machine that turn a test's daemon into a follower. The leader has no HSM
 * of the default cluster, so the test finds the HSMs that it asked for in its own home,
 * and each of their ENIs is the follower's.
 */
export class Leader<D extends Daemon> implements AsyncDisposable {
  readonly daemon: D;
  readonly #follower: Daemon;
  #etcd: Etcd | undefined;
  #hasJoined = false;

  constructor({ leader, follower }: { readonly leader: D; readonly follower: Daemon }) {
    this.daemon = leader;
    this.#follower = follower;
  }

  /** Starts both machines with the same settings, and returns the follower's status. */
  async up(given: DaemonOptions): Promise<StatusDocument> {
    // etcd refuses both; the fixture deletes its home anyway, and tests that inject faults say so
    const options = { ...given, ephemeral: false, faults: false };
    const { config } = this.#follower.home;
    if (existsSync(config)) copyFileSync(config, this.daemon.home.config);
    const { seed: _seed, metrics: _metrics, xksPort, ...common } = options;
    const own = { ...common, port: 0, ...(xksPort !== undefined && { xksPort: 0 }) };
    if (this.#hasJoined) {
      await this.daemon.terminate();
      await this.daemon.launch(own);
    } else await this.#install(own);
    const status = await this.#follower.launch(options);
    const leader = status.machines?.find((one) => one.leader)?.name;
    if (leader !== 'leader') throw new Error(`the test's daemon follows ${leader ?? 'nobody'}`);
    return status;
  }

  /** The follower creates the installation and its HSMs, and then leaves the lead to the other. */
  async #install(options: DaemonOptions): Promise<void> {
    const [follower, leader] = [this.#follower, this.daemon];
    const store = (this.#etcd ??= await startEtcd()).url('test');
    const shared = join(leader.home.root, 'shared');
    const common = { ...options, store, shared, advertise: '127.0.0.1:0' };
    await follower.launch({ ...common, machine: 'follower', zone: 'a' });
    const file = join(leader.home.root, 'invitation');
    writeFileSync(file, (await callOperator(follower.home, 'MachineInvite')).invitation);
    const { cluster } = await leader.launch({
      ...common,
      machine: 'leader',
      zone: 'f',
      join: file,
    });
    this.#hasJoined = true;
    for (const { id, machine } of cluster?.hsms ?? []) {
      if (machine === 'leader') await callOperator(follower.home, 'HsmRemove', { id }, 60_000);
    }
    await follower.terminate();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    try {
      await this.daemon[Symbol.asyncDispose]();
    } finally {
      await this.#etcd?.[Symbol.asyncDispose]();
    }
  }
}
