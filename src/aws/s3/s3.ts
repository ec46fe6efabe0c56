import type { Events } from '../../audit/events.js';
import { monotonic } from '../../core/clock.js';
import type { InjectedError } from '../../core/faults/application-faults.js';
import type { Logger } from '../../core/logs/log.js';
import { LIMITS } from '../../core/limits.js';
import { findUserId, type Identities } from '../../auth/policies/identities.js';
import type { PolicyExplanation, PolicyQuestion } from '../../protocol/aws/policy-explanation.js';
import type { Sealer } from '../../store/sealed.js';
import type { Entry } from '../../store/store.js';
import { describeCall } from './audit-records.js';
import type { S3Context } from './context.js';
import { BucketKeys } from './encryption/bucket-keys.js';
import { DataKeys } from './encryption/data-keys.js';
import type { CallKms, KmsCaller } from './encryption/kms-calls.js';
import { toS3Error, type S3Error } from './errors.js';
import { explainS3Access, type ExplainKms } from './explanation.js';
import type { IntentJournal } from './files/intents.js';
import { ObjectFiles } from './files/object-files.js';
import { listUnknownFiles, References, removeOrphans } from './files/orphans.js';
import { Sweeper } from './files/sweeper.js';
import { BucketRecords } from './records/buckets.js';
import { withDeadlines, type DropFiles, type RecordStore } from './records/record-store.js';
import { RestoreGate, type HasKmsMaterial } from './records/restore-gate.js';
import { UploadRecords } from './records/uploads.js';
import { VersionRecords } from './records/versions.js';
import type { S3Request, S3Response } from './request.js';
import { findRoute, refuseOperation, requireUnderstood } from './routing.js';

type Image = ReadonlyMap<string, Pick<Entry, 'key' | 'value'>>;

export interface S3Options extends Pick<
  S3Context,
  'findAliasTarget' | 'simulated' | 'requiresTls' | 'step'
> {
  readonly store: RecordStore;
  /** encrypts the data keys of SSE-S3 */
  readonly sealer: Sealer;
  readonly kms: CallKms;
  readonly explainKms: ExplainKms;
  readonly hasKmsMaterial: HasKmsMaterial;
  readonly identities: Identities;
  readonly directory: string;
  /** whether this home is a copy that shares the directory with its original */
  readonly isShared: () => boolean;
  /** absent if no later daemon will use the directory */
  readonly journal: IntentJournal | undefined;
  /** whether the directory is in the home */
  readonly isLocal: boolean;
  /** whether objects must survive a power failure */
  readonly flushes: boolean;
  /** the region in audit records of requests that name none */
  readonly region: string;
  /** whether other services have requests in progress, to which transfers give way */
  readonly isBusy: () => boolean;
  /** whether the store may be an old copy, in which case no file is deleted */
  readonly isStoreBehind: () => boolean;
  readonly events: Pick<Events, 'apiCallEvent'>;
  readonly log: Logger;
}

/** The S3 API. Each request returns a response or an S3Error, and writes one audit record. */
export class S3 implements AsyncDisposable {
  readonly context: S3Context;
  readonly #options: S3Options;
  readonly #store: RecordStore;
  readonly bucketKeys: BucketKeys;
  readonly #sweeper: Sweeper;
  readonly #gate: RestoreGate;

