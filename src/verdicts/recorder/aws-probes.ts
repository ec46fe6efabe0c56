// Working programs ask some questions to which AWS answers with an error.
import { UNSIGNED } from '../../auth/callers/caller-keys.js';
import type { ApiCallEvent } from '../../audit/api-call.js';

/** These say that the request would have succeeded. */
const DRY_RUNS: ReadonlySet<string> = new Set(['DryRunOperationException', 'DryRunOperation']);

/** S3 reports a setting that a bucket lacks as an error, and Terraform reads every setting. */
const UNSET_SETTINGS: ReadonlySet<string> = new Set([
  'NoSuchBucketPolicy',
  'NoSuchCORSConfiguration',
  'NoSuchLifecycleConfiguration',
  'NoSuchPublicAccessBlockConfiguration',
  'NoSuchTagSet',
  'OwnershipControlsNotFoundError',
]);

/** Whether a request's error is an ordinary answer, which does not explain why a program failed. */
export function isHarmlessProbe({ action, code = '', caller }: ApiCallEvent): boolean {
  if (code === 'NoSuchKey') return action === 'HeadObject';
  if (code === 'NoSuchBucket') {
    // S3 takes the path of a health check for the name of a bucket
    const isUnsigned = (caller.credentials?.accessKeyId ?? UNSIGNED) === UNSIGNED;
    return isUnsigned || action === 'HeadBucket';
  }
  return DRY_RUNS.has(code) || UNSET_SETTINGS.has(code);
}
