import { EventEmitter } from 'node:events';
import { deadlineIn, hasPassed, pause, within, type Deadline } from '../../core/deadline.js';
import { isKeyspanError, KeyspanError } from '../../core/errors.js';
import { UNAVAILABLE_MESSAGES } from '../../core/errors/unavailable.js';
import { LIMITS } from '../../core/limits.js';
import type { Logger } from '../../core/logs/log.js';
import { KEYSPACE } from '../../store/keyspace.js';
import type { SessionStore, StoreSession } from '../../store/store.js';
import { PRESENCE, type PresenceRecord } from '../records/records.js';
import type { Roster } from '../records/roster.js';

export const CUT_OFF = UNAVAILABLE_MESSAGES['cut-off'];

export interface ReadLeaseOptions {
  readonly store: SessionStore;
  readonly roster: Roster;
  readonly machine: string;
  readonly presence: PresenceRecord;
  /** resolves once everything that this daemon serves from shows a revision */
  readonly reach: (revision: number) => Promise<void>;
  /** called if the machine must not take part any more */
  readonly refused: (error: KeyspanError) => void;
  readonly log: Logger;
}

/**
 * This machine's right to serve from its caches. The leader acknowledges no change until each
 * machine has applied it or lost its lease, so a daemon with a lease has every acknowledged change.
 */
export class ReadLease extends EventEmitter<{ change: [] }> implements AsyncDisposable {
  readonly #options: ReadLeaseOptions;
  readonly #closing = new AbortController();
  #session: StoreSession | undefined;
  #wasHeld = false;
  #holding: Promise<void> = Promise.resolve();

  constructor(options: ReadLeaseOptions) {
    super();
    this.#options = options;
  }

  /** It reads the clock, because a timer would be late in a process that was paused. */
  get isHeld(): boolean {
    return !hasPassed(this.validUntil);
  }

  get validUntil(): Deadline {
    return this.#session?.validUntil ?? -Infinity;
  }

  /** the store session, while the lease is held */
  get session(): StoreSession | undefined {
    return this.isHeld ? this.#session : undefined;
  }

  /**
   * Takes the lease, and from then on takes it again whenever it is lost.
   * @throws KeyspanError KeyspanConfig if this machine may not take part; the store's errors
   */
  async start(): Promise<void> {
    await this.#take();
    this.#holding = this.#hold();
  }

  async #hold(): Promise<void> {
    const { refused, log } = this.#options;
    const { signal } = this.#closing;
    let logged: unknown;
    while (!signal.aborted) {
      if (this.#session) await this.#awaitLoss(this.#session);
      if (this.#closing.signal.aborted) return;
      try {
        await this.#take();
        logged = undefined;
      } catch (error) {
        if (isKeyspanError(error, 'KeyspanConfig')) return refused(error);
        const { code } = error as KeyspanError;
        if (code !== logged) log.warn({ err: error }, 'this machine cannot take its lease in etcd');
        logged = code;
        await pause(LIMITS.machine_retry_ms, signal);
      }
    }
  }

  async #awaitLoss(session: StoreSession): Promise<void> {
    const ended = AbortSignal.any([session.lost, this.#closing.signal]);
    // A lease can lapse while etcd is away, and then be renewed after all. It has ended without
    // being lost if a leader has given it up to get rid of the leader's key.
    while (!ended.aborted && session.validUntil > -Infinity) {
      await pause(LIMITS.peer_ping_interval_ms, ended);
      this.#announceChange();
    }
    this.#session = undefined;
    this.#announceChange();
    await session[Symbol.asyncDispose]();
  }

  #announceChange(): void {
    if (this.isHeld === this.#wasHeld || this.#closing.signal.aborted) return;
    this.#wasHeld = this.isHeld;
    const { log } = this.#options;
    if (this.#wasHeld) log.info('this machine holds its lease in etcd');
    else log.warn('this machine has no lease in etcd, and serves no requests');
    this.emit('change');
  }

  async #take(): Promise<void> {
    const { store, presence, reach } = this.#options;
    await this.#awaitVacancy();
    const session = await store.session(presence.leaseMs);
    try {
      const revision = await this.#announce(session);
      await within(reach(revision), deadlineIn(LIMITS.request_timeout_ms), 'catching up');
      this.#checkVersions();
    } catch (error) {
      await session[Symbol.asyncDispose]();
      throw error;
    }
    this.#session = session;
    this.#announceChange();
  }

  /** Waits for the lease of an earlier daemon of this machine to run out. */
  async #awaitVacancy(): Promise<void> {
    const { store, machine, roster, presence } = this.#options;
    const key = KEYSPACE.machinePresence(machine);
    // an election in etcd starts every lease over
    const deadline = deadlineIn(3 * presence.leaseMs + LIMITS.request_timeout_ms);
    while (!this.#closing.signal.aborted && (await store.get(key))) {
      if (hasPassed(deadline)) throw alreadyRunning(roster.label(machine));
      await roster.changes.wait(LIMITS.peer_ping_interval_ms);
    }
  }

  async #announce({ id: lease }: StoreSession): Promise<number> {
    const { store, machine, presence } = this.#options;
    const record = await store.get(KEYSPACE.machineRecord(machine));
    if (!record) throw notAMember();
    const key = KEYSPACE.machinePresence(machine);
    return await store.commit({
      compares: [
        { key, modRevision: null },
        { key: record.key, modRevision: record.modRevision },
      ],
      writes: [{ op: 'put', key, value: PRESENCE.encode(presence), lease }],
    });
  }

  /** It runs after the announcement, so that of two daemons that start together one notices. */
  #checkVersions(): void {
    const { roster, presence } = this.#options;
    for (const { id, name } of roster.machines) {
      requireSameVersion(presence.version, { name, version: roster.presence(id)?.version });
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#closing.abort();
    await this.#holding;
    await this.#session?.[Symbol.asyncDispose]();
    this.#session = undefined;
  }
}

export const alreadyRunning = (name: string): KeyspanError =>
  new KeyspanError(
    'KeyspanRefused',
    `Another daemon is running as machine ${name}. A copy of a home cannot be a second machine: ` +
      'use keyspan invite.',
  );

export const notAMember = (): KeyspanError =>
  new KeyspanError(
    'KeyspanConfig',
    'This machine is not a member of the installation, or was removed from it. ' +
      'Join it with an empty home and an invitation from keyspan invite.',
  );

/** @throws KeyspanError KeyspanConfig if a running machine has another version than `own` */
export function requireSameVersion(
  own: string,
  { name, version = own }: { readonly name: string; readonly version?: string | undefined },
): void {
  if (version === own) return;
  const message =
    `This is Keyspan ${own}, but machine ${name} runs ${version}. ` +
    'To upgrade, stop all machines before you start the new version.';
  throw new KeyspanError('KeyspanConfig', message);
}
