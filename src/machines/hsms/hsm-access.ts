import type { Duplex } from 'node:stream';
import { deadlineIn } from '../../core/deadline.js';
import { KeyspanError } from '../../core/errors.js';
import type { HsmId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import type { Method, Tunnel } from '../peers/messages.js';
import type { PeerServer } from '../peers/peer-server.js';
import type { Peers } from '../peers/peers.js';
import { splice } from '../peers/tunnel-socket.js';
import type { Roster } from '../records/roster.js';
import type { HsmProcesses, ProcessStatus } from './hsm-processes.js';

export interface HsmRequest {
  readonly hsm: HsmId;
  /** the leader's term, or 0 for a follower */
  readonly term: number;
}

const STATUS: Method<HsmId, ProcessStatus | undefined> = { name: 'hsm-status' };
const CRASH: Method<HsmRequest, void> = { name: 'hsm-crash' };
const ERASE: Method<HsmRequest, void> = { name: 'hsm-erase' };
const CONNECT: Tunnel<HsmRequest> = { tunnel: 'hsm' };

export interface HsmAccessOptions {
  readonly machine: string;
  readonly processes: HsmProcesses;
  readonly roster: Roster;
  readonly peers: Peers;
  readonly server: PeerServer;
}

/** Reaches the HSM processes of all machines, and lets the others reach those of this one. */
export class HsmAccess {
  readonly #options: HsmAccessOptions;
  #newestTerm = 0;

  constructor(options: HsmAccessOptions) {
    this.#options = options;
    const { server, processes } = options;
    server.handle(STATUS, (hsm) => processes.status(hsm));
    server.handle(CRASH, (request) => processes.crash(this.#fence(request)));
    server.handle(ERASE, (request) => processes.erase(this.#fence(request)));
    server.handleTunnel(CONNECT, (request) => {
      const socket = this.#connectHere(request);
      return (stream) => splice(socket, stream);
    });
  }

  isHere(machine: string | undefined): boolean {
    return machine === this.#options.machine;
  }

  /** The socket of an HSM on this machine. */
  getSocket(hsm: HsmId): string {
    return this.#options.processes.getSocket(hsm);
  }

  isLate(machine: string): boolean {
    return !this.isHere(machine) && this.#options.peers.isLate(machine);
  }

  /** @throws the errors of `Peers` */
  async status(machine: string, hsm: HsmId): Promise<ProcessStatus | undefined> {
    const { processes, peers } = this.#options;
    return this.isHere(machine) ? processes.status(hsm) : await peers.call(machine, STATUS, hsm);
  }

  /** @throws KeyspanError KeyspanUnavailable */
  async connect(machine: string, request: HsmRequest): Promise<Duplex> {
    if (this.isHere(machine)) return this.#connectHere(request);
    return await this.#options.peers.open(machine, CONNECT, request);
  }

  crash(machine: string, request: HsmRequest): Promise<void> {
    return this.#options.peers.call(machine, CRASH, request);
  }

  erase(machine: string, request: HsmRequest): Promise<void> {
    const deadline = deadlineIn(LIMITS.request_timeout_ms);
    return this.#options.peers.call(machine, ERASE, request, deadline);
  }

  #connectHere(request: HsmRequest): Duplex {
    return this.#options.processes.connect(request.term === 0 ? request.hsm : this.#fence(request));
  }

  /** An HSM refuses an earlier leader too, but a restarted one has forgotten the terms it saw. */
  #fence({ hsm, term }: HsmRequest): HsmId {
    this.#newestTerm = Math.max(this.#newestTerm, this.#options.roster.leader?.term ?? 1, term);
    if (term < this.#newestTerm) throw new KeyspanError('StoreFenced');
    return hsm;
  }
}
