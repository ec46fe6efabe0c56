import { randomBytes } from 'node:crypto';
import { deadlineIn, hasPassed, type Deadline } from '../../core/deadline.js';
import { LIMITS } from '../../core/limits.js';
import { BoundedMap } from '../../core/memo.js';

const TICKET_BYTES = 32;

/**
 * A browser gets its address on the command line, which every user of the machine can read. That
 * address has a ticket, which the page trades once for the console's secret.
 */
export class Tickets {
  readonly #unused = new BoundedMap<Deadline>(LIMITS.console_pages_max);

  issue(): string {
    const ticket = randomBytes(TICKET_BYTES).toString('base64url');
    this.#unused.set(ticket, deadlineIn(LIMITS.console_ticket_ms));
    return ticket;
  }

  /** @returns whether the ticket was valid, which it is no longer */
  redeem(ticket: string): boolean {
    const deadline = this.#unused.get(ticket);
    this.#unused.delete(ticket);
    return deadline !== undefined && !hasPassed(deadline);
  }
}
