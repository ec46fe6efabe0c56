// Changes and reads records on all machines at once, and keeps the history for checker.mjs.
import { setTimeout as pause } from 'node:timers/promises';
import { waitFor } from '../benchmarks/deadlines.mjs';
import { AwsClient, AwsError } from './aws-client.mjs';
import { ABSENT } from './checker.mjs';
import { createUser, RECORDS } from './records.mjs';

const WRITES_PER_RECORD = 40;
/** A write outlasts an election. Reads give up early, so that a paused machine gets new ones. */
const TIMEOUTS_MS = { write: 20_000, read: 1_000 };
const RETRY_MS = 50;
const now = () => performance.now();

/** A seeded source of integers below a bound (a linear congruential generator). */
export function seedRandom(seed) {
  let state = seed >>> 0;
  return (bound) => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
    return Math.floor((state / 2 ** 32) * bound);
  };
}

export class Workload {
  records = [];
  /** `reads` and `writes` were answered; `unknown` writes and `failed` reads were not */
  counts = { reads: 0, writes: 0, unknown: 0, failed: 0 };
  /** errors that no fault explains */
  refusals = [];
  #machines;
  #random;
  /** the record of each kind that is being changed */
  #current = new Map();
  #tasks = [];
  #isEnding = false;

  constructor(machines, random) {
    this.#machines = machines;
    this.#random = random;
  }

  /** @param readers the number of concurrent reads on each machine */
  async start(readers = 8) {
    const user = await createUser(this.#pickWriter());
    this.#tasks = Object.keys(RECORDS).map((kind) => this.#keepWriting(kind, user));
    await waitFor('the first records', () => this.#current.size === this.#tasks.length);
    for (const machine of this.#machines) {
      for (let i = 0; i < readers; i += 1) this.#tasks.push(this.#keepReading(machine));
    }
  }

  /** Stops, and then reads every record on every machine. */
  async finish() {
    this.#isEnding = true;
    await Promise.all(this.#tasks);
    const readAll = async (machine) => {
      for (const record of this.records) {
        const read = () => this.#read(record, machine, { isFinal: true });
        await waitFor(`${record.name} on ${machine.name}`, read, { timeoutMs: 60_000 });
      }
    };
    await Promise.all(this.#machines.map(readAll));
  }

  #pick(items) {
    return items[this.#random(items.length)];
  }

  #pickWriter() {
    return new AwsClient(this.#pick(this.#machines), { timeoutMs: TIMEOUTS_MS.write });
  }

  async #keepWriting(kind, user) {
    while (!this.#isEnding) {
      try {
        const made = await RECORDS[kind](this.#pickWriter(), user);
        const writes = [{ value: made.initial, start: -Infinity, end: now() }];
        const record = { ...made, name: `${kind} ${this.records.length}`, writes, reads: [] };
        this.records.push(record);
        this.#current.set(kind, record);
        this.counts.writes += 1;
        await this.#change(record);
      } catch (error) {
        this.counts.unknown += 1;
        this.#noteError(kind, error);
      }
      await pause(250);
    }
  }

  /** A write that fails ends the record's life, because it may still take effect. */
  async #change(record) {
    for (let count = 0; ; count += 1) {
      // the moment after an acknowledgement is the likeliest one for a stale answer
      for (const machine of this.#machines) void this.#read(record, machine);
      if (!record.write || count === WRITES_PER_RECORD || this.#isEnding) return;
      await pause(50 + this.#random(200));
      const write = { value: record.next(record.writes.at(-1).value), start: now() };
      record.writes.push(write);
      await record.write(this.#pickWriter(), write.value);
      write.end = now();
      this.counts.writes += 1;
    }
  }

  async #keepReading(machine) {
    while (!this.#isEnding) {
      const record = this.#pick(this.#random(4) === 0 ? this.records : [...this.#current.values()]);
      await pause((await this.#read(record, machine)) ? 1 : RETRY_MS);
    }
  }

  /** @returns whether the machine answered */
  async #read(record, machine, more) {
    const start = now();
    const client = new AwsClient(machine, { timeoutMs: TIMEOUTS_MS.read });
    const value = await record.read(client).catch((error) => {
      if (!isConclusive(error)) return undefined;
      return error.code === 'NotFoundException' ? ABSENT : error.message;
    });
    this.counts[value === undefined ? 'failed' : 'reads'] += 1;
    if (value === undefined) return false;
    record.reads.push({ value, start, end: now(), machine: machine.name, ...more });
    return true;
  }

  #noteError(kind, error) {
    if (error instanceof TypeError) throw error;
    if (isConclusive(error)) this.refusals.push({ kind, at: now(), error: error.message });
  }
}

const isConclusive = (error) => error instanceof AwsError && !error.isInconclusive;
