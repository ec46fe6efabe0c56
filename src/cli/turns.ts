import { createHash, randomUUID } from 'node:crypto';
import { hostname } from 'node:os';
import { deadlineIn, hasPassed, pause } from '../core/deadline.js';
import { KeyspanError } from '../core/errors.js';
import type { Home } from '../core/home-paths.js';
import { LIMITS } from '../core/limits.js';
import { line } from '../core/text/printable-text.js';
import { findHome } from '../home/find-home.js';
import { callOperator, keepCallOpen } from '../installation/operator-client.js';
import type { SharedOptions } from '../terminal/global-options.js';
import { note } from '../terminal/output.js';

/** A command that needs turns of several kinds takes them in this order. */
type Kind = 'key store' | 'cluster' | 'alias' | 'key';

/** A name has not been validated yet, so it may have any length and any characters. */
const toSubject = (kind: Kind, name: string): string =>
  createHash('sha256').update(`${kind} ${name}`).digest('hex');

/**
 * The turns of one command, which keep other commands from changing the same things between its
 * requests. They last until this is disposed, or until the process ends.
 */
export class Turns implements AsyncDisposable {
  readonly #home: Home;
  readonly #isQuiet: boolean;
  readonly #ids: string[] = [];
  readonly #ended = new AbortController();

  constructor({ home, json }: SharedOptions) {
    this.#home = findHome(home);
    this.#isQuiet = json === true;
  }

  /**
   * Waits until no other command has any of the names. What was read before may then be outdated.
   * @throws KeyspanError KeyspanDeadlineExceeded
   */
  async take(kind: Kind, ...names: readonly string[]): Promise<void> {
    if (names.length === 0) return;
    // under `--time-scale`, the other command may take hours
    const deadline = deadlineIn(LIMITS.operator_long_timeout_ms);
    const subject = `the ${kind} ${names.join(' or ')}`;
    for (let isFirst = true; ; isFirst = false) {
      const holder = await this.#request(kind, names);
      if (holder === undefined) return;
      const rival = line`another command (${holder}) to finish with ${subject}`;
      if (hasPassed(deadline)) {
        throw new KeyspanError('KeyspanDeadlineExceeded', `Gave up waiting for ${rival}.`);
      }
      if (isFirst && !this.#isQuiet) note(`Waiting for ${rival}.`);
      await pause(LIMITS.turn_poll_ms);
    }
  }

  /** @returns false if another command has the name */
  async takeIfFree(kind: Kind, name: string): Promise<boolean> {
    return (await this.#request(kind, [name])) === undefined;
  }

  /** @returns a test of whether any command had a name at the time of this call */
  async findTaken(kind: Kind): Promise<(name: string) => boolean> {
    const listed = await callOperator(this.#home, 'TurnList');
    const subjects = new Set(listed.subjects);
    return (name) => subjects.has(toSubject(kind, name));
  }

  /** @returns the holder of the turn that is in the way, if any is */
  async #request(kind: Kind, names: readonly string[]): Promise<string | undefined> {
    const turn = {
      id: randomUUID(),
      // a command with more names exceeds KMS's quotas, and should get KMS's error
      subjects: names.slice(0, LIMITS.turn_subjects_max).map((name) => toSubject(kind, name)),
      holder: `process ${process.pid} on ${hostname()}`,
    };
    const { heldBy } = await callOperator(this.#home, 'TurnTake', turn);
    if (heldBy !== undefined) return heldBy;
    this.#ids.push(turn.id);
    keepCallOpen(this.#home, 'TurnKeep', turn, this.#ended.signal);
    return undefined;
  }

  /** Waits for the daemon, so that a script's next command finds everything free. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#ended.abort();
    // the closed connections end the turns anyway, so a failure must not hide the command's result
    await Promise.allSettled(this.#ids.map((id) => callOperator(this.#home, 'TurnEnd', { id })));
  }
}
