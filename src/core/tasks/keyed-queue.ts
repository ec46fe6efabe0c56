import type { ErrorCode } from '../errors.js';
import { LIMITS } from '../limits.js';
import { TaskQueue } from './queue.js';

interface Bounds {
  readonly waiting: number;
  readonly refusal: ErrorCode;
}

const DEFAULT: Bounds = { waiting: LIMITS.keyed_queue_waiting_max, refusal: 'ThrottlingException' };

/** Runs tasks with the same key sequentially, and lets at most `waiting` of them queue up. */
export class KeyedQueue<Key = string> {
  readonly #options: Bounds;
  readonly #queues = new Map<Key, TaskQueue>();

  constructor(options = DEFAULT) {
    this.#options = options;
  }

  /** Whether a task with this key is running or waiting. */
  has(key: Key): boolean {
    return this.#queues.has(key);
  }

  /** @throws KeyspanError with the `refusal` code when too many tasks wait */
  async run<T>(key: Key, task: () => Promise<T>): Promise<T> {
    const queue = this.#queues.get(key) ?? new TaskQueue({ concurrent: 1, ...this.#options });
    this.#queues.set(key, queue);
    try {
      return await queue.run(task);
    } finally {
      if (queue.depth === 0) this.#queues.delete(key);
    }
  }
}