  constructor(options: S3Options) {
    const { directory, isBusy, kms, sealer, identities, simulated, requiresTls, step } = options;
    const { isLocal, isShared, isStoreBehind, flushes, journal } = options;
    const records = withDeadlines(journal?.observe(options.store) ?? options.store);
    this.#gate = new RestoreGate(records, options.hasKmsMaterial);
    const { store } = this.#gate;
    const requestSweep = (): void => this.sweep();
    const place = { directory, isLocal, isShared, flushes };
    const files = new ObjectFiles({ ...place, journal, isBusy, isStoreBehind, requestSweep });
    const dropFiles: DropFiles = (names, commit) => files.drop(names, commit);
    const buckets = new BucketRecords(store);
    this.#options = options;
    this.#store = store;
    this.bucketKeys = new BucketKeys(store, simulated);
    this.#sweeper = new Sweeper({
      sweep: (signal) => removeOrphans(store, files, signal),
      isHeld: isStoreBehind,
      log: options.log,
    });
    this.context = {
      buckets,
      versions: new VersionRecords(store, buckets, dropFiles),
      uploads: new UploadRecords(store, buckets, dropFiles),
      files,
      dataKeys: new DataKeys({ kms, sealer, bucketKeys: this.bucketKeys }),
      findAliasTarget: options.findAliasTarget,
      identities,
      simulated,
      requiresTls,
      step,
    };
  }

  /**
   * Runs one request. The caller disposes of a streamed body.
   * @throws S3Error
   */
  async perform(request: S3Request): Promise<S3Response> {
    const beganMs = monotonic();
    const route = findRoute(request);
    const action = route?.name ?? 'Unknown';
    try {
      if (!route) throw refuseOperation(request);
      requireUnderstood(request, route);
      const response = await route.run(this.context, request);
      this.#audit(request, { action, beganMs, response });
      return response;
    } catch (cause) {
      const error = toS3Error(cause);
      if (error.code === 'InternalError') {
        this.#options.log.error({ err: error, requestId: request.id, action }, 'a request failed');
      }
      this.#audit(request, { action, beganMs, error });
      throw error;
    }
  }

  /** Audits a request that a fault has failed, without running it. */
  auditFault(request: S3Request, error: InjectedError): void {
    const action = findRoute(request)?.name ?? 'Unknown';
    this.#audit(request, { action, beganMs: monotonic(), error: toS3Error(error) });
  }

  /** @throws the errors of `explainS3Access` */
  explain(question: PolicyQuestion, caller: KmsCaller): Promise<PolicyExplanation> {
    return explainS3Access(this.context, this.#options.explainKms, question, caller);
  }

  /** Deletes orphaned files in the background. */
  sweep(): void {
    this.#sweeper.request();
  }

  /** Lists the files that this store knows nothing about, and that no sweep deletes. */
  listUnknownFiles(): Promise<string[]> {
    const signal = AbortSignal.timeout(LIMITS.work_timeout_ms);
    return listUnknownFiles(this.#store, this.context.files, signal);
  }

  /** Lets S3's commits wait while a restore compares the records and commits the differences. */
  holdCommits<T>(restore: () => Promise<T>): Promise<T> {
    return this.#gate.whileClosed(restore);
  }

  /**
   * Runs the commit of a snapshot's restore, and has the files of newer objects deleted.
   * @param images the entries that the commit replaces, and those that it brings back
   */
  async restoreFiles<T>(
    images: { readonly present: Image; readonly earlier: Image },
    commit: () => Promise<T>,
  ): Promise<T> {
    const { files } = this.context;
    const { files: restored } = References.of(images.earlier.values()).resolve();
    const { files: live, endedParts } = References.of(images.present.values()).resolve();
    const listed = [...live, ...endedParts.map(({ file }) => file)];
    const newer = [...new Set(listed.filter((file) => !restored.has(file)))];
    const suspects = files.listSuspects();
    const result = await files.drop(newer, commit);
    await files.revive([...suspects].filter(([file]) => restored.has(file)));
    this.sweep();
    return result;
  }

  /**
   * Keeps the files that a snapshot refers to.
   * @param take reads the snapshot's entries; no file is deleted meanwhile
   * @returns what `take` returns, and the function that releases the files
   */
  async retainFiles<T extends { readonly image: Image }>(
    take: () => Promise<T>,
  ): Promise<T & { readonly releaseFiles: () => void }> {
    let references: References | undefined;
    const releaseFiles = this.context.files.retain((id) => references?.hasContent(id) ?? true);
    try {
      const taken = await take();
      references = References.of(taken.image.values());
      return { ...taken, releaseFiles };
    } catch (error) {
      releaseFiles();
      throw error;
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#sweeper[Symbol.asyncDispose]();
    await this.bucketKeys[Symbol.asyncDispose]();
  }

  #audit(
    request: S3Request,
    outcome: { action: string; beganMs: number; response?: S3Response; error?: S3Error },
  ): void {
    const { action, beganMs, response, error } = outcome;
    const { events, identities } = this.#options;
    const { id: requestId, caller } = request;
    events.apiCallEvent({
      requestId,
      service: 's3',
      door: 'aws',
      caller: { ...caller, region: caller.region ?? this.#options.region },
      principalId: caller.signature && findUserId(identities, caller.principal),
      ...describeCall(action, request, response),
      note: response?.note,
      breaches: response && request.call.breaches,
      refusedBreach: request.call.refusedBreach,
      code: error?.code,
      message: error?.message,
      detail: error?.detail,
      reason: error?.options.reason,
      denial: error?.options.denial,
      latencyMs: monotonic() - beganMs,
    });
  }
}
