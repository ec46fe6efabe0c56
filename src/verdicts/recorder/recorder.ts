import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { hasEnded, identify, ownIdentity } from '../../core/processes/process-identity.js';
import {
  listOuterCommands,
  register,
  reportUnreadableFolders,
} from '../../home/run-state/run-folder.js';
import type { OperatorHandlers } from '../../operator/server.js';
import type { RecordPlan, RunRecord } from '../../protocol/keyspan/record.js';
import { OwnRecording, type OwnRecordingParts } from './own-recording.js';
import { Recording } from './recording.js';
import type { Roles } from './permissions/roles.js';

interface Started {
  readonly recording: Promise<Recording>;
  /** leaves the record in the command's folder */
  readonly save: ((record: RunRecord) => void) | undefined;
  readonly isAbandoned: () => boolean;
}

/** The records that a daemon is writing. There are several if commands are nested. */
export class Recorder implements AsyncDisposable {
  /** set once IAM is there */
  roles: Roles | undefined;
  readonly #parts: OwnRecordingParts;
  readonly #own: OwnRecording;
  readonly #started = new Map<string, Started>();
  readonly #timer = setInterval(() => this.#sweep(), LIMITS.record_sweep_ms).unref();

  constructor(parts: OwnRecordingParts) {
    this.#parts = parts;
    this.#own = new OwnRecording(parts);
  }

  handlers() {
    return {
      RecordStart: async (plan) => ({ role: (await this.#start(plan, { isInner: false })).role }),
      RoleStart: async ({ id }) => ({ role: await (await this.#find(id)).startRole(this.roles) }),
      RecordRead: async ({ id }) => await (await this.#find(id)).read(),
      RecordFinish: ({ id }) => this.#finish(id),
      OwnRecordRead: () => this.#own.read(),
      OwnRecordSummary: () => this.#own.summarize(),
      OwnRecordReset: () => this.#own.restart().then(() => ({})),
    } satisfies Partial<OperatorHandlers>;
  }

  /**
   * Begins the daemon's own record, and one for each command inside which it was started.
   * @throws KeyspanError KeyspanConfig if the folder of `--reports` cannot be written
   */
  async begin(): Promise<void> {
    await this.#own.restart();
    reportUnreadableFolders();
    for (const { plan } of listOuterCommands()) await this.#start(plan, { isInner: true });
  }

  /** Saves the records that nobody has read yet. */
  async [Symbol.asyncDispose](): Promise<void> {
    clearInterval(this.#timer);
    await this.#own[Symbol.asyncDispose]();
    for (const { recording, save } of this.#started.values())
      save?.(await (await recording).read());
  }

  #start(plan: RecordPlan, { isInner }: { isInner: boolean }): Promise<Recording> {
    const known = this.#started.get(plan.id);
    if (known) return known.recording;
    if (this.#started.size >= LIMITS.records_max) {
      throw new KeyspanError('KeyspanRefused', 'Too many commands are using this installation.');
    }
    const { home, ephemeral } = this.#parts.config;
    const registration = { home: home.root, daemon: ownIdentity(), isInner };
    const save = plan.folder === undefined ? undefined : register(plan.folder, registration);
    const owner = plan.owner === undefined ? undefined : identify(plan.owner);
    // an owner in another container cannot be seen from here
    const isAbandoned = (): boolean => !!owner?.startedAt && hasEnded(owner);
    const recording = Recording.start(plan, { ...this.#parts, isShared: !isInner && !ephemeral });
    this.#started.set(plan.id, { recording, save, isAbandoned });
    return recording;
  }

  #sweep(): void {
    for (const [id, { isAbandoned }] of this.#started) {
      if (isAbandoned()) this.#finish(id).catch(() => undefined);
    }
  }

  async #find(id: string): Promise<Recording> {
    const recording = await this.#started.get(id)?.recording;
    if (recording) return recording;
    throw new KeyspanError('KeyspanRefused', 'Keyspan was restarted during the run.');
  }

  async #finish(id: string): Promise<RunRecord> {
    const recording = await this.#find(id);
    this.#started.delete(id);
    try {
      return await recording.read();
    } finally {
      await recording.stop();
    }
  }
}
