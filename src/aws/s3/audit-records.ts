import type { ApiCallEvent } from '../../audit/api-call.js';
import { SSE } from './encryption/customer-key.js';
import { KMS_KEY_ID } from './encryption/encryption-headers.js';
import { bucketArn, objectArn } from './records/buckets.js';
import type { S3Request, S3Response } from './request.js';

/** An allow-list, so that neither a customer's key nor its MD5 can reach the log. */
const LOGGED_HEADERS = [SSE, KMS_KEY_ID, `${SSE}-customer-algorithm`, 'x-amz-copy-source'];
const LOGGED_PARAMETERS = ['partNumber', 'prefix', 'uploadId', 'versionId'];
/** CloudTrail's data events; the other operations are management events */
const DATA_EVENT = /Object|Part|Upload/;

const pick = (names: readonly string[], read: (name: string) => unknown): object =>
  Object.fromEntries(names.map((name) => [name, read(name) ?? undefined]));

/** The parts of an audit record that say what a request asked for and what it got. */
export function describeCall(
  action: string,
  { method, bucket, key, headers, query }: S3Request,
  response: S3Response | undefined,
): Pick<ApiCallEvent, 'action' | 'isReadOnly' | 'isDataEvent' | 'params' | 'answer' | 'resource'> {
  const params = {
    bucketName: bucket || undefined,
    key: key || undefined,
    ...pick(LOGGED_PARAMETERS, (name) => query.get(name)),
    ...pick(LOGGED_HEADERS, (name) => headers.get(name)),
  };
  const answered = [...LOGGED_HEADERS, 'x-amz-version-id'];
  return {
    action,
    isReadOnly: method === 'GET' || method === 'HEAD',
    isDataEvent: DATA_EVENT.test(action),
    params,
    answer: response && { ...pick(answered, (name) => response.headers?.[name]) },
    resource: key ? objectArn(bucket, key) : bucket ? bucketArn(bucket) : undefined,
  };
}
