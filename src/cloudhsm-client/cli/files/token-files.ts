import { createHash } from 'node:crypto';
import { parseBase64 } from '../../../core/bytes.js';
import type { KeyspanError } from '../../../core/errors.js';
import { LIMITS } from '../../../core/limits.js';
import { readInputFile } from '../../../core/text/input-file.js';
import { decodeJson } from '../../../core/text/input-json.js';
import { printable } from '../../../core/text/printable-text.js';
import { CLI_ROLES, type Approval } from '../../../protocol/hsm/user-schemas.js';
import type { Json } from '../../../protocol/schema.js';
import { usageError } from '../context.js';
import { writePrivateFile } from './user-files.js';

/**
 * Token files carry tokens between the HSMs and the people who sign them (CloudHSM CLI, "quorum
 * token-sign" and "change-mfa"). They are JSON with base64 values.
 */
const VERSION = '2.0';

/** A token of one HSM in base64. */
interface HsmToken {
  readonly token: string;
}

const base64 = (bytes: Uint8Array): string => Buffer.from(bytes).toString('base64');
const decodeBase64 = (text: string): Buffer => Buffer.from(text, 'base64');
const sha256 = (bytes: Uint8Array): Buffer => createHash('sha256').update(bytes).digest();

/** Writes the unsigned tokens of all HSMs, for MFA or for registering a key. */
export function writeUnsigned(path: string, tokens: readonly HsmToken[]): void {
  const all = tokens.map(({ token }) => {
    const data = decodeBase64(token);
    return { approval_data: base64(data), unsigned: base64(sha256(data)), signed: '' };
  });
  writeDocument(path, { version: VERSION, tokens: all });
}

/**
 * Reads the signed tokens.
 * @param given the original tokens, if known, because MFA files may contain only their digests
 * @throws KeyspanError KeyspanUsage, FileError, InputError
 */
export function readSigned(
  path: string,
  given: readonly HsmToken[] = [],
): { token: string; signature: string }[] {
  const { tokens } = readDocument(path);
  if (!Array.isArray(tokens) || tokens.length === 0)
    throw invalidTokenFile(path, 'it holds no tokens');
  const known = new Map(given.map(({ token }) => [base64(sha256(decodeBase64(token))), token]));
  return tokens.map((one: unknown) => {
    const { approval_data: data, unsigned, signed } = (one ?? {}) as Record<string, unknown>;
    const token = readBase64(data) ?? known.get(readBase64(unsigned) ?? '');
    if (token === undefined) throw invalidTokenFile(path, 'a token has no approval_data');
    const signature = readBase64(signed);
    if (signature === undefined) throw invalidTokenFile(path, 'a token is not signed');
    return { token, signature };
  });
}

/** Writes the combined token of all HSMs, for others to approve. */
export function writeApproval(
  path: string,
  of: { readonly service: string; readonly key?: string | undefined },
  tokens: readonly HsmToken[],
): void {
  const data = Buffer.concat(tokens.map(({ token }) => decodeBase64(token)));
  const key = of.key === undefined ? {} : { service: of.service, key_reference: of.key };
  writeDocument(path, {
    version: VERSION,
    ...key,
    approval_data: base64(data),
    token: base64(sha256(data)),
    signatures: [],
  });
}

/** @throws KeyspanError KeyspanUsage, FileError, InputError */
export function readApproval(path: string): Json<Approval> {
  const { approval_data, signatures } = readDocument(path);
  const data = readBase64(approval_data);
  if (data === undefined) throw invalidTokenFile(path, 'it has no approval_data');
  if (!Array.isArray(signatures)) throw invalidTokenFile(path, 'it has no list of signatures');
  const read = signatures.map((one: unknown) => {
    const { username, role, signature: signed } = (one ?? {}) as Record<string, unknown>;
    if (typeof username !== 'string') throw invalidTokenFile(path, 'a signature has no username');
    const signature = readBase64(signed);
    if (signature === undefined)
      throw invalidTokenFile(path, `the signature of ${username} is not base64`);
    if (typeof role !== 'string' || role === '') return { username, signature };
    const known = CLI_ROLES.find((name) => name === role);
    if (known) return { username, signature, role: known };
    throw invalidTokenFile(path, `a signature's role must be one of ${CLI_ROLES.join(', ')}`);
  });
  return { data, signatures: read };
}

/** Accepts base64 with whitespace, because the `base64` command wraps lines unless given `-w0`. */
export function readBase64(value: unknown): string | undefined {
  if (typeof value !== 'string') return undefined;
  const text = value.replaceAll(/\s/g, '');
  return text !== '' && parseBase64(text) ? text : undefined;
}

export const invalidTokenFile = (path: string, what: string): KeyspanError =>
  usageError(`The file ${printable(path)} is not a token file: ${what}`);

export function readDocument(path: string): Record<string, unknown> {
  const value = readInputFile(path, LIMITS.token_file_max_bytes, decodeJson);
  if (typeof value === 'object' && value !== null) return value as Record<string, unknown>;
  throw invalidTokenFile(path, 'it is not a JSON object');
}

export function writeDocument(path: string, document: object): void {
  writePrivateFile(path, `${JSON.stringify(document, null, 2)}\n`);
}
