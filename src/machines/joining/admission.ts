import { randomBytes } from 'node:crypto';
import type { KeyAndCertificate } from '../../cluster/trust/certificates.js';
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { KeyedQueue } from '../../core/tasks/keyed-queue.js';
import { KEYSPACE } from '../../store/keyspace.js';
import type { Entry, Store } from '../../store/store.js';
import { requireSameVersion } from '../leases/read-lease.js';
import { issueCredentials } from '../peers/certificates.js';
import type { Method } from '../peers/messages.js';
import { INVITATION, MACHINE, type MachineRecord } from '../records/records.js';
import type { Roster } from '../records/roster.js';
import { formatInvitation } from './invitation.js';
import type { SharedDirectory } from './shared-directory.js';

/** What a machine asks to be. */
export interface Application {
  readonly id: string;
  /** as given with --machine and --zone */
  readonly name: string | undefined;
  readonly zone: string | undefined;
  readonly hostname: string;
}

export interface JoinRequest extends Application {
  readonly version: string;
  /** a file that it has just written to the shared directory */
  readonly probe: string;
}

/** Returns the installation key. */
export const JOIN: Method<JoinRequest, Uint8Array> = { name: 'join' };

export interface AdmissionOptions {
  /** the leader's */
  readonly store: Store;
  readonly roster: Roster;
  readonly authority: KeyAndCertificate;
  readonly shared: SharedDirectory | undefined;
  readonly leader: { readonly name: string; readonly version: string };
  /** real time in milliseconds since 1970 */
  readonly real: () => number;
}

const refused = (message: string): KeyspanError => new KeyspanError('KeyspanConfig', message);

export const unknownInvitation = (): KeyspanError =>
  refused('This installation did not issue the invitation, or it has expired.');

/** The leader's side of joining. */
export class Admission {
  readonly #options: AdmissionOptions;
  /** one at a time, so that names and limits hold */
  readonly #turns = new KeyedQueue();

  constructor(options: AdmissionOptions) {
    this.#options = options;
  }

  /** @throws KeyspanError KeyspanRefused */
  invite(): Promise<{ invitation: string; expires: string }> {
    return this.#turns.run('', async () => {
      const { store, authority, shared, real, leader } = this.#options;
      if (!shared) {
        const message = `Machines need a shared directory. Restart ${leader.name} with --shared.`;
        throw new KeyspanError('KeyspanRefused', message);
      }
      await this.#makeRoom();
      const id = randomBytes(16).toString('hex');
      const expiresMs = Math.floor(real()) + LIMITS.invitation_lifetime_ms;
      const value = INVITATION.encode({ expiresMs, usedBy: '' });
      const key = KEYSPACE.invitation(id);
      await store.commit({ compares: [], writes: [{ op: 'put', key, value }] });
      const credentials = issueCredentials(authority, { kind: 'invitation', id });
      const invitation = formatInvitation({ id, installation: store.id, ...credentials });
      return { invitation, expires: new Date(expiresMs).toISOString() };
    });
  }

  /** Deletes expired invitations. */
  async #makeRoom(): Promise<void> {
    const { store } = this.#options;
    const { entries } = await store.range(KEYSPACE.invitations);
    const expired = entries.filter((entry) => this.#isExpired(entry));
    await store.commit({ compares: [], writes: expired.map(({ key }) => ({ op: 'delete', key })) });
    if (entries.length - expired.length < LIMITS.invitations_max) return;
    const message = `At most ${LIMITS.invitations_max} invitations can be issued in an hour.`;
    throw new KeyspanError('KeyspanRefused', message);
  }

  /** One that ends too far ahead was issued by a leader whose clock was wrong. */
  #isExpired(entry: Entry): boolean {
    const leftMs = INVITATION.decode(entry).expiresMs - this.#options.real();
    return leftMs <= 0 || leftMs > LIMITS.invitation_lifetime_ms + CLOCK_SKEW_MS;
  }

  /**
   * Uses up an invitation and records the machine, in one commit.
   * @throws KeyspanError KeyspanConfig
   */
  admit(request: JoinRequest, invitation: string): Promise<MachineRecord> {
    return this.#turns.run('', async () => {
      const { store, roster } = this.#options;
      const entry = await store.get(KEYSPACE.invitation(invitation));
      if (!entry) throw unknownInvitation();
      if (this.#isExpired(entry)) throw refused('The invitation has expired. Run keyspan invite.');
      const { expiresMs, usedBy } = INVITATION.decode(entry);
      const known = roster.machine(request.id);
      // the machine did not get the answer to its first attempt, and so has never started
      if (known?.needsHsm && usedBy === known.id && !roster.presence(known.id)) return known;
      if (usedBy !== '' || known)
        throw refused('The invitation has been used. Run keyspan invite.');
      this.#check(request);
      const record = describeMachine(request, roster.machines);
      const used = INVITATION.encode({ expiresMs, usedBy: record.id });
      const revision = await store.commit({
        compares: [{ key: entry.key, modRevision: entry.modRevision }],
        writes: [
          { op: 'put', key: entry.key, value: used },
          { op: 'put', key: KEYSPACE.machineRecord(record.id), value: MACHINE.encode(record) },
        ],
      });
      await roster.waitFor(revision);
      return record;
    });
  }

  #check({ version, probe }: JoinRequest): void {
    const { roster, shared, leader } = this.#options;
    requireSameVersion(version, leader);
    if (roster.machines.length >= LIMITS.machines_max) {
      throw refused(`An installation can have at most ${LIMITS.machines_max} machines.`);
    }
    if (shared?.hasProbe(probe)) return;
    throw refused(
      `Machine ${leader.name} does not see a file that was just written to --shared. ` +
        'All machines must mount the same directory, not copies of it.',
    );
  }
}

const CLOCK_SKEW_MS = 300_000;
const ZONES = ['a', 'b', 'c'];

/**
 * Chooses the zone and the name of a new machine, unless they were given.
 * @throws KeyspanError KeyspanConfig if the given name is taken
 */
export function describeMachine(
  { id, hostname, ...given }: Application,
  others: readonly MachineRecord[],
): MachineRecord {
  const count = (zone: string): number => others.filter((one) => one.zone === zone).length;
  const [emptiest = 'a'] = ZONES.toSorted((a, b) => count(a) - count(b));
  const { zone = emptiest } = given;
  const names = [hostname, `${hostname}-${zone}`, `${hostname}-${id.slice(0, 6)}`];
  const isFree = (name: string): boolean => others.every((one) => one.name !== name);
  const name = (given.name === undefined ? names : [given.name]).find(isFree);
  if (name === undefined) {
    const advice = 'Choose another --machine, or remove the old one with keyspan machine remove.';
    throw refused(`There is already a machine ${given.name}. ${advice}`);
  }
  const isFirst = others.length === 0;
  return { id, name, zone, isFirst, needsHsm: !isFirst };
}
