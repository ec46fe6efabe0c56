import type { SecretKey } from '../encryption/secret-key.js';
import {
  checksumHeader,
  CHECKSUMS,
  type Algorithm,
  type ChecksumType,
} from '../formats/checksums.js';
import type { XmlFields } from '../formats/xml-writer.js';
import type { Manifest } from '../records/manifest.js';
import type { Content } from '../records/schemas.js';
import type { ResponseHeaders } from '../request.js';

/** A checksum says something about the plaintext, so it is stored under the data key. */
const PURPOSE = 'checksum';

export interface Checksum {
  readonly algorithm: Algorithm;
  readonly digest: Buffer;
  /** absent for a part */
  readonly type?: ChecksumType | undefined;
  /** for a composite checksum: the number of parts */
  readonly parts?: number | undefined;
}

export const sealDigest = (dataKey: SecretKey, digest: Buffer): Buffer =>
  dataKey.seal(PURPOSE, digest);
export const openDigest = (dataKey: SecretKey, sealed: Uint8Array): Buffer =>
  dataKey.open(PURPOSE, sealed);

export function openChecksum(content: Content, dataKey: SecretKey): Checksum | undefined {
  if (!content.checksum) return undefined;
  const { algorithm, type, sealed } = content.checksum;
  const parts = type === 'COMPOSITE' ? content.parts : undefined;
  return { algorithm, type, parts, digest: openDigest(dataKey, sealed) };
}

/** Only an object with a composite checksum keeps those of its parts. */
export function openPartChecksums(
  { checksum }: Content,
  { segments, checksums }: Manifest,
  dataKey: SecretKey,
): Checksum[] {
  if (!checksum || !checksums) return [];
  const { algorithm } = checksum;
  const { bytes } = CHECKSUMS[algorithm];
  const all = openDigest(dataKey, checksums);
  return segments.map((_, at) => ({
    algorithm,
    digest: all.subarray(at * bytes, (at + 1) * bytes),
  }));
}

const formatValue = ({ digest, parts }: Checksum): string =>
  digest.toString('base64') + (parts === undefined ? '' : `-${parts}`);

export const checksumHeaders = (checksum: Checksum | undefined): ResponseHeaders =>
  checksum
    ? {
        [checksumHeader(checksum.algorithm)]: formatValue(checksum),
        'x-amz-checksum-type': checksum.type,
      }
    : {};

export const checksumFields = (checksum: Checksum | undefined): XmlFields =>
  checksum
    ? { [`Checksum${checksum.algorithm}`]: formatValue(checksum), ChecksumType: checksum.type }
    : {};
