// The requests of `keyspan kit --attempts`, which neither starts nor joins an installation.
import { isKeyspanError, KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { line } from '../../core/text/printable-text.js';
import { findHome } from '../../home/find-home.js';
import {
  listOuterCommands,
  listRegistrations,
  readRegistration,
} from '../../home/run-state/run-folder.js';
import { callOperator } from '../../installation/operator-client.js';
import { object, optional, SchemaError, text, type Infer } from '../../protocol/schema.js';

const anyText = optional(text({ min: 0, max: 1 << 20 }));
const ATTEMPT = object({ name: anyText, failure: anyText });

/** A drill also fails the calls to the installations that its command starts. */
function listDrilledHomes(): string[] {
  const drills = listOuterCommands().filter(({ plan }) => plan.drill);
  const homes = drills.flatMap(({ home, plan }) => {
    const registrations = listRegistrations(plan.folder).map(readRegistration);
    const running = registrations.filter(({ daemon, record }) => daemon && !record);
    return [home, ...running.map((inner) => inner.home)];
  });
  return [...new Set(homes)];
}

/** Tells the surrounding drills about one worker's attempts, and changes nothing else. */
export class AttemptMethods {
  readonly #pid: number;
  #isRunning = false;

  constructor(runner: { readonly pid: number }) {
    this.#pid = runner.pid;
  }

  describe(): object {
    return {};
  }

  async call(method: unknown, params: unknown): Promise<object | void> {
    if (method !== 'attempt')
      throw new KeyspanError('KeyspanUsage', 'With --attempts, the methods are attempt and close.');
    try {
      await this.#report(ATTEMPT(params));
    } catch (error) {
      if (!(error instanceof SchemaError)) throw error;
      throw new KeyspanError('KeyspanUsage', line`attempt: ${error.message}`);
    }
  }

  async close(): Promise<void> {
    if (this.#isRunning) await this.#report({});
  }

  /** A runner may repeat the test of a dead worker in a new one. */
  async abandon(): Promise<void> {
    if (this.#isRunning) await this.#report({ failure: '' });
  }

  async #report({ name, failure }: Partial<Infer<typeof ATTEMPT>>): Promise<void> {
    this.#isRunning = name !== undefined;
    const params = {
      pid: this.#pid,
      name: name?.slice(0, LIMITS.test_name_max_chars),
      failure: failure?.slice(0, LIMITS.test_failure_max_chars),
    };
    for (const home of listDrilledHomes()) {
      await callOperator(findHome(home), 'TestAttempt', params).catch((error: unknown) => {
        // the tests may stop an installation
        if (!isKeyspanError(error, 'KeyspanNotRunning')) throw error;
      });
    }
  }
}
