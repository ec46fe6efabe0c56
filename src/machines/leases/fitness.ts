import { deadlineIn, hasPassed, pause } from '../../core/deadline.js';
import { LIMITS } from '../../core/limits.js';
import { isHomeLost } from '../../core/files/home-guard.js';
import type { Method } from '../peers/messages.js';
import type { Peers } from '../peers/peers.js';
import type { Roster } from '../records/roster.js';

/** Returns the machine's real time, in milliseconds since 1970. */
export const CLOCK: Method<undefined, number> = { name: 'clock' };

const isFarOff = (offsetMs: number): boolean =>
  Math.abs(offsetMs) > LIMITS.machine_clock_skew_max_ms;

/** Watches whether the leader's machine is fit to lead, by asking all machines for their time. */
export class Fitness {
  readonly #roster: Pick<Roster, 'present'>;
  readonly #peers: Pick<Peers, 'call'>;
  /** how far each machine that has answered is ahead of this one, by name */
  #offsets: (readonly [name: string, offsetMs: number])[] = [];

  constructor(machine: {
    readonly roster: Pick<Roster, 'present'>;
    readonly peers: Pick<Peers, 'call'>;
  }) {
    this.#roster = machine.roster;
    this.#peers = machine.peers;
  }

  get warnings(): string[] {
    const wrong = this.#offsets.filter(([, offsetMs]) => isFarOff(offsetMs));
    return wrong.map(([name, offsetMs]) => {
      const minutes = Math.round(Math.abs(offsetMs) / 60_000);
      const side = offsetMs > 0 ? 'ahead of' : 'behind';
      return `The clock of machine ${name} is ${minutes} min ${side} the leader's.`;
    });
  }

  /**
   * Waits until this machine has been unfit for `limitMs`.
   * @returns the reason, or undefined if `signal` was aborted first
   */
  async awaitUnfit(limitMs: number, signal: AbortSignal): Promise<string | undefined> {
    for (let until = deadlineIn(limitMs); !signal.aborted;) {
      const problem = await this.#findProblem();
      if (problem === undefined) until = deadlineIn(limitMs);
      else if (hasPassed(until)) return problem;
      await pause(Math.min(limitMs, LIMITS.peer_call_timeout_ms), signal);
    }
    return undefined;
  }

  async #findProblem(): Promise<string | undefined> {
    const { present } = this.#roster;
    if (present.length > 1 && isHomeLost()) return 'its home was deleted or replaced';
    const answers = present.map(({ id, name }) =>
      this.#peers.call(id, CLOCK, undefined).then(
        (nowMs) => [[name, nowMs - Date.now()] as const],
        () => [],
      ),
    );
    this.#offsets = (await Promise.all(answers)).flat();
    const offsets = this.#offsets.map(([, offsetMs]) => offsetMs);
    // it reaches etcd, but could use too few HSMs
    if (2 * offsets.length < present.length) return 'it cannot reach most of the others';
    // it would reject the signed requests that the others forward; a machine whose clock is the
    // median never resigns, so some machine always stays
    const wrong = offsets.filter(isFarOff);
    const ahead = wrong.filter((offsetMs) => offsetMs > 0).length;
    const isOutvoted = 2 * Math.max(ahead, wrong.length - ahead) > present.length;
    return isOutvoted ? 'its clock differs from most of the others' : undefined;
  }
}
