import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createConnection, type Socket } from 'node:net';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { deadlineIn, hasPassed, pause, within } from '../../../src/core/deadline.js';
import { callOperator } from '../../../src/installation/operator-client.js';
import { DaemonFixture, type FixtureOptions } from '../daemon/daemon-fixture.js';

const PROGRAM = join(import.meta.dirname, 'holding-daemon-program.cjs');
const PATIENCE_MS = 40_000;

export interface HoldingOptions extends FixtureOptions {
  /** the contents of keyspan.yaml */
  readonly settings?: object;
  /** by name, the files in the home that the settings refer to */
  readonly files?: Readonly<Record<string, string>>;
}

/** What the daemon reports when it has no call outstanding. */
export interface Standstill {
  /** how many calls have ended since the daemon started */
  readonly finished: number;
  readonly isHolding: boolean;
}

/**
 * A real daemon whose calls to the store, to HSMs and to XKS proxies can be held. Each call has two
 * points, such as `call of HSM insert #2` and `answer to HSM insert #2`.
 */
export class HoldingDaemon implements AsyncDisposable {
  readonly fixture: DaemonFixture;
  readonly #control: Socket;
  readonly #answers: AsyncIterator<string>;

  private constructor(fixture: DaemonFixture, control: Socket) {
    this.fixture = fixture;
    this.#control = control;
    this.#answers = createInterface({ input: control })[Symbol.asyncIterator]();
  }

  static async start({
    settings = {},
    files = {},
    ...options
  }: HoldingOptions): Promise<HoldingDaemon> {
    const fixture = DaemonFixture.prepare();
    try {
      const path = join(fixture.home.root, 'control.sock');
      writeFileSync(fixture.home.config, JSON.stringify(settings));
      for (const [name, text] of Object.entries(files)) {
        writeFileSync(join(fixture.home.root, name), text);
      }
      const env = { TESTS_CONTROL_SOCKET: path };
      await fixture.up({ port: 0, ...options, program: PROGRAM, env });
      const control = createConnection(path);
      await once(control, 'connect');
      return new HoldingDaemon(fixture, control);
    } catch (error) {
      await fixture[Symbol.asyncDispose]();
      throw error;
    }
  }

  /** Starts to count calls from 1, and holds the point when it is reached. */
  watch(point?: string): Promise<void> {
    return this.#ask('watch', { point });
  }

  release(): Promise<void> {
    return this.#ask('release');
  }

  /** The points that were passed since `watch`. */
  listPoints(): Promise<string[]> {
    return this.#ask('listPoints');
  }

  /** Waits until no call is outstanding, except one that is held. */
  settle(): Promise<Standstill> {
    return this.#ask('settle');
  }

  /** Also waits for repairs, changes of HSMs and automatic backups. Nothing may be held. */
  async waitUntilIdle(): Promise<void> {
    const deadline = deadlineIn(PATIENCE_MS);
    for (;;) {
      await this.settle();
      const { clusters } = await callOperator(this.fixture.home, 'PendingWork');
      if (clusters.length === 0) return;
      if (hasPassed(deadline)) throw new Error(`${clusters.join(' and ')} never became idle`);
      await pause(5);
    }
  }

  async #ask<T>(command: string, params: object = {}): Promise<T> {
    this.#control.write(`${JSON.stringify({ command, ...params })}\n`);
    const answer = await within(this.#answers.next(), deadlineIn(PATIENCE_MS), command);
    if (answer.done) throw new Error(`the daemon has exited: ${this.fixture.log()}`);
    return JSON.parse(answer.value).result;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#control.destroy();
    await this.fixture[Symbol.asyncDispose]();
  }
}
