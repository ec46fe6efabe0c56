import { action, BODY_PARTS, type S3Actions } from '../action.js';
import type { S3Context } from '../context.js';
import {
  CUSTOMER_KEY_HEADERS,
  readCustomerKey,
  type CustomerKey,
} from '../encryption/customer-key.js';
import { requireCustomerKey } from '../encryption/data-keys.js';
import { describeEncryption, requireKmsTransport } from '../encryption/encryption-headers.js';
import { invalidRequest } from '../errors.js';
import { DEFAULT_ALGORITHM, type Algorithm } from '../formats/checksums.js';
import { quote } from '../formats/preconditions.js';
import { COPY_RANGE, parsePartNumber } from '../formats/ranges.js';
import { formatResult } from '../formats/xml-writer.js';
import { newPartFile } from '../records/manifest.js';
import type { Upload } from '../records/uploads.js';
import type { S3Request } from '../request.js';
import { SOURCE_HEADERS, accessSource, openSource, sourceVersionHeader } from './copy-source.js';
import { currentSecond } from './lookup.js';
import { checksumFields, checksumHeaders, sealDigest } from './object-checksums.js';
import {
  discardUnused,
  readBodySource,
  retryIfReplaced,
  storeData,
  type Source,
} from './object-data.js';
import { authorizeWrite, requireCustomerKeysAllowed } from './put-object.js';
import { findUpload, type FoundUpload } from './uploads.js';

/** An authorized request to write a part. */
interface PartWrite extends FoundUpload {
  readonly number: number;
  readonly customerKey: CustomerKey | undefined;
}

async function beginPart(s3: S3Context, request: S3Request): Promise<PartWrite> {
  const number = parsePartNumber(request.query.get('partNumber'));
  const customerKey = readCustomerKey(request, { use: 'write', requiresTls: s3.requiresTls });
  const { target, upload } = await findUpload(s3, request, (found, conditions) =>
    authorizeWrite(s3, request, found, { conditions, creates: false }),
  );
  requireCustomerKey(upload.encryption, customerKey, 'upload');
  if (customerKey) requireCustomerKeysAllowed(request, target);
  if (upload.encryption.type === 'SSE-KMS') requireKmsTransport(request, s3);
  return { target, upload, number, customerKey };
}

/**
 * The checksum that an upload gets if it names none. Completing such an upload must not need the
 * customer's key or KMS, so only with SSE-S3 can the parts' checksums be read then.
 */
export const findDefaultAlgorithm = ({ encryption, checksum }: Upload): Algorithm | undefined =>
  encryption.type === 'SSE-S3' && !checksum ? DEFAULT_ALGORITHM : undefined;

async function writePart(s3: S3Context, request: S3Request, write: PartWrite, source: Source) {
  const { target, upload, number, customerKey } = write;
  const { encryption } = upload;
  const use = { ...target, caller: request.caller };
  using dataKey = await s3.dataKeys.open(use, encryption, customerKey);
  const algorithm = upload.checksum?.algorithm ?? source.stated?.algorithm;
  const algorithms = [algorithm, findDefaultAlgorithm(upload)].filter((one) => one !== undefined);
  const file = newPartFile(upload.id);
  const newFile = { file, dataKey, encryption, source, algorithms };
  const { unused, ...written } = await storeData(s3, newFile, async ({ size, etag, digests }) => {
    const digest = (name: Algorithm): Buffer => digests.get(name) as Buffer;
    const sealed = algorithms.map((name) => [name, sealDigest(dataKey, digest(name))] as const);
    const modifiedAt = currentSecond(s3);
    const part = { number, file, size, etag, modifiedAt, checksums: Object.fromEntries(sealed) };
    const checksum = algorithm && { algorithm, digest: digest(algorithm) };
    return { unused: await s3.uploads.addPart(upload, part), etag, modifiedAt, checksum };
  });
  await discardUnused(s3, unused);
  return { ...written, headers: describeEncryption(encryption, customerKey) };
}

/** A part may come without its checksum only if the upload's is of the full object. */
function requireUploadAlgorithm({ checksum }: Upload, stated: Algorithm | undefined): void {
  if (!checksum || stated === checksum.algorithm) return;
  if (stated === undefined && checksum.type === 'FULL_OBJECT') return;
  throw invalidRequest(
    `Checksum Type mismatch occurred, expected checksum Type: ${checksum.algorithm.toLowerCase()}` +
      `, actual checksum Type: ${stated?.toLowerCase() ?? 'null'}`,
  );
}

const PART = ['?partNumber', ...CUSTOMER_KEY_HEADERS];

export const UPLOAD_PART_ACTIONS: S3Actions = {
  UploadPart: action('PUT object?uploadId', [...PART, ...BODY_PARTS], async (s3, request) => {
    const source = readBodySource(request);
    const write = await beginPart(s3, request);
    requireUploadAlgorithm(write.upload, source.stated.algorithm);
    const { etag, checksum, headers } = await writePart(s3, request, write, source);
    return { headers: { ETag: quote(etag), ...checksumHeaders(checksum), ...headers } };
  }),
  UploadPartCopy: action(
    'PUT object?uploadId copy',
    [COPY_RANGE, ...PART, ...SOURCE_HEADERS],
    (s3, request) =>
      retryIfReplaced(async () => {
        const write = await beginPart(s3, request);
        const source = await accessSource(s3, request);
        await using chunks = await openSource(s3, request, source);
        const { etag, modifiedAt, checksum, headers } = await writePart(s3, request, write, {
          chunks,
        });
        const result = { LastModified: new Date(modifiedAt), ETag: quote(etag) };
        return {
          headers: { ...headers, ...sourceVersionHeader(source) },
          body: formatResult('CopyPartResult', { ...result, ...checksumFields(checksum) }),
        };
      }),
  ),
};
