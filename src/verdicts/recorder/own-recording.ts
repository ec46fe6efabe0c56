import type { CallWatcher } from '../../audit/events.js';
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { line } from '../../core/text/printable-text.js';
import type { FinishedCall } from '../../pkcs11/trace/tracer.js';
import type { CheckReport, CheckTarget } from '../../protocol/keyspan/pkcs11-trace.js';
import {
  OWN_PROGRAM,
  type Gap,
  type OwnRecord,
  type RecordSummary,
  type RunRecord,
} from '../../protocol/keyspan/record.js';
import { RecordFile } from '../analysis/record-file.js';
import type { PermissionLog } from './permissions/permission-log.js';
import { Recording, type RecordingParts } from './recording.js';

export interface OwnRecordingParts extends RecordingParts {
  readonly config: RecordingParts['config'] & {
    readonly reports?: string | undefined;
    readonly recordCalls: boolean;
    readonly fips?: boolean | undefined;
    readonly requireWaitsGiven: boolean;
  };
  readonly isRestarted: boolean;
  /** those of all callers */
  readonly permissions: PermissionLog;
  /** aborted to stop the daemon */
  readonly ending: AbortController;
  /** writes a line to the log, and to the terminal or container that the daemon runs in */
  readonly announce: (text: string) => void;
}

const NO_CALLS: Omit<CheckReport, 'target'> = {
  version: 1,
  calls: 0,
  findings: [],
  notes: [],
  omitted: 0,
  programs: {},
  mechanisms: {},
  unchecked: {
    failedCalls: 0,
    earlierKeys: 0,
    ambiguousKeys: 0,
    unknownObjects: 0,
    unwrappedKeys: 0,
  },
};

/**
 * The record that every daemon keeps, for `keyspan report`. The daemon may be killed at any moment,
 * so whatever is new is passed on before its request is answered.
 */
export class OwnRecording implements CallWatcher, AsyncDisposable {
  readonly #parts: OwnRecordingParts;
  /** the subjects of the findings that the log has named */
  readonly #announced = new Set<string>();
  #recording: Recording | undefined;
  #file: RecordFile | undefined;
  #stops: (() => unknown)[] = [];
  #publishedSize = 0;
  /** the PKCS #11 calls of programs, without `--record-calls` */
  #unrecordedCalls = 0;
  /** whether an earlier daemon has served this home, and nobody has asked for a new record since */
  #hasPredecessor: boolean;
  #restarting: Promise<unknown> = Promise.resolve();

  constructor(parts: OwnRecordingParts) {
    this.#parts = parts;
    this.#hasPredecessor = parts.isRestarted;
  }

  /** @throws KeyspanError KeyspanConfig if the folder of `--reports` cannot be written */
  async restart(): Promise<void> {
    const restart = (): Promise<void> => this.#restart();
    await (this.#restarting = this.#restarting.then(restart, restart));
  }

  async read(): Promise<OwnRecord> {
    await this.#restarting;
    await this.#recording?.read();
    const { record, permissions } = this.#content;
    const gaps: Gap[] = this.#hasPredecessor
      ? [{ kind: 'earlier-start', subject: '', count: 1 }]
      : [];
    return { record: { ...record, gaps: [...record.gaps, ...gaps] }, permissions };
  }

  async summarize(): Promise<RecordSummary> {
    const { summarize } = await import('../analysis/record-summary.js');
    return summarize(await this.read());
  }

  /** It is added after the recording's own watcher, and so runs after it. */
  readonly noteRequest: CallWatcher['noteRequest'] = (event) => {
    const added = this.#parts.permissions.noteOutcome(event);
    if (added) this.#file?.addPermissions(added);
    this.#publishNews();
  };

  noteBreach(): void {
    this.#publishNews();
  }

  noteActivation(): void {
    this.#publishNews();
  }

  noteRefusal(): void {
    this.#publishNews();
  }

  noteUnserved(): void {
    this.#publishNews();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#stops.length === 0) return;
    // the earlier daemon has left a file of its own
    this.#hasPredecessor = false;
    if (this.#file) this.#file.finish((await this.read()).record);
    await this.#stop();
  }

  async #restart(): Promise<void> {
    const { config, events, tracer, permissions, announce, ending } = this.#parts;
    const plan = {
      id: 'own',
      check: this.#target,
      skipsCalls: !config.recordCalls,
      requiresWaits: !config.requireWaitsGiven,
    };
    const recording = await Recording.start(plan, this.#parts);
    const stopping = this.#stop();
    if (this.#recording) this.#hasPredecessor = false;
    this.#recording = recording;
    this.#publishedSize = 0;
    this.#unrecordedCalls = 0;
    this.#announced.clear();
    permissions.clear();
    this.#stops = [
      () => recording.stop(),
      events.watchCalls(this),
      tracer.overhear((call) => this.#noteCall(call)),
    ];
    if (config.recordCalls || config.reports !== undefined) {
      // for the counts, and for the calls that are judged later
      const timer = setInterval(() => this.#publish(), LIMITS.record_refresh_ms).unref();
      this.#stops.push(() => clearInterval(timer));
    }
    if (config.reports !== undefined) {
      const stop = (reason: KeyspanError): void => ending.abort(reason);
      this.#file ??= new RecordFile(config.reports, { read: () => this.#content, announce, stop });
      this.#file.begin();
    }
    await stopping;
  }

  async #stop(): Promise<void> {
    await Promise.all(this.#stops.splice(0).map(async (stop) => await stop()));
  }

  get #target(): CheckTarget {
    return this.#parts.config.fips === false ? 'cloudhsm' : 'cloudhsm-fips';
  }

  get #record(): RunRecord {
    const record = this.#recording?.content;
    if (!record) throw new KeyspanError('KeyspanRefused', 'This daemon keeps no record yet.');
    if (record.calls) return record;
    const gap = { kind: 'unrecorded-calls', subject: '', count: this.#unrecordedCalls } as const;
    return { ...record, calls: { ...NO_CALLS, target: this.#target }, gaps: [...record.gaps, gap] };
  }

  get #content(): OwnRecord {
    return { record: this.#record, permissions: this.#parts.permissions.used };
  }

  #noteCall({ application }: FinishedCall): void {
    if (this.#parts.config.recordCalls) return this.#publishNews();
    if (application.program?.program === OWN_PROGRAM) return;
    this.#unrecordedCalls += 1;
    if (this.#unrecordedCalls === 1) this.#publish();
  }

  #publishNews(): void {
    if (this.#recording?.size !== this.#publishedSize) this.#publish();
  }

  #publish(): void {
    this.#publishedSize = this.#recording?.size ?? 0;
    const record = this.#record;
    this.#file?.update(record);
    const findings = [...record.requests.findings, ...(record.calls?.findings ?? [])];
    for (const { rule, kind, subject } of findings) {
      // a retry would withdraw this finding, and the log cannot take it back
      if (rule === 'missing-wait') continue;
      if (kind === 'token' || this.#announced.has(subject)) continue;
      this.#announced.add(subject);
      this.#parts.announce(line`Finding: ${subject} [${rule}]. keyspan report says why.`);
    }
  }
}
