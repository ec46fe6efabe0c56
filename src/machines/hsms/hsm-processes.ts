import { createConnection } from 'node:net';
import type { Duplex } from 'node:stream';
import type { ClusterRecord, HsmRecord } from '../../cluster/records/cluster.js';
import type { Secrets } from '../../cluster/records/secrets.js';
import { LocalHost } from '../../cluster/startup/hsm-host.js';
import { getHsmSocket, prepareLaunch } from '../../cluster/startup/launch.js';
import { KeyspanError } from '../../core/errors.js';
import type { HsmId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import type { Home } from '../../core/home-paths.js';
import type { Logger } from '../../core/logs/log.js';
import { Supervisor } from '../../cluster/supervision/supervisor.js';
import type { Roster } from '../records/roster.js';
import type { ClusterCatalog } from './cluster-catalog.js';

/** What an HSM's machine knows about its process. It is ACTIVE once it accepts connections. */
export interface ProcessStatus extends Pick<
  Supervisor,
  'state' | 'pid' | 'reason' | 'failures' | 'crashes' | 'restarts'
> {
  readonly lacksProgram: boolean;
  /** the serial number of its token */
  readonly serial: string | undefined;
}

export interface HsmProcessesOptions {
  readonly machine: string;
  readonly home: Home;
  readonly secrets: Secrets;
  readonly roster: Roster;
  readonly catalog: ClusterCatalog;
  readonly log: Logger;
}

interface Hosted {
  readonly supervisor: Supervisor;
  readonly connections: Set<Duplex>;
  readonly records: { cluster: ClusterRecord; hsm: HsmRecord; serial?: string };
}

/**
 * The HSM processes of this machine. It keeps them in the state that their records ask for, whoever
 * the leader is, so they outlive a change of leader.
 */
export class HsmProcesses implements AsyncDisposable {
  readonly #options: HsmProcessesOptions;
  readonly #host: LocalHost;
  readonly #hosted = new Map<HsmId, Hosted>();
  readonly #erased = new Set<HsmId>();
  #isClosed = false;

  constructor(options: HsmProcessesOptions) {
    this.#options = options;
    this.#host = new LocalHost(options.home);
    options.catalog.on('change', () => this.follow());
  }

  /** Starts and stops processes to match the records. */
  follow(): void {
    if (this.#isClosed) return;
    const { catalog, roster, machine, log } = this.#options;
    try {
      const left = new Set(this.#hosted.keys());
      for (const cluster of catalog.clusters) {
        for (const hsm of catalog.hsms(cluster.id)) {
          if (roster.placement(hsm.id) === machine) this.#followOne(cluster, hsm);
          left.delete(hsm.id);
        }
      }
      // the leader first ends a departing HSM's audit log, and then normally erases it
      const stop = (id: HsmId): void => this.#hosted.get(id)?.supervisor.setIntent('kill');
      for (const id of left) setTimeout(stop, LIMITS.peer_call_timeout_ms, id).unref();
    } catch (error) {
      log.warn({ err: error }, 'the records of the HSMs cannot be read at the moment');
      setTimeout(() => this.follow(), LIMITS.peer_ping_interval_ms).unref();
    }
  }

  #followOne(cluster: ClusterRecord, hsm: HsmRecord): void {
    if (this.#erased.has(hsm.id)) return;
    const { supervisor, records } = this.#hosted.get(hsm.id) ?? this.#add({ cluster, hsm });
    Object.assign(records, { cluster, hsm });
    if (supervisor.intent !== hsm.intent) supervisor.setIntent(hsm.intent);
  }

  #add(records: Hosted['records']): Hosted {
    const { id, intent } = records.hsm;
    const { log } = this.#options;
    const connections = new Set<Duplex>();
    const supervisor = new Supervisor({
      id,
      intent,
      log: log.child({ part: 'process' }),
      launch: () => {
        const cluster = { record: records.cluster, faults: undefined };
        return prepareLaunch(cluster, { id, record: records.hsm }, this.#options);
      },
      tokenCreated: async (serial) => void (records.serial = serial),
      // the leader brings the HSM into service
      prepare: () => Promise.resolve(),
      joined: () => records.hsm.joined,
      hasOther: () => this.#options.catalog.hsms(records.cluster.id).length > 1,
      changed: (state) => {
        // this is how every machine learns that the HSM hangs or was stopped
        if (state !== 'ACTIVE') for (const connection of connections) connection.destroy();
      },
    });
    const hosted = { supervisor, connections, records };
    this.#hosted.set(id, hosted);
    supervisor.start();
    if (intent === 'run') return hosted;
    this.#host.killLeftover(id).catch((err: unknown) => log.warn({ err }, 'an HSM still runs'));
    return hosted;
  }

  /** @returns undefined if this machine has not read the HSM's record yet */
  status(id: HsmId): ProcessStatus | undefined {
    const hosted = this.#hosted.get(id);
    if (!hosted) return undefined;
    const { state, pid, reason, failures, crashes, restarts, lacksProgram } = hosted.supervisor;
    const { serial } = hosted.records;
    return { state, pid, reason, failures, crashes, restarts, lacksProgram, serial };
  }

  getSocket(id: HsmId): string {
    return getHsmSocket(this.#options.home, id);
  }

  /** @throws KeyspanError KeyspanUnavailable unless the process accepts connections */
  connect(id: HsmId): Duplex {
    const hosted = this.#hosted.get(id);
    if (!hosted?.supervisor.channel) {
      throw new KeyspanError('KeyspanUnavailable', `${id} is not running`);
    }
    const socket = createConnection(this.getSocket(id));
    hosted.connections.add(socket.once('close', () => hosted.connections.delete(socket)));
    return socket;
  }

  crash(id: HsmId): void {
    this.#hosted.get(id)?.supervisor.crash();
  }

  /** Ends the process of an HSM that has left its cluster, and deletes its token. */
  async erase(id: HsmId): Promise<void> {
    const supervisor = this.#hosted.get(id)?.supervisor;
    this.#erased.add(id);
    this.#hosted.delete(id);
    supervisor?.setIntent('kill');
    await supervisor?.[Symbol.asyncDispose]();
    await this.#host.erase(id);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isClosed = true;
    const all = [...this.#hosted.values()];
    await Promise.all(all.map(({ supervisor }) => supervisor[Symbol.asyncDispose]()));
  }
}
