import type { Identities } from '../../auth/policies/identities.js';
import type { DataKeys } from './encryption/data-keys.js';
import type { ObjectFiles } from './files/object-files.js';
import type { BucketRecords } from './records/buckets.js';
import type { UploadRecords } from './records/uploads.js';
import type { VersionRecords } from './records/versions.js';
import type { S3Request, S3Response } from './request.js';

/** Points right after each step of a write, where faults can be injected. */
export type S3Step = 'object.written' | 'object.committed' | 'upload.completing' | 'upload.ended';

/** The dependencies of every operation. */
export interface S3Context {
  readonly buckets: BucketRecords;
  readonly versions: VersionRecords;
  readonly uploads: UploadRecords;
  readonly files: ObjectFiles;
  readonly dataKeys: DataKeys;
  /** maps the ARN of a KMS alias to that of its key */
  readonly findAliasTarget: (arn: string) => string | undefined;
  readonly identities: Identities;
  /** simulated time, in milliseconds since 1970 */
  readonly simulated: () => number;
  /** whether SSE-KMS and SSE-C are refused over plain HTTP, as on AWS */
  readonly requiresTls: boolean;
  readonly step: (name: S3Step) => Promise<void>;
}

export type Operation = (s3: S3Context, request: S3Request) => Promise<S3Response>;
