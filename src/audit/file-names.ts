import { asBuffer, parseBase64 } from '../core/bytes.js';
import { looksLikeFileName } from '../core/text/typed-paths.js';

/** The parameters of AWS's APIs that usually come from a file. */
const TEXTS = [
  'AssumeRolePolicyDocument',
  'Policy',
  'PolicyDocument',
  'SignedCert',
  'TrustAnchor',
  'TrustAnchorCertificate',
];
const BLOBS = [
  'AttestationDocument',
  'CiphertextBlob',
  'EncryptedKeyMaterial',
  'ImportToken',
  'Mac',
  'Message',
  'Plaintext',
  'PublicKey',
  'Signature',
];

/** The errors that the value of a parameter can cause. */
const BAD_VALUE = /Validation|Serialization|Malformed|Incorrect|Invalid(?!State|KeyUsage)/;
export const isAboutValue = (code: string): boolean => BAD_VALUE.test(code);

/**
 * Explains a failed request in which a parameter is the name of a file instead of its content. The
 * value is never quoted, because it may be a secret that only looks like a name.
 * @param params as received: an object, or the parameters of a Query request
 */
export function findFileName(params: unknown): string | undefined {
  const given = toFields(params);
  const fields = { ...toFields(given['Recipient']), ...given };
  const text = TEXTS.find((name) => isFileName(fields[name]));
  const name = text ?? BLOBS.find((one) => isFileName(decodeBlob(fields[one])));
  if (name === undefined) return undefined;
  return (
    `${name} looks like the name of a file: send its content, ` +
    `which in the AWS CLI is ${text ? 'file' : 'fileb'}://PATH`
  );
}

const toFields = (value: unknown): Readonly<Record<string, unknown>> =>
  value instanceof Map ? Object.fromEntries(value) : Object(value);

const isFileName = (value: unknown): boolean =>
  typeof value === 'string' && looksLikeFileName(value);

function decodeBlob(value: unknown): unknown {
  const bytes = typeof value === 'string' ? parseBase64(value) : value;
  return bytes instanceof Uint8Array ? asBuffer(bytes).toString('utf8') : value;
}
