import { createHash } from 'node:crypto';
import { equalConstantTime } from '../../core/bytes.js';
import { KeyspanError } from '../../core/errors.js';
import { withKind, type SignatureFault } from '../../core/errors/detail.js';
import { LIMITS } from '../../core/limits.js';
import { Memo } from '../../core/memo.js';
import {
  SIGNED_HEADERS,
  canonicalRequest,
  extractQuery,
  type HeaderValues,
  type WireRequest,
} from '../../protocol/aws/canonical-request.js';
import {
  ALGORITHM,
  basicDate,
  SCOPE_TERMINATOR,
  stringToSign,
  type Scope,
} from '../../protocol/aws/signing.js';
import { incomplete, readPresigned, unsignedPayload } from './presigned.js';
import {
  INVALID_TOKEN,
  resolveRegion,
  signerFor,
  type AccessKey,
  type AccessKeys,
  type Signer,
  type SigningKey,
} from './credentials.js';

export interface Verification<Key extends SigningKey = AccessKey> {
  readonly keys: AccessKeys<Key>;
  /** the service name in credential scopes; undefined accepts the one that the client names */
  readonly service: string | undefined;
  /** real time in milliseconds since 1970 */
  readonly nowMs: number;
  /**
   * As AWS's services other than S3 do, accepts `x-amz-` headers that the signature leaves out. A
   * presigned URL must still cover them, or whoever holds it could choose another action.
   */
  readonly acceptsUnsignedHeaders?: true;
}

const MISMATCH =
  'The request signature we calculated does not match the signature you provided. ' +
  'Check your AWS Secret Access Key and signing method. ' +
  'Consult the service documentation for details.';

/** @param fault given if the access key and its secret are not to blame */
const invalid = (message: string, fault?: SignatureFault): KeyspanError =>
  new KeyspanError('InvalidSignatureException', message, fault && withKind(fault));

/** The parameters of a signature, not yet verified. */
export interface Claim {
  readonly accessKeyId: string;
  readonly scope: Scope;
  readonly terminator: string;
  /** as received */
  readonly signedHeaders: string;
  readonly signature: string;
  /** YYYYMMDD'T'HHMMSS'Z' */
  readonly date: string;
  /** `date` in milliseconds since 1970 */
  readonly dateMs: number;
  /** for temporary credentials */
  readonly token: string | undefined;
  /** for a signature in the query */
  readonly presigned?: {
    /** how long the signature is valid, if the client limits it */
    readonly expiresSeconds: number | undefined;
    /** the query without the signature */
    readonly query: string;
    readonly payload: string | undefined;
  };
}

/**
 * Verifies AWS Signature Version 4 on the original request. The signature is taken from the
 * Authorization header, or else from the query, together with the session token of temporary
 * credentials. With `AccessKeys.unknownKey`, signatures of unknown keys are not verified. With
 * `AccessKeys.unsigned`, no signature is required.
 * @throws MissingAuthenticationTokenException, IncompleteSignatureException,
 * InvalidSignatureException, UnrecognizedClientException, ExpiredTokenException, with AWS's
 * messages
 */
export function verifySignature<Key extends SigningKey = AccessKey>(
  request: WireRequest,
  verification: Verification<Key>,
): Signer<Key> {
  const { headers } = request;
  const { keys, service, nowMs } = verification;
  const handwritten = keys.unknownKey && acceptIncomplete(headers, verification);
  if (handwritten) return handwritten;
  const claim = readClaim(request);
  if (!claim) {
    if (keys.unsigned) return keys.unsigned;
    throw new KeyspanError('MissingAuthenticationTokenException', 'Missing Authentication Token');
  }
  const region = checkScope(claim, service ?? claim.scope.service, keys);
  const unverified = unverifiedKey(claim, keys);
  if (unverified) return { key: unverified, region, token: claim.token };
  const isLenient = verification.acceptsUnsignedHeaders === true && !isOfPresignedUrl(request);
  checkSignedHeaders(claim, headers, { isLenient });
  checkTime(claim, nowMs);
  const key = keys.find(claim.accessKeyId, claim.token);
  if (!key) throw new KeyspanError('UnrecognizedClientException', INVALID_TOKEN);
  const canonical = canonicalRequest(request, claim.signedHeaders, claim.presigned);
  const { text: scope, sign } = signerFor(key, claim.scope);
  const signature = sign(stringToSign(canonical, claim.date, scope));
  const expected = Buffer.from(signature, 'latin1');
  if (!equalConstantTime(expected, Buffer.from(claim.signature, 'latin1'))) throw invalid(MISMATCH);
  return { key, region, token: claim.token };
}

