import { equalConstantTime, parseHex, wipe } from '../../core/bytes.js';
import type { Call } from '../../core/call.js';
import { LIMITS } from '../../core/limits.js';
import { hasFlag, type FlagName } from '../../protocol/hsm/objects.js';
import type { XksResponses } from '../../protocol/xks/responses.js';
import { boundData, integrityValue } from '../../protocol/xks/integrity.js';
import type { XksRequests } from '../../protocol/xks/requests.js';
import type { KnownObject } from '../../cluster/objects/known-object.js';
import { getKeyReference } from './tenant-keys.js';
import { XksRefusal } from './failure.js';
import type { KeyUser } from './key-user.js';

/** Identifies the key of a request, and the crypto-user that accesses it. */
interface NamedKey {
  readonly user: KeyUser;
  readonly keyId: string;
  readonly call: Call;
}

/** A request for one external key. */
export interface KeyRequest<Operation extends keyof XksRequests> extends NamedKey {
  readonly request: XksRequests[Operation];
}

const AES_256_BYTES = 32;
const TAG_BYTES = 16;
const IV_BYTES = 12;
/** The flags that allow a key's uses, in the order that the XKS specification lists them. */
const USES: readonly FlagName[] = ['encrypt', 'decrypt', 'wrap', 'unwrap', 'sign', 'verify'];

/** Ciphertext metadata consists of a version and the reference of the key that encrypted it. */
const METADATA_VERSION = 1;
const METADATA_BYTES = 9;

const encodeMetadata = (key: KnownObject): Uint8Array =>
  Buffer.concat([Buffer.of(METADATA_VERSION), parseHex(getKeyReference(key).slice(2))]);

/**
 * @returns the keys with this id, newest first
 * @throws XksRefusal KeyNotFoundException
 */
async function findKeys({ user, keyId, call }: NamedKey): Promise<[KnownObject, ...KnownObject[]]> {
  const [newest, ...older] = await user.keysNamed(keyId, call);
  if (newest) return [newest, ...older];
  const whose = 'The crypto-user of this path has no AES key';
  const message = `${whose} with the label or reference ${keyId}.`;
  throw new XksRefusal('KeyNotFoundException', message);
}

/** The newest key with this id. */
async function newestKey(request: NamedKey): Promise<KnownObject> {
  return (await findKeys(request))[0];
}

/** @throws XksRefusal InvalidKeyUsageException */
function requireUsable({ info: { object } }: KnownObject, use: 'encrypt' | 'decrypt'): void {
  if (object.length !== AES_256_BYTES)
    throw new XksRefusal('InvalidKeyUsageException', 'The key is not an AES-256 key.');
  if (!hasFlag(object.flags, use))
    throw new XksRefusal('InvalidKeyUsageException', `The key's attribute ${use} is false.`);
}

/** @throws XksRefusal UnsupportedOperationException */
function requireSize(what: string, data: Uint8Array | undefined): void {
  // leave space for the metadata, which is also part of the additional data sent to the HSM
  const max = LIMITS.hsm_data_max_bytes - 64;
  if ((data?.length ?? 0) <= max) return;
  const message = `${what} is longer than ${max} bytes.`;
  throw new XksRefusal('UnsupportedOperationException', message);
}

export async function getKeyMetadata(
  request: KeyRequest<'GetKeyMetadata'>,
): Promise<XksResponses['GetKeyMetadata']> {
  const { object } = (await newestKey(request)).info;
  return {
    keySpec: `AES_${object.length * 8}`,
    keyUsage: USES.filter((use) => hasFlag(object.flags, use)).map((use) => use.toUpperCase()),
    keyStatus: 'ENABLED',
  };
}

export async function encrypt(keyRequest: KeyRequest<'Encrypt'>): Promise<XksResponses['Encrypt']> {
  const { user, request, call } = keyRequest;
  const { plaintext, additionalAuthenticatedData } = request;
  try {
    requireSize('The plaintext', plaintext);
    requireSize('The additional data', additionalAuthenticatedData);
    const key = await newestKey(keyRequest);
    requireUsable(key, 'encrypt');
    const ciphertextMetadata = encodeMetadata(key);
    const aad = boundData({ additionalAuthenticatedData, ciphertextMetadata });
    const fields = { keyId: key.id, aad, data: plaintext };
    const { iv, data } = await user.run('encrypt', fields, call, key.id);
    const encrypted = {
      ciphertext: data.subarray(0, -TAG_BYTES),
      initializationVector: iv,
      authenticationTag: data.subarray(-TAG_BYTES),
      ciphertextMetadata,
    };
    if (request.ciphertextDataIntegrityValueAlgorithm === undefined) return encrypted;
    // computed before the test decryption, so that the test covers exactly what is returned
    const value = integrityValue({ additionalAuthenticatedData, ...encrypted });
    const opened = await user.run('decrypt', { keyId: key.id, iv, aad, data }, call, key.id);
    const isSame = equalConstantTime(opened.data, plaintext);
    wipe(opened.data);
    if (!isSame) throw new Error('a new ciphertext did not decrypt to its plaintext');
    return { ...encrypted, ciphertextDataIntegrityValue: value };
  } finally {
    wipe(plaintext);
  }
}

/** The plaintext belongs to the caller, who wipes it. */
export async function decrypt(keyRequest: KeyRequest<'Decrypt'>): Promise<XksResponses['Decrypt']> {
  const { user, request, call } = keyRequest;
  const { initializationVector: iv, ciphertextMetadata, additionalAuthenticatedData } = request;
  requireSize('The ciphertext', request.ciphertext);
  requireSize('The additional data', additionalAuthenticatedData);
  const keys = await findKeys(keyRequest);
  const key = findKeyByMetadata(keys, ciphertextMetadata);
  // a foreign ciphertext is judged by the key that GetKeyMetadata describes
  requireUsable(key ?? keys[0], 'decrypt');
  if (!key || iv.length !== IV_BYTES) {
    const message = 'This proxy did not create the ciphertext with a key of this id.';
    throw new XksRefusal('InvalidCiphertextException', message);
  }
  const data = Buffer.concat([request.ciphertext, request.authenticationTag]);
  const aad = boundData({ additionalAuthenticatedData, ciphertextMetadata });
  const opened = await user.run('decrypt', { keyId: key.id, iv, aad, data }, call, key.id);
  return { plaintext: opened.data };
}

/** Finds the key that the ciphertext metadata refers to. */
function findKeyByMetadata(
  keys: readonly KnownObject[],
  metadata: Uint8Array | undefined,
): KnownObject | undefined {
  if (metadata?.length !== METADATA_BYTES) return undefined;
  return keys.find((key) => equalConstantTime(encodeMetadata(key), metadata));
}
