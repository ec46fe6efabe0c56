import { parseArn } from '../../../core/arn.js';
import { action, BODY_PARTS, VERSION, type S3Actions } from '../action.js';
import { KMS_KEY_CONDITION } from '../access/conditions.js';
import { requireKmsTransport } from '../encryption/encryption-headers.js';
import { invalidRequest, S3Error, s3Error } from '../errors.js';
import { readXmlBody } from '../formats/stated-checksums.js';
import type { S3Request } from '../request.js';
import { accessObject, openBucket } from './lookup.js';

async function readNewEncryption(
  request: S3Request,
): Promise<{ keyId: string; bucketKey: boolean }> {
  const root = await readXmlBody(request, 'ObjectEncryption');
  if (root.children.length === 0) throw s3Error('MalformedXML');
  const element = root.find('SSE-KMS');
  if (!element || root.children.length > 1) {
    throw invalidRequest(
      'Requests that modify an object encryption configuration require a valid new encryption ' +
        'type. Valid values are SSEKMS. Modify the request to specify SSE-KMS for the updated ' +
        'encryption type, and then try again.',
    );
  }
  const keyId = element.only('KMSKeyArn', 'BucketKeyEnabled').find('KMSKeyArn')?.text ?? '';
  const arn = parseArn(keyId);
  if (!keyId.startsWith('arn:')) {
    throw invalidRequest(
      'Requests modifying object encryption configuration to SSE-KMS require a valid target kms ' +
        "key arn: Malformed ARN - doesn't start with 'arn:'",
    );
  }
  if (arn?.service !== 'kms' || !arn.resource.startsWith('key/')) {
    throw invalidRequest(
      'Invalid KMS Key ARN format. You must provide the full KMS Key ARN to make an ' +
        'UpdateObjectEncryption request',
    );
  }
  return { keyId, bucketKey: element.find('BucketKeyEnabled')?.flag ?? false };
}

export const UPDATE_ENCRYPTION_ACTIONS: S3Actions = {
  /** Encrypts an object's data key under another KMS key. Its files, ETag and dates stay. */
  UpdateObjectEncryption: action(
    'PUT object?encryption',
    [VERSION, ...BODY_PARTS],
    async (s3, request) => {
      requireKmsTransport(request, s3);
      await openBucket(s3, request);
      const { keyId, bucketKey } = await readNewEncryption(request);
      const conditions = [[KMS_KEY_CONDITION, [keyId]]] as const;
      const found = await accessObject(s3, request, {
        action: 'UpdateObjectEncryption',
        conditions,
      });
      const { bucket, key, version, content } = found;
      const stored = content.encryption;
      if (stored.type === 'SSE-C') {
        throw invalidRequest("Source objects with encryption type 'SSE-C' are not supported.");
      }
      if (parseArn(keyId)?.account !== bucket.account) {
        throw new S3Error(
          'AccessDenied',
          'The KMS key must be from the same account as the bucket',
        );
      }
      const context = stored.type === 'SSE-KMS' ? stored.context : [];
      const choice = { type: 'SSE-KMS', keyId, context, bucketKey } as const;
      const use = { bucket, key, caller: request.caller };
      const encryption = await s3.dataKeys.rewrap(use, stored, choice);
      if (await s3.versions.update(found, version, { encryption })) return {};
      throw s3Error('OperationAborted');
    },
  ),
};