function isComplete(authorization: string, headers: HeaderValues): boolean {
  if (!headers.has('x-amz-date') && !headers.has('date')) return false;
  return /SignedHeaders=[^ ,]/.test(authorization) && /Signature=[^ ,]/.test(authorization);
}

/**
 * Start scripts write an Authorization header by hand, without a date or a signature. Its
 * credential is enough for an access key that is not verified.
 */
export function acceptIncomplete<Key extends SigningKey>(
  headers: HeaderValues,
  { keys, service }: Verification<Key>,
): Signer<Key> | undefined {
  const authorization = headers.get('authorization')?.[0] ?? '';
  if (isComplete(authorization, headers)) return undefined;
  const [, credential] = /Credential=([^ ,]+)/.exec(authorization) ?? [];
  if (credential === undefined) return undefined;
  const claim = { ...CREDENTIALS.get(credential), token: headers.get('x-amz-security-token')?.[0] };
  const key = unverifiedKey(claim, keys);
  const { scope, token } = claim;
  const dated = { ...claim, date: scope.date };
  return key && { key, token, region: checkScope(dated, service ?? scope.service, keys) };
}

/** Returns the substitute for an unknown access key, if unknown keys are accepted. */
function unverifiedKey<Key extends SigningKey>(
  { accessKeyId, token }: Pick<Claim, 'accessKeyId' | 'token'>,
  keys: AccessKeys<Key>,
): Key | undefined {
  if (!keys.unknownKey || keys.find(accessKeyId, token)) return undefined;
  return keys.unknownKey(accessKeyId);
}

/** @returns undefined for a request without a signature */
export function readClaim({ target, headers, body }: WireRequest): Claim | undefined {
  const authorizations = headers.get('authorization');
  if (!authorizations) {
    const presigned = readPresigned(extractQuery(target));
    if (!presigned) return undefined;
    const { credential, date, ...claim } = presigned;
    const payload = unsignedPayload(presigned.parameters, headers, body);
    const { expiresSeconds, query } = presigned;
    return {
      ...claim,
      ...CREDENTIALS.get(credential),
      ...DATES.get(date),
      presigned: { expiresSeconds, query, payload },
    };
  }
  const usual = authorizations.length === 1 ? USUAL.exec(authorizations[0] ?? '') : null;
  const [date] = headers.get('x-amz-date') ?? [];
  if (usual && date !== undefined && headers.get('x-amz-date')?.length === 1) {
    const [, credential = '', signedHeaders = '', signature = ''] = usual;
    return buildClaim({ credential, signedHeaders, signature }, date, headers);
  }
  return buildClaim(...readUnusual(authorizations.join(', '), headers), headers);
}

/** The usual header format. A header that matches it needs no further syntax checks. */
const USUAL =
  /^AWS4-HMAC-SHA256 Credential=([^ ,=]+), ?SignedHeaders=([^ ,=]+), ?Signature=([^ ,=]+)$/;

interface Parameters {
  readonly credential: string;
  readonly signedHeaders: string;
  readonly signature: string;
}

const buildClaim = (
  { credential, signedHeaders, signature }: Parameters,
  date: string,
  headers: HeaderValues,
): Claim => {
  const { accessKeyId, scope, terminator } = CREDENTIALS.get(credential);
  const { date: basic, dateMs } = DATES.get(date);
  const token = headers.get('x-amz-security-token')?.join(',');
  return { accessKeyId, scope, terminator, signedHeaders, signature, date: basic, dateMs, token };
};

