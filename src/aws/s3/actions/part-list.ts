import { LIMITS } from '../../../core/limits.js';
import type { SecretKey } from '../encryption/secret-key.js';
import { invalidRequest, S3Error, s3Error } from '../errors.js';
import { ALGORITHMS, type Algorithm } from '../formats/checksums.js';
import { unquote } from '../formats/preconditions.js';
import { parsePartNumber } from '../formats/ranges.js';
import { malformedXml, type XmlElement } from '../formats/xml-reader.js';
import type { Part, Upload } from '../records/uploads.js';
import { openDigest } from './object-checksums.js';

/** A part as CompleteMultipartUpload names it. */
export interface ListedPart {
  readonly number: number;
  readonly etag: string;
  /** in base64 */
  readonly checksums: ReadonlyMap<Algorithm, string>;
}

const PART_FIELDS = ['PartNumber', 'ETag', ...ALGORITHMS.map((name) => `Checksum${name}`)];

/** @throws MalformedXML, InvalidPartOrder */
export function readPartList(root: XmlElement): ListedPart[] {
  const listed = root.only('Part').children.map((part): ListedPart => {
    const stated = ALGORITHMS.map((name) => [name, part.find(`Checksum${name}`)?.text] as const);
    return {
      number: parsePartNumber(
        part
          .only(...PART_FIELDS)
          .require('PartNumber')
          .text.trim(),
      ),
      etag: unquote(part.require('ETag').text),
      checksums: new Map(stated.flatMap(([name, value]) => (value ? [[name, value]] : []))),
    };
  });
  if (listed.length === 0) throw malformedXml('at least one Part is required');
  const isOrdered = listed.every(({ number }, at) => number > (listed[at - 1]?.number ?? 0));
  if (!isOrdered) throw s3Error('InvalidPartOrder');
  return listed;
}

/**
 * Finds the stored parts that the list names.
 * @param dataKey needed if the list has checksums
 * @throws InvalidPart, InvalidPartOrder, InvalidRequest, EntityTooSmall
 */
export function matchParts(
  upload: Upload,
  listed: readonly ListedPart[],
  { stored, dataKey }: { stored: ReadonlyMap<number, Part>; dataKey: SecretKey | undefined },
): Part[] {
  const parts = listed.map((wanted) => {
    const part = stored.get(wanted.number);
    if (part?.etag === wanted.etag && hasChecksums(part, wanted, dataKey)) return part;
    const details = { UploadId: upload.id, PartNumber: wanted.number, ETag: wanted.etag };
    throw s3Error('InvalidPart', details);
  });
  if (upload.checksum?.type === 'COMPOSITE') requireComposable(upload.checksum.algorithm, listed);
  const MinSizeAllowed = LIMITS.s3_part_min_bytes;
  const small = parts.slice(0, -1).find(({ size }) => size < MinSizeAllowed);
  if (!small) return parts;
  const { size: ProposedSize, number: PartNumber, etag: ETag } = small;
  throw s3Error('EntityTooSmall', { ProposedSize, MinSizeAllowed, PartNumber, ETag });
}

const hasChecksums = (part: Part, wanted: ListedPart, dataKey: SecretKey | undefined): boolean =>
  [...wanted.checksums].every(([algorithm, value]) => {
    const sealed = part.checksums[algorithm];
    return dataKey && sealed && openDigest(dataKey, sealed).toString('base64') === value;
  });

function requireComposable(algorithm: Algorithm, listed: readonly ListedPart[]): void {
  const missing = listed.find(({ checksums }) => !checksums.has(algorithm));
  if (missing) {
    throw invalidRequest(
      `The upload was created using a ${algorithm.toLowerCase()} checksum. The complete request ` +
        `must include the checksum for each part. It was missing for part ${missing.number} in ` +
        'the request.',
    );
  }
  if (listed.at(-1)?.number === listed.length) return;
  const message = 'With a composite checksum, part numbers must be consecutive and begin with 1.';
  throw new S3Error('InvalidPartOrder', message);
}
