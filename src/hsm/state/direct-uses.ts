import { randomBytes } from 'node:crypto';
import type { HsmKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { BoundedMap } from '../../core/memo.js';
import type { HsmFields } from '../../protocol/hsm/frames.js';
import type { P11ReplyValue } from '../../protocol/p11/calls.js';
import type { P11Request } from '../../protocol/p11/codec.js';
import type { PermitFile } from '../../core/processes/permit-file.js';

/** A single-part operation that an application sent directly. */
export interface DirectStep {
  readonly init: P11Request;
  readonly request: P11Request;
  readonly permits: PermitFile;
}

/** Runs an operation and returns its results, or undefined if the daemon must handle it instead. */
export type DirectPerformer = (step: DirectStep) => readonly P11ReplyValue[] | undefined;

/** What the rest of an HSM needs from the partitions that it serves. */
export interface HostedPartitions {
  findPerformer(ticket: string): DirectPerformer | undefined;
  end(session: number): void;
  /** Describes the damage to working directories. */
  findDamage(): string[];
  /** Wipes the damaged working directories, so that their partitions are mounted again. */
  discardDamaged(): void;
  /** Continues in a new directory, after the old one has vanished. */
  moveTo(directory: string): void;
}

/** What an application may do with a key on this HSM without going through the daemon. */
export type DirectUse = HsmFields<'direct-use'>;

/** The fields that identify a permitted use in the application's calls. */
type UseId = Pick<DirectUse, 'purpose' | 'mechanism' | 'handle'>;

const toMapKey = ({ purpose, mechanism, handle }: UseId): string =>
  `${purpose} ${mechanism} ${handle}`;

/** The permitted uses of one session. */
interface Permit {
  readonly session: number;
  readonly ticket: string;
  readonly uses: Map<string, DirectUse>;
}

/**
 * The key uses that the daemon has authorized for PKCS #11 applications. A use is revoked when its
 * session closes or the key changes; the next call then goes through the daemon again.
 */
export class DirectUses {
  readonly #bySession = new Map<number, Permit>();
  readonly #byTicket = new Map<string, Permit>();
  /** the number of direct calls so far, for metrics */
  count = 0;

  /**
   * Permits a use. At the limit, the oldest use is evicted.
   * @returns the secret ticket that identifies the session
   */
  permit(session: number, use: DirectUse): string {
    const permit = this.#bySession.get(session) ?? this.#open(session);
    permit.uses.set(toMapKey(use), use);
    return permit.ticket;
  }

  #open(session: number): Permit {
    const ticket = randomBytes(LIMITS.direct_ticket_chars / 2).toString('hex');
    const permit = { session, ticket, uses: new BoundedMap<DirectUse>(LIMITS.direct_uses_max) };
    this.#bySession.set(session, permit);
    this.#byTicket.set(ticket, permit);
    return permit;
  }

  /** Returns the session that a ticket belongs to, or undefined once the session has closed. */
  findSession(ticket: string): number | undefined {
    return this.#byTicket.get(ticket)?.session;
  }

  find(session: number, named: UseId): DirectUse | undefined {
    return this.#bySession.get(session)?.uses.get(toMapKey(named));
  }

  /** Revokes all uses of a key. */
  endKey(id: HsmKeyId): void {
    for (const { uses } of this.#bySession.values()) {
      for (const [name, { keyId }] of uses) if (keyId === id) uses.delete(name);
    }
  }

  /** Revokes all uses of a session. */
  end(session: number): void {
    const permit = this.#bySession.get(session);
    if (!permit) return;
    this.#bySession.delete(session);
    this.#byTicket.delete(permit.ticket);
  }
}
