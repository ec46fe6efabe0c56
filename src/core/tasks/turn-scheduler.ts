import { monotonic } from '../clock.js';
import { LIMITS } from '../limits.js';

/** Starts one request of a connection, and returns whether it has another one ready. */
type Starter = () => boolean;

/** The clock is read after this many requests. */
const GROUP_SIZE = 4;
const UNQUEUED_MAX = 8;

/**
 * Limits the requests that a port starts in one turn of the event loop, by number and by time, so
 * that the daemon goes on reading its other sockets. Connections start one request each in turn.
 *
 * Requests that run back to back also find their code in the CPU cache, whereas one that runs right
 * after another connection's parsing can take three times as long. The turns are short so that the
 * HSMs can start on the first requests in the meantime.
 */
export class TurnScheduler {
  readonly #perTurnMax: number;
  readonly #line: Starter[] = [];
  #isScheduled = false;
  /** requests that have started without waiting, since the line was last emptied */
  #unqueued = 0;
  /** what remains of the current turn's budget */
  #startsLeft = 0;
  #endsAtMs = 0;

  constructor(perTurnMax: number) {
    this.#perTurnMax = perTurnMax;
  }

  /** Resolves within a few event loop turns, in call order. */
  next(): Promise<void> {
    return new Promise((resolve) => {
      this.join(() => {
        resolve();
        return false;
      });
    });
  }

  /**
   * Lets a request start without joining the line, if nobody waits. A few may do so in a row,
   * which spares a client that sends them one at a time most of the detours.
   */
  tryStart(): boolean {
    if (this.#isScheduled || this.#unqueued === UNQUEUED_MAX) return false;
    this.#unqueued += 1;
    return true;
  }

  /** Calls `starter` each time that its connection is first in line, until it returns false. */
  join(starter: Starter): void {
    this.#line.push(starter);
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    setImmediate(this.#beginTurn);
  }

  readonly #beginTurn = (): void => {
    this.#startsLeft = this.#perTurnMax;
    this.#endsAtMs = monotonic() + LIMITS.port_turn_ms;
    this.#startGroup();
  };

  #startGroup(): void {
    const size = Math.min(GROUP_SIZE, this.#startsLeft);
    this.#startsLeft -= size;
    for (let count = 0; count < size; count += 1) {
      const starter = this.#line.shift();
      if (starter?.()) this.#line.push(starter);
    }
    if (this.#line.length === 0) {
      this.#isScheduled = false;
      this.#unqueued = 0;
    } else if (this.#startsLeft === 0) setImmediate(this.#beginTurn);
    else afterMicrotasks(this.#continueTurn);
  }

  readonly #continueTurn = (): void => {
    if (monotonic() < this.#endsAtMs) this.#startGroup();
    else setImmediate(this.#beginTurn);
  };
}

/** Much of a request's work follows an `await`, and must count toward the turn's time too. */
function afterMicrotasks(callback: () => void): void {
  queueMicrotask(() => process.nextTick(callback));
}
