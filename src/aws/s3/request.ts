import type { CredentialAttributes } from '../../audit/api-call.js';
import type { Principal } from '../../auth/principal.js';
import type { RequestOrigin } from '../../auth/request-origin.js';
import type { Call } from '../../core/call.js';
import { invalidArgument } from './errors.js';

export interface S3Caller {
  readonly principal: Principal;
  /** the region of the signature; only Signature Version 4 names one */
  readonly region: string | undefined;
  /** what the signature names instead of `region`, with `--auth any` */
  readonly madeUpRegion?: string | undefined;
  readonly origin: RequestOrigin;
  readonly credentials?: CredentialAttributes | undefined;
  /** absent for an anonymous request */
  readonly signature?:
    | { readonly version: 2 | 4; readonly isPresigned: boolean; readonly ageMs: number }
    | undefined;
  /** such as `1.3`; absent without TLS */
  readonly tlsVersion?: string | undefined;
}

export interface RequestBody {
  /** without the framing of aws-chunked; undefined if the client did not state it */
  readonly length: number | undefined;
  /** can be read once, and ends without an error only if the body is complete and authentic */
  readonly chunks: AsyncIterable<Buffer>;
  /** filled when `chunks` has ended */
  readonly trailers: ReadonlyMap<string, string>;
}

/** A request whose signature has been verified. */
export interface S3Request {
  readonly id: string;
  readonly method: string;
  /** the URL without its query */
  readonly url: string;
  /** empty if the request names none */
  readonly bucket: string;
  readonly key: string;
  /** whether it is for the S3 Control API */
  readonly isControl: boolean;
  /** without the signature's parameters */
  readonly query: URLSearchParams;
  /**
   * By lower-case name, including those in the query of a presigned URL. Values have one character
   * per byte.
   */
  readonly headers: ReadonlyMap<string, string>;
  readonly body: RequestBody;
  readonly caller: S3Caller;
  readonly call: Pick<Call, 'breaches' | 'refusedBreach'>;
}

/** Decrypted data. It keeps files open until it is disposed of. */
export interface ByteStream extends AsyncIterable<Buffer>, AsyncDisposable {}

/** Undefined values are left out. */
export type ResponseHeaders = Readonly<Record<string, string | number | undefined>>;

export interface S3Response {
  /** default: 200 */
  readonly status?: number;
  readonly headers?: ResponseHeaders;
  /** a string is XML, unless the headers name another type */
  readonly body?: string | Buffer | ByteStream | undefined;
  /** for the audit record: what Keyspan has accepted but does not act on */
  readonly note?: string | undefined;
}

export const NO_CONTENT: S3Response = { status: 204 };

/** @throws InvalidArgument unless the text is absent or a number from 0 to 2^31 - 1 */
export function parseCount(name: string, text: string | null | undefined): number | undefined {
  if (text === null || text === undefined) return undefined;
  if (/^\d{1,10}$/.test(text) && Number(text) < 2 ** 31) return Number(text);
  throw invalidArgument(name, `Provided ${name} not an integer or within integer range`);
}

/** @throws InvalidArgument unless the header is absent or has one of these values */
export function readChoice<const T extends string>(
  { headers }: Pick<S3Request, 'headers'>,
  name: string,
  choices: readonly T[],
): T | undefined {
  const value = headers.get(name)?.toLowerCase();
  const choice = choices.find((one) => one.toLowerCase() === value);
  if (value === undefined || choice) return choice;
  throw invalidArgument(name, `The header ${name} must be one of: ${choices.join(', ')}.`);
}