/** @throws IncompleteSignatureException that lists everything missing */
function readUnusual(authorization: string, headers: HeaderValues): [Parameters, string] {
  const parameters = readAuthorization(authorization);
  const dates = headers.get('x-amz-date') ?? headers.get('date') ?? [];
  const missing = NEEDED.filter((name) => !parameters.get(name)).map(
    (name) => `Authorization header requires '${name}' parameter.`,
  );
  if (dates.length === 0) {
    missing.push(
      "Authorization header requires existence of either a 'X-Amz-Date' or a 'Date' header.",
    );
  }
  if (missing.length > 0) throw incomplete(`${missing.join(' ')} ${hashed(authorization)}`);
  const [credential = '', signature = '', signedHeaders = ''] = NEEDED.map((name) =>
    parameters.get(name),
  );
  return [{ credential, signature, signedHeaders }, dates.join(',')];
}

const NEEDED = ['Credential', 'Signature', 'SignedHeaders'] as const;

/** Hashes the header in the error message, as AWS does, because it may contain secrets. */
const hashed = (authorization: string): string =>
  '(Hashed with SHA-256 and encoded with Base64) Authorization=' +
  createHash('sha256').update(authorization, 'latin1').digest('base64');

/** `AWS4-HMAC-SHA256 Credential=…, SignedHeaders=…, Signature=…` */
function readAuthorization(authorization: string): Map<string, string> {
  const [algorithm = '', ...pieces] = authorization.split(/[ ,]+/).filter((piece) => piece !== '');
  if (algorithm !== ALGORITHM) {
    throw incomplete(`Unsupported AWS 'algorithm': '${algorithm}' (only ${ALGORITHM} for now). `);
  }
  const parameters = new Map<string, string>();
  for (const piece of pieces) {
    const at = piece.indexOf('=');
    if (at < 0 || parameters.has(piece.slice(0, at))) {
      const what = `'${piece}' not a valid key=value pair (missing equal-sign)`;
      throw incomplete(`${what} in Authorization header: '${authorization}'.`);
    }
    parameters.set(piece.slice(0, at), piece.slice(at + 1));
  }
  return parameters;
}

function readCredential(credential: string): Pick<Claim, 'accessKeyId' | 'scope' | 'terminator'> {
  const parts = credential.split('/');
  const [accessKeyId = '', date = '', region = '', service = '', terminator = ''] = parts;
  if (parts.length !== 5) {
    throw incomplete(
      'Credential must have exactly 5 slash-delimited elements, ' +
        `e.g. keyid/date/region/service/term, got '${credential}'`,
    );
  }
  return { accessKeyId, scope: { date, region, service }, terminator };
}

const BASIC = /^(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)Z$/;
/** RFC 9110, section 5.6.7: the format of a `Date` header */
const HTTP_DATE = /^[A-Z][a-z]{2}, \d\d [A-Z][a-z]{2} \d{4} \d\d:\d\d:\d\d GMT$/;

/** Parses a date in ISO 8601's basic format, or in the format of a `Date` header. */
function readDate(text: string): { readonly date: string; readonly dateMs: number } {
  const isHttp = HTTP_DATE.test(text) && !Number.isNaN(Date.parse(text));
  const basic = isHttp ? basicDate(Date.parse(text)) : text;
  const dateMs = parseBasic(basic);
  if (!Number.isNaN(dateMs)) return { date: basic, dateMs };
  throw incomplete(
    `Date must be in ISO-8601 'basic format'. Got '${text}'. ` +
      'See http://en.wikipedia.org/wiki/ISO_8601',
  );
}

/** Milliseconds since 1970, or NaN for an invalid date such as June 31. */
function parseBasic(text: string): number {
  const ms = Date.parse(text.replace(BASIC, '$1-$2-$3T$4:$5:$6Z'));
  return BASIC.test(text) && basicDate(ms) === text ? ms : Number.NaN;
}

