import { createHash } from 'node:crypto';
import { action, BODY_PARTS, CONDITIONAL, type S3Actions } from '../action.js';
import type { S3Context } from '../context.js';
import { describeEncryption } from '../encryption/encryption-headers.js';
import type { SecretKey } from '../encryption/secret-key.js';
import { invalidRequest, S3Error, s3Error } from '../errors.js';
import {
  CHECKSUM_TYPES,
  checksumHeader,
  computeChecksum,
  getPolynomial,
} from '../formats/checksums.js';
import { combineCrcs } from '../formats/crc-combination.js';
import { quote, type WriteCondition } from '../formats/preconditions.js';
import { findStatedAlgorithm, readXmlBody, requireChecksum } from '../formats/stated-checksums.js';
import { formatResult } from '../formats/xml-writer.js';
import type { Content, UploadRecord, Version } from '../records/schemas.js';
import type { Part, Upload } from '../records/uploads.js';
import { readChoice, type S3Request, type S3Response } from '../request.js';
import { openTarget, openBucket } from './lookup.js';
import {
  checksumFields,
  openChecksum,
  openDigest,
  sealDigest,
  type Checksum,
} from './object-checksums.js';
import { discardUnused } from './object-data.js';
import { matchParts, readPartList, type ListedPart } from './part-list.js';
import { authorizeWrite, newVersionHeader } from './put-object.js';
import { findDefaultAlgorithm } from './upload-part.js';
import { CHECKSUM_TYPE, findUpload, openUploadKey, removeParts } from './uploads.js';
import type { FoundUpload } from './uploads.js';
import { CUSTOMER_KEY_HEADERS } from '../encryption/customer-key.js';

const OBJECT_SIZE = 'x-amz-mp-object-size';
/** Some SDKs give the root element the name of its shape. */
const ROOTS = ['CompleteMultipartUpload', 'CompletedMultipartUpload'];

/** A conditional completion also fails if the key was written or deleted since the upload began. */
const refusingConflicts =
  ({ key: Key, replaces }: Upload, condition: WriteCondition): WriteCondition =>
  (current) => {
    condition(current);
    if (replaces === undefined || replaces === (current?.id ?? '')) return;
    const Condition = current ? 'If-Match' : 'If-None-Match';
    throw s3Error('ConditionalRequestConflict', { Condition, Key });
  };

/**
 * A client whose response was lost repeats the request, and gets the same response.
 * @returns undefined unless the key's latest version came from this upload and these parts
 */
async function repeatCompletion(
  s3: S3Context,
  request: S3Request,
  listed: readonly ListedPart[],
): Promise<S3Response | undefined> {
  const target = await openTarget(s3, request);
  const version = await s3.versions.find(target);
  const content = version?.content;
  if (!version || content?.id !== request.query.get('uploadId')) return undefined;
  if (content.etag !== combineEtags(listed)) return undefined;
  const isNeeded = content.checksum !== undefined;
  using dataKey = await openUploadKey(s3, request, { target, upload: content }, { isNeeded });
  return formatCompletion(request, version, dataKey && openChecksum(content, dataKey));
}

async function complete(
  s3: S3Context,
  request: S3Request,
  found: FoundUpload,
  { listed, condition }: { listed: readonly ListedPart[]; condition: WriteCondition | undefined },
): Promise<S3Response> {
  const { target, upload } = found;
  const kind = chooseChecksumKind(request, upload);
  const isNeeded = kind !== undefined || listed.some(({ checksums }) => checksums.size > 0);
  using dataKey = await openUploadKey(s3, request, found, { isNeeded });
  const completed = await s3.uploads.complete(upload, async (end) => {
    const stored = new Map<number, Part>();
    for await (const part of s3.uploads.parts(upload)) stored.set(part.number, part);
    const parts = matchParts(upload, listed, { stored, dataKey });
    const combined = kind && dataKey && (await combineChecksums(kind, parts, dataKey));
    const content = buildContent(upload, parts, combined?.stored);
    requireStated(request, content, combined?.checksum);
    const manifest = { segments: parts, checksums: combined?.ofParts };
    await s3.step('upload.completing');
    const options = { modifiedAt: upload.initiatedAt, condition, part: end(manifest) };
    return { ...(await s3.versions.add(target, content, options)), manifest, combined };
  });
  await removeParts(s3, upload, completed.manifest);
  await discardUnused(s3, completed.unused);
  return formatCompletion(request, completed.version as Version, completed.combined?.checksum);
}

type ChecksumKind = NonNullable<UploadRecord['checksum']>;

