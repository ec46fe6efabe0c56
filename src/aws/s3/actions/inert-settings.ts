// Settings that most templates of a bucket have. They are validated and stored, but do nothing.
import { randomUUID } from 'node:crypto';
import { LIMITS } from '../../../core/limits.js';
import { action, BODY_PARTS, type S3Actions } from '../action.js';
import type { S3Context } from '../context.js';
import { invalidArgument, invalidRequest, S3Error, s3Error, unsupported } from '../errors.js';
import { checkCorsRules } from '../formats/cors-rules.js';
import { checkLifecycleRules } from '../formats/lifecycle-rules.js';
import { findStatedAlgorithm, readXmlBody } from '../formats/stated-checksums.js';
import { malformedXml, XmlElement } from '../formats/xml-reader.js';
import { formatResult } from '../formats/xml-writer.js';
import type { Bucket } from '../records/buckets.js';
import { readChoice, type S3Request } from '../request.js';
import { resetting } from './bucket-settings.js';
import { accessBucket } from './lookup.js';

const MINIMUM_SIZE = 'x-amz-transition-default-minimum-object-size';
const MINIMUM_SIZES = ['all_storage_classes_128K', 'varies_by_storage_class'] as const;

function readChecksummedXml(request: S3Request, root: string): Promise<XmlElement> {
  if (request.headers.has('content-md5') || findStatedAlgorithm(request)) {
    return readXmlBody(request, root);
  }
  throw invalidRequest('Missing required header for this request: Content-MD5');
}

function formatStored({ name, value }: XmlElement, MaxMessageLengthBytes: number): string {
  const document = formatResult(name, value);
  if (Buffer.byteLength(document) <= MaxMessageLengthBytes) return document;
  throw s3Error('MaxMessageLengthExceeded', { MaxMessageLengthBytes });
}

const LOGGING = 'BucketLoggingStatus';

/** @returns the name of the bucket that would receive the logs */
function readLogTarget(enabled: XmlElement): string {
  enabled.only('TargetBucket', 'TargetPrefix', 'TargetGrants', 'TargetObjectKeyFormat');
  if (enabled.find('TargetGrants')?.only('Grant').children.length) {
    throw unsupported('TargetGrants, which are ACLs');
  }
  if (Buffer.byteLength(enabled.require('TargetPrefix').text) > LIMITS.s3_key_max_bytes) {
    throw invalidArgument('TargetPrefix', 'TargetPrefix is longer than an object key may be.');
  }
  const format = enabled.find('TargetObjectKeyFormat')?.only('SimplePrefix', 'PartitionedPrefix');
  if (format && format.children.length > 1) {
    throw malformedXml('TargetObjectKeyFormat must contain only one format');
  }
  format?.find('SimplePrefix')?.only();
  const partitioned = format?.find('PartitionedPrefix')?.only('PartitionDateSource');
  partitioned?.find('PartitionDateSource')?.choice('EventTime', 'DeliveryTime');
  return enabled.require('TargetBucket').text;
}

async function requireLogTarget(s3: S3Context, source: Bucket, name: string): Promise<void> {
  const target = await s3.buckets.find(name);
  const details = { TargetBucket: name.slice(0, 255) };
  if (!target) throw s3Error('InvalidTargetBucketForLogging', details);
  if (target.account !== source.account) {
    const message = 'The owner for the bucket to be logged and the target bucket must be the same.';
    throw new S3Error('InvalidTargetBucketForLogging', message, { details });
  }
  if (target.region === source.region) return;
  throw s3Error('CrossLocationLoggingProhibitted', { TargetBucketLocation: target.region });
}

export const INERT_SETTING_ACTIONS: S3Actions = {
  PutBucketLifecycleConfiguration: action(
    'PUT bucket?lifecycle',
    [MINIMUM_SIZE, ...BODY_PARTS],
    async (s3, request) => {
      const bucket = await accessBucket(s3, request, 'PutLifecycleConfiguration');
      const minimumSize = readChoice(request, MINIMUM_SIZE, MINIMUM_SIZES) ?? MINIMUM_SIZES[0];
      const root = await readChecksummedXml(request, 'LifecycleConfiguration');
      checkLifecycleRules(root);
      for (const rule of root.children) {
        if (!rule.find('ID')) rule.children.unshift(new XmlElement('ID'));
        rule.require('ID').content ||= btoa(randomUUID());
      }
      const document = formatStored(root, LIMITS.s3_lifecycle_max_bytes);
      await s3.buckets.update(bucket, () => ({ lifecycle: { document, minimumSize } }));
      const note = 'Lifecycle rules have no effect in Keyspan: nothing expires or moves.';
      return { headers: { [MINIMUM_SIZE]: minimumSize }, note };
    },
  ),
  GetBucketLifecycleConfiguration: action('GET bucket?lifecycle', [], async (s3, request) => {
    const { name, lifecycle } = await accessBucket(s3, request, 'GetLifecycleConfiguration');
    if (!lifecycle) throw s3Error('NoSuchLifecycleConfiguration', { BucketName: name });
    return { headers: { [MINIMUM_SIZE]: lifecycle.minimumSize }, body: lifecycle.document };
  }),
  DeleteBucketLifecycle: action(
    'DELETE bucket?lifecycle',
    [],
    resetting('PutLifecycleConfiguration', { lifecycle: undefined }),
  ),
  PutBucketCors: action('PUT bucket?cors', BODY_PARTS, async (s3, request) => {
    const bucket = await accessBucket(s3, request, 'PutBucketCORS');
    const root = await readChecksummedXml(request, 'CORSConfiguration');
    checkCorsRules(root);
    const cors = formatStored(root, LIMITS.s3_cors_max_bytes);
    await s3.buckets.update(bucket, () => ({ cors }));
    return { note: 'CORS rules have no effect in Keyspan: they neither allow nor refuse a page.' };
  }),
  GetBucketCors: action('GET bucket?cors', [], async (s3, request) => {
    const { name, cors } = await accessBucket(s3, request, 'GetBucketCORS');
    if (cors === undefined) throw s3Error('NoSuchCORSConfiguration', { BucketName: name });
    return { body: cors };
  }),
  DeleteBucketCors: action(
    'DELETE bucket?cors',
    [],
    resetting('PutBucketCORS', { cors: undefined }),
  ),
  PutBucketLogging: action('PUT bucket?logging', BODY_PARTS, async (s3, request) => {
    const bucket = await accessBucket(s3, request, 'PutBucketLogging');
    const root = await readXmlBody(request, LOGGING);
    const enabled = root.only('LoggingEnabled').find('LoggingEnabled');
    if (enabled) await requireLogTarget(s3, bucket, readLogTarget(enabled));
    await s3.buckets.update(bucket, () => ({
      logging: enabled && formatResult(LOGGING, root.value),
    }));
    return { note: enabled && 'Access logging has no effect in Keyspan: no logs are delivered.' };
  }),
  GetBucketLogging: action('GET bucket?logging', [], async (s3, request) => {
    const { logging } = await accessBucket(s3, request, 'GetBucketLogging');
    return { body: logging ?? formatResult(LOGGING, {}) };
  }),
};
