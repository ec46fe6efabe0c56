// Signs a token file as its approver would: with RSASSA-PKCS1-v1_5 over the token's SHA-256 hash.
import { createHash, privateEncrypt, type KeyObject } from 'node:crypto';
import { describeKey } from '../../../core/text/input-keys.js';
import { usageError } from '../context.js';
import { invalidTokenFile, readBase64, readDocument, writeDocument } from './token-files.js';

type Fields = Record<string, unknown>;

/** The start of a DigestInfo for SHA-256 (RFC 8017 §9.2). */
const DIGEST_INFO = Buffer.from('3031300d060960864801650304020105000420', 'hex');

interface Approver {
  readonly username: string | undefined;
  readonly role: string | undefined;
}

/**
 * Signs the tokens that register a key or log in with it, or adds an approval.
 * @returns for an approval, everyone who has signed so far
 * @throws KeyspanError KeyspanUsage, FileError, InputError
 */
export function signTokenFile(
  path: string,
  key: KeyObject,
  { username, role }: Approver,
): { approvers?: string[] } {
  if (key.asymmetricKeyType !== 'rsa' || key.asymmetricKeyDetails?.modulusLength !== 2_048)
    throw usageError(`Tokens need an RSA key of 2048 bits, and this is ${describeKey(key)}.`);
  const sign = (given: unknown, data: unknown): string => {
    const [digest, hashed] = [Buffer.from(readBase64(given) ?? '', 'base64'), readBase64(data)];
    const expected = hashed && createHash('sha256').update(hashed, 'base64').digest();
    if (digest.length !== 32 || (expected && !expected.equals(digest)))
      throw invalidTokenFile(path, 'a token is not the SHA-256 hash of its approval_data');
    return privateEncrypt(key, Buffer.concat([DIGEST_INFO, digest])).toString('base64');
  };
  const document = readDocument(path);
  const { tokens, signatures, key_reference: reference } = document;
  if (Array.isArray(tokens) && tokens.length > 0) {
    if ((username ?? role) !== undefined)
      throw usageError('This token registers a key or logs in, so omit --username and --role.');
    const signed = tokens.map((one: Fields | null) => ({
      ...one,
      signed: sign(one?.['unsigned'], one?.['approval_data']),
    }));
    writeDocument(path, { ...document, tokens: signed });
    return {};
  }
  if (!Array.isArray(signatures)) throw invalidTokenFile(path, 'it has no list of signatures');
  if (username === undefined) throw usageError('An approval needs --username.');
  const signature = sign(document['token'], document['approval_data']);
  const own = { username, role: role ?? (reference ? 'crypto-user' : 'admin'), signature };
  const others = (signatures as (Fields | null)[]).filter((one) => one?.['username'] !== username);
  const twin = others.find((one) => one?.['signature'] === signature);
  if (twin) throw usageError(`This key has already signed as ${String(twin['username'])}.`);
  const all = [...others, own];
  writeDocument(path, { ...document, signatures: all });
  return { approvers: all.map((one) => String(one?.['username'])) };
}
