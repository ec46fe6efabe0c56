import { parseBase64 } from '../../../core/bytes.js';
import { LIMITS } from '../../../core/limits.js';
import { invalidRequest, S3Error, s3Error } from '../errors.js';
import { readChoice, type S3Request } from '../request.js';
import {
  ALGORITHMS,
  checksumHeader,
  CHECKSUMS,
  startChecksums,
  type Algorithm,
  type Digests,
} from './checksums.js';
import { parseXml, type XmlElement } from './xml-reader.js';

/** The checksums that a client states for a body. */
export interface StatedChecksums {
  /** of `x-amz-checksum-*`, in a header or a trailer */
  readonly algorithm: Algorithm | undefined;
  /** what `verify` needs */
  readonly needed: readonly (Algorithm | undefined)[];
  /**
   * To be called after the whole body was read.
   * @throws BadDigest, MalformedTrailerError
   */
  verify(digests: Digests): void;
}

const SDK_ALGORITHM = 'x-amz-sdk-checksum-algorithm';
const HEADERS = ALGORITHMS.map((algorithm) => [algorithm, checksumHeader(algorithm)] as const);
export const CHECKSUM_HEADERS = HEADERS.map(([, name]) => name);
/** the headers that `readStatedChecksums` reads */
export const BODY_HEADERS = ['content-md5', 'x-amz-trailer', SDK_ALGORITHM, ...CHECKSUM_HEADERS];

/** @throws InvalidDigest, InvalidRequest */
export function readStatedChecksums(request: Pick<S3Request, 'headers' | 'body'>): StatedChecksums {
  const { headers, body } = request;
  const md5 = readContentMd5(request);
  const algorithm = findStatedAlgorithm(request);
  const name = algorithm ? checksumHeader(algorithm) : '';
  const inHeader = headers.get(name);
  if (algorithm && inHeader !== undefined) parseChecksum(algorithm, inHeader);
  const verify = (digests: Digests): void => {
    if (md5 && !digests.get('MD5')?.equals(md5)) throw s3Error('BadDigest');
    if (!algorithm) return;
    const stated = inHeader ?? body.trailers.get(name);
    if (stated === undefined) throw s3Error('MalformedTrailerError');
    requireChecksum(algorithm, stated, digests.get(algorithm));
  };
  return { algorithm, needed: [md5 && 'MD5', algorithm], verify };
}

function readContentMd5({ headers }: Pick<S3Request, 'headers'>): Uint8Array | undefined {
  const text = headers.get('content-md5');
  const md5 = text === undefined ? undefined : parseBase64(text);
  if (text === undefined || md5?.length === CHECKSUMS.MD5.bytes) return md5;
  throw s3Error('InvalidDigest');
}

/** The algorithm of the one `x-amz-checksum-*` header or trailer, if there is one. */
export function findStatedAlgorithm(request: Pick<S3Request, 'headers'>): Algorithm | undefined {
  const { headers } = request;
  const trailer = headers.get('x-amz-trailer')?.toLowerCase();
  if (trailer !== undefined && !CHECKSUM_HEADERS.includes(trailer)) {
    throw invalidRequest('The value specified in the x-amz-trailer header is not supported');
  }
  const [first, second] = HEADERS.filter(([, name]) => headers.has(name) || name === trailer);
  if (second || (trailer !== undefined && headers.has(trailer))) {
    throw invalidRequest(
      'Expecting a single x-amz-checksum- header. Multiple checksum Types are not allowed.',
    );
  }
  const announced = readChoice(request, SDK_ALGORITHM, ALGORITHMS);
  if (announced === undefined || announced === first?.[0]) return first?.[0];
  throw invalidRequest(
    first
      ? `Value for ${SDK_ALGORITHM} header is invalid.`
      : `${SDK_ALGORITHM} specified, but no corresponding x-amz-checksum-* or x-amz-trailer ` +
          'headers were found.',
  );
}

function parseChecksum(algorithm: Algorithm, text: string): Uint8Array {
  const digest = parseBase64(text);
  if (digest?.length === CHECKSUMS[algorithm].bytes) return digest;
  throw invalidRequest(`Value for ${checksumHeader(algorithm)} header is invalid.`);
}

/** @throws InvalidRequest, BadDigest */
export function requireChecksum(algorithm: Algorithm, stated: string, computed?: Buffer): void {
  if (computed?.equals(parseChecksum(algorithm, stated))) return;
  const message = `The ${algorithm} you specified did not match the calculated checksum.`;
  throw new S3Error('BadDigest', message);
}

/** Reads and verifies a body that is not object data. */
export async function readSmallBody(request: Pick<S3Request, 'headers' | 'body'>): Promise<Buffer> {
  const stated = readStatedChecksums(request);
  const MaxMessageLengthBytes = LIMITS.s3_xml_max_bytes;
  const requireSmall = (length = 0): void => {
    if (length <= MaxMessageLengthBytes) return;
    throw s3Error('MaxMessageLengthExceeded', { MaxMessageLengthBytes });
  };
  requireSmall(request.body.length);
  const chunks: Buffer[] = [];
  let length = 0;
  for await (const chunk of request.body.chunks) {
    requireSmall((length += chunk.length));
    chunks.push(chunk);
  }
  const bytes = Buffer.concat(chunks, length);
  const checksums = await startChecksums(stated.needed);
  checksums.update(bytes);
  stated.verify(checksums.finish());
  return bytes;
}

/** @throws MalformedXML unless the body is a document with one of these root elements */
export const readXmlBody = async (
  request: Pick<S3Request, 'headers' | 'body'>,
  ...roots: readonly string[]
): Promise<XmlElement> => parseXml(await readSmallBody(request), ...roots);