function chooseChecksumKind(request: S3Request, upload: Upload): ChecksumKind | undefined {
  const stated = findStatedAlgorithm(request);
  const algorithm = stated ?? findDefaultAlgorithm(upload);
  const type = algorithm && getPolynomial(algorithm) ? 'FULL_OBJECT' : 'COMPOSITE';
  const kind = upload.checksum ?? (algorithm && ({ algorithm, type } as const));
  const statedType = readChoice(request, CHECKSUM_TYPE, CHECKSUM_TYPES);
  if (statedType && statedType !== kind?.type) {
    throw invalidRequest(
      `The upload was created using the ${kind?.type ?? 'default'} checksum mode. The complete ` +
        'request must use the same checksum mode.',
    );
  }
  if (!stated || stated === kind?.algorithm) return kind;
  throw invalidRequest(
    `The upload was created using a ${kind?.algorithm.toLowerCase()} checksum. The complete ` +
      'request must use the same algorithm.',
  );
}

async function combineChecksums(kind: ChecksumKind, parts: readonly Part[], dataKey: SecretKey) {
  const { algorithm, type } = kind;
  const crcs = parts.map(({ number, size, checksums }) => {
    const sealed = checksums[algorithm];
    if (sealed) return { size, crc: openDigest(dataKey, sealed) };
    throw invalidRequest(`Part ${number} was uploaded without a ${algorithm} checksum.`);
  });
  const joined = type === 'COMPOSITE' ? Buffer.concat(crcs.map(({ crc }) => crc)) : undefined;
  const digest = joined
    ? await computeChecksum(algorithm, joined)
    : combineCrcs(getPolynomial(algorithm) as bigint, crcs);
  return {
    checksum: { ...kind, digest, parts: joined && parts.length },
    stored: { ...kind, sealed: sealDigest(dataKey, digest) },
    ofParts: joined && sealDigest(dataKey, joined),
  };
}

function combineEtags(parts: readonly { readonly etag: string }[]): string {
  const md5 = createHash('md5');
  for (const { etag } of parts) md5.update(Buffer.from(etag, 'hex'));
  return `${md5.digest('hex')}-${parts.length}`;
}

function buildContent(upload: Upload, parts: readonly Part[], checksum: Content['checksum']) {
  const { id, encryption, metadata, tags, storageClass } = upload;
  const size = parts.reduce((sum, part) => sum + part.size, 0);
  const data = { id, parts: parts.length, size, etag: combineEtags(parts) };
  return { ...data, encryption, checksum, metadata, tags, storageClass };
}

/** Checks the size and the checksum that the client expects the object to have. */
function requireStated({ headers }: S3Request, { size }: Content, checksum?: Checksum): void {
  const expected = headers.get(OBJECT_SIZE);
  if (expected !== undefined && expected !== String(size)) {
    throw invalidRequest(
      `The provided '${OBJECT_SIZE}' header value ${expected} does not match what was computed: ` +
        size,
    );
  }
  const stated = checksum && headers.get(checksumHeader(checksum.algorithm));
  if (stated === undefined || !checksum) return;
  requireChecksum(checksum.algorithm, stated.replace(`-${checksum.parts}`, ''), checksum.digest);
}

function formatCompletion(request: S3Request, version: Version, checksum?: Checksum): S3Response {
  const { etag, encryption } = version.content as Content;
  const { url: Location, bucket: Bucket, key: Key } = request;
  const result = { Location, Bucket, Key, ETag: quote(etag), ...checksumFields(checksum) };
  const described = encryption.type === 'SSE-C' ? {} : describeEncryption(encryption);
  return {
    headers: { ...newVersionHeader(version), ...described },
    body: formatResult('CompleteMultipartUploadResult', result),
  };
}

export const COMPLETE_UPLOAD_ACTIONS: S3Actions = {
  /** The parts' files become the object as they are, so no data is read or copied. */
  CompleteMultipartUpload: action(
    'POST object?uploadId',
    [OBJECT_SIZE, CHECKSUM_TYPE, ...CONDITIONAL, ...CUSTOMER_KEY_HEADERS, ...BODY_PARTS],
    async (s3, request) => {
      await openBucket(s3, request);
      // here the checksum headers are about the object, not about the body
      const headers = new Map([...request.headers].filter(([name]) => name === 'content-md5'));
      const listed = readPartList(await readXmlBody({ headers, body: request.body }, ...ROOTS));
      try {
        const found = await findUpload(s3, request, (target, conditions) =>
          authorizeWrite(s3, request, target, { conditions, creates: true }),
        );
        const condition = found.authorized && refusingConflicts(found.upload, found.authorized);
        return await complete(s3, request, found, { listed, condition });
      } catch (error) {
        const isUnknown = error instanceof S3Error && error.code === 'NoSuchUpload';
        const repeated = isUnknown && (await repeatCompletion(s3, request, listed));
        if (repeated) return repeated;
        throw error;
      }
    },
  ),
};
