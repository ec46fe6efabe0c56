import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { OperatorHandlers } from '../../operator/server.js';
import type { RecordPlan, RecordResults, RunRecord } from '../../protocol/keyspan/record.js';
import type { Recording, RecordingParts } from './recording.js';
import type { Roles } from './roles.js';

/** The records that a daemon is writing. There are several if commands are nested. */
export class Recorder {
  /** set once IAM is there */
  roles: Roles | undefined;
  readonly #parts: RecordingParts;
  readonly #recordings = new Map<string, Promise<Recording>>();

  constructor(parts: RecordingParts) {
    this.#parts = parts;
  }

  handlers(): Pick<OperatorHandlers, keyof RecordResults> {
    return {
      RecordStart: async (plan) => ({ role: (await this.#start(plan)).role }),
      RoleStart: async ({ id }) => ({ role: await (await this.#find(id)).startRole(this.roles) }),
      RecordRead: async ({ id }) => await (await this.#find(id)).read(),
      RecordFinish: ({ id }) => this.#finish(id),
    };
  }

  #start(plan: RecordPlan): Promise<Recording> {
    const known = this.#recordings.get(plan.id);
    if (known) return known;
    if (this.#recordings.size >= LIMITS.records_max) {
      throw new KeyspanError('KeyspanRefused', 'Too many commands are using this installation.');
    }
    const starting = this.#open(plan);
    this.#recordings.set(plan.id, starting);
    return starting;
  }

  async #open(plan: RecordPlan): Promise<Recording> {
    // most daemons never need the rules of the check
    const { Recording } = await import('./recording.js');
    await this.#parts.tracer.settle();
    return new Recording(plan, this.#parts);
  }

  async #find(id: string): Promise<Recording> {
    const recording = await this.#recordings.get(id);
    if (recording) return recording;
    throw new KeyspanError('KeyspanRefused', 'Keyspan was restarted during the run.');
  }

  async #finish(id: string): Promise<RunRecord> {
    const recording = await this.#find(id);
    this.#recordings.delete(id);
    try {
      return await recording.read();
    } finally {
      await recording.stop();
    }
  }
}
