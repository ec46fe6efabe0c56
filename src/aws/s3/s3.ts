import type { Events } from '../../audit/events.js';
import { monotonic } from '../../core/clock.js';
import type { InjectedError } from '../../core/faults/application-faults.js';
import type { Logger } from '../../core/logs/log.js';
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
import { ObjectFiles } from './files/object-files.js';
import { References, removeOrphans } from './files/orphans.js';
import { Sweeper } from './files/sweeper.js';
import { BucketRecords } from './records/buckets.js';
import { withDeadlines, type RecordStore } from './records/record-store.js';
import { UploadRecords } from './records/uploads.js';
import { VersionRecords } from './records/versions.js';
import type { S3Request, S3Response } from './request.js';
import { findRoute, refuseOperation, requireUnderstood } from './routing.js';

export interface S3Options extends Pick<S3Context, 'simulated' | 'requiresTls' | 'step'> {
  readonly store: RecordStore;
  /** encrypts the data keys of SSE-S3 */
  readonly sealer: Sealer;
  readonly kms: CallKms;
  readonly explainKms: ExplainKms;
  readonly identities: Identities;
  /** holds this installation's object files and no other's */
  readonly directory: string;
  /** whether the directory is in the home */
  readonly isLocal: boolean;
  /** whether objects must survive a power failure */
  readonly flushes: boolean;
  /** the region in audit records of requests that name none */
  readonly region: string;
  /** whether other services have requests in progress, to which transfers give way */
  readonly isBusy: () => boolean;
  /** whether the store may be an old copy, in which case no file counts as orphaned */
  readonly isStoreBehind: () => boolean;
  readonly events: Pick<Events, 'apiCallEvent'>;
  readonly log: Logger;
}

/** The S3 API. Each request returns a response or an S3Error, and writes one audit record. */
export class S3 implements AsyncDisposable {
  readonly context: S3Context;
  readonly #options: S3Options;
  readonly bucketKeys: BucketKeys;
  readonly #sweeper: Sweeper;

  constructor(options: S3Options) {
    const { directory, isBusy, kms, sealer, identities, simulated, requiresTls, step } = options;
    const store = withDeadlines(options.store);
    const requestSweep = (): void => this.sweep();
    const { isLocal, flushes } = options;
    const files = new ObjectFiles({ directory, isLocal, flushes, isBusy, requestSweep });
    const buckets = new BucketRecords(store);
    this.#options = options;
    this.bucketKeys = new BucketKeys(store, simulated);
    this.#sweeper = new Sweeper({
      sweep: (signal) => removeOrphans(store, files, signal),
      isHeld: options.isStoreBehind,
      log: options.log,
    });
    this.context = {
      buckets,
      versions: new VersionRecords(store, buckets),
      uploads: new UploadRecords(store, buckets),
      files,
      dataKeys: new DataKeys({ kms, sealer, bucketKeys: this.bucketKeys }),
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

  /**
   * Keeps the files that a snapshot refers to.
   * @param take reads the snapshot's entries; no file is deleted meanwhile
   * @returns what `take` returns, and the function that releases the files
   */
  async retainFiles<
    T extends { readonly image: ReadonlyMap<string, Pick<Entry, 'key' | 'value'>> },
  >(take: () => Promise<T>): Promise<T & { readonly releaseFiles: () => void }> {
    let references: References | undefined;
    const releaseFiles = this.context.files.retain((id) => references?.hasContent(id) ?? true);
    try {
      const taken = await take();
      references = new References();
      for (const entry of taken.image.values()) references.add(entry);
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
      code: error?.code,
      message: error?.message,
      detail: error?.detail,
      reason: error?.options.reason,
      denial: error?.options.denial,
      latencyMs: monotonic() - beganMs,
    });
  }
}