/** Cached, because a client uses one credential all day, and often signs several times a second. */
const CREDENTIALS = new Memo(readCredential, LIMITS.signing_cache_max);
const DATES = new Memo(readDate, LIMITS.signing_cache_max);

/**
 * Like AWS, reports all problems of a scope at once, each message followed by a space.
 * @returns the region
 */
function checkScope(
  { scope, terminator, date }: Pick<Claim, 'scope' | 'terminator' | 'date'>,
  service: string,
  keys: AccessKeys<SigningKey>,
): string {
  const region = resolveRegion(keys, scope.region);
  const day = date.slice(0, 8);
  const isValid =
    scope.service === service && terminator === SCOPE_TERMINATOR && scope.date === day;
  if (isValid && region !== undefined) return region;
  const wrong: string[] = [];
  if (region === undefined) {
    wrong.push(`Credential should be scoped to a valid region, not '${scope.region}'. `);
  }
  if (scope.service !== service) {
    wrong.push(`Credential should be scoped to correct service: '${service}'. `);
  }
  if (terminator !== SCOPE_TERMINATOR) {
    const valid = `Credential should be scoped with a valid terminator: '${SCOPE_TERMINATOR}'`;
    wrong.push(`${valid}, not '${terminator}'. `);
  }
  if (scope.date !== day) {
    wrong.push(
      'Date in Credential scope does not match YYYYMMDD from ISO-8601 version of date from HTTP: ' +
        `'${scope.date}' != '${day}', from '${date}'. `,
    );
  }
  throw invalid(wrong.join(''), region === undefined ? 'signature-region' : 'signature-form');
}

/** The signature of a presigned URL is just as valid if it is moved into a header. */
function isOfPresignedUrl({ target }: WireRequest): boolean {
  const query = extractQuery(target);
  return (
    query !== '' && [...new URLSearchParams(query).keys()].some((name) => /^x-amz-/i.test(name))
  );
}

/**
 * The signature must cover the host and usually all `x-amz-` headers, and all signed headers must
 * be present: a removed one would be indistinguishable from an empty one.
 * The session token is exempt, because clients such as Jsign add it after signing. It is still
 * checked against the access key.
 */
function checkSignedHeaders(
  { signedHeaders }: Claim,
  headers: HeaderValues,
  { isLenient }: { readonly isLenient: boolean },
): void {
  const { set: signed } = SIGNED_HEADERS.get(signedHeaders);
  const unsigned = (what: string): KeyspanError =>
    invalid(`${what} must be a 'SignedHeader' in the AWS Authorization.`, 'signature-form');
  if (!signed.has('host')) throw unsigned("'Host' or ':authority'");
  const mustBeSigned = isLenient ? [] : headers.keys();
  for (const name of mustBeSigned) {
    if (name === 'x-amz-security-token') continue;
    if (name.startsWith('x-amz-') && !signed.has(name)) throw unsigned(`'${name}'`);
  }
  for (const name of signed) if (!headers.has(name)) throw invalid(MISMATCH, 'signature-form');
}

function checkTime({ date, dateMs: signedMs, presigned }: Claim, nowMs: number): void {
  const skew = LIMITS.signature_skew_max_ms;
  const seconds = presigned?.expiresSeconds;
  const validMs = seconds === undefined ? skew : seconds * 1_000;
  if (signedMs >= nowMs - validMs && signedMs <= nowMs + skew) return;
  const minutes = skew / 60_000;
  const now = basicDate(nowMs);
  if (signedMs < nowMs - validMs) {
    const validity = seconds === undefined ? `${minutes} min.` : `${seconds} sec.`;
    const bound = `${basicDate(nowMs - validMs)} (${now} - ${validity})`;
    throw invalid(`Signature expired: ${date} is now earlier than ${bound}`, 'signature-date');
  }
  const bound = `${basicDate(nowMs + skew)} (${now} + ${minutes} min.)`;
  throw invalid(
    `Signature not yet current: ${date} is still later than ${bound}`,
    'signature-date',
  );
}
