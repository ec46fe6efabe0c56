import { ByteReader } from '../../core/streams/byte-reader.js';
import { asBuffer, equalConstantTime, wipe } from '../../core/bytes.js';
import {
  CHUNK_BYTES,
  openChunk,
  SEALED_CHUNK_BYTES,
  sealChunk,
} from '../../core/streams/chunked-gcm.js';
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { unlessAborted } from '../../core/tasks/abortable.js';
import { readContext, requireKnownOptions, usageError } from '../calls/arguments.js';
import { joinBytes } from '../calls/own-memory.js';
import {
  COMMITMENT_BYTES,
  damagedHeader,
  DATA_KEY_BYTES,
  deriveKeys,
  ENVELOPE_MAGIC,
  ENVELOPE_VERSION,
  formatHeader,
  parseContext,
  type EnvelopeHeader,
} from './envelope-header.js';
import { convertStream } from './envelope-output.js';
import type { ByteSource } from './envelope-source.js';
import type { EncryptionContext, KmsActions } from '../kms-actions.js';
import { ServiceError } from '../service-error.js';

export type { ByteSource };

/** The key and the encryption context of a new file. */
export interface EncryptOptions {
  readonly keyId: string;
  /** is stored unencrypted in the file */
  readonly context?: EncryptionContext | ReadonlyMap<string, string> | undefined;
  /** aborting it destroys the source, and fails the call with its reason */
  readonly signal?: AbortSignal | undefined;
}

/** What you require of a file. */
export interface DecryptOptions {
  /** the file must be encrypted under this key */
  readonly keyId?: string | undefined;
  /** the file's encryption context must include each of these pairs */
  readonly context?: EncryptionContext | ReadonlyMap<string, string> | undefined;
  /** aborting it destroys the source, and fails the call with its reason */
  readonly signal?: AbortSignal | undefined;
}

interface Settings {
  readonly keyId: string | undefined;
  readonly context: EncryptionContext;
  readonly signal: AbortSignal | undefined;
}

/**
 * Encrypts a stream of any length under a new data key. It holds only a few chunks in memory. As
 * with `pipeline`, the call owns `source`: it begins to read at once, and destroys the source if it
 * fails or you stop reading the output. To try again, open the data again.
 * @throws KeyspanError (KeyspanUsage) if `source` was used before, has another reader or yields
 * text. Also throws any error from the source or from GenerateDataKey, and the reason of an aborted
 * `signal`
 */
export function encryptStream(
  kms: Pick<KmsActions, 'generateDataKey'>,
  source: ByteSource,
  options: EncryptOptions,
): AsyncGenerator<Uint8Array<ArrayBuffer>> {
  return convertStream(source, () => {
    const { keyId, context, signal } = readSettings('encryption', options);
    requireKms(kms.generateDataKey);
    if (keyId === undefined) throw usageError('Encryption needs the option keyId.');
    const request = { keyId, context };
    return {
      signal,
      run: (plaintext, ended) => encryptUnderNewKey(kms, plaintext, request, ended),
    };
  });
}

async function* encryptUnderNewKey(
  kms: Pick<KmsActions, 'generateDataKey'>,
  source: AsyncIterable<Uint8Array>,
  { keyId, context }: { readonly keyId: string; readonly context: EncryptionContext },
  signal: AbortSignal,
): AsyncGenerator<Uint8Array<ArrayBuffer>> {
  const request = { KeyId: keyId, KeySpec: 'AES_256', ...contextField(context) } as const;
  const answer = await waitForKey(kms.generateDataKey(request, { signal }), signal);
  try {
    const header = { encryptedDataKey: answer.CiphertextBlob, context };
    yield* sealEnvelope(source, header, answer.Plaintext);
  } finally {
    wipe(answer.Plaintext);
  }
}

/**
 * Decrypts the output of `encryptStream`, and owns `source` in the same way. Do not use the
 * plaintext until the stream has ended without an error, because truncation is detected only at the
 * end.
 * @throws KeyspanError (KeyspanFileFormat) if the file has the wrong format or was modified. Also
 * throws any error from the source or from Decrypt, and the reason of an aborted `signal`
 */
export function decryptStream(
  kms: Pick<KmsActions, 'decrypt'>,
  source: ByteSource,
  options: DecryptOptions = {},
): AsyncGenerator<Uint8Array<ArrayBuffer>> {
  return convertStream(source, () => {
    const settings = readSettings('decryption', options);
    requireKms(kms.decrypt);
    return {
      signal: settings.signal,
      run: (file, ended) =>
        openEnvelope(file, (header) => decryptDataKey(kms, header, settings, ended)),
    };
  });
}

const NO_CONTEXT =
  'The file has no encryption context, but one is required. If you trust the file, decrypt it ' +
  'without a context, and encrypt it again with one.';

async function decryptDataKey(
  kms: Pick<KmsActions, 'decrypt'>,
  header: EnvelopeHeader,
  { keyId, context }: Settings,
  signal: AbortSignal,
): Promise<Uint8Array> {
  const request = {
    CiphertextBlob: header.encryptedDataKey,
    ...contextField({ ...header.context, ...context }),
    ...(keyId === undefined ? {} : { KeyId: keyId }),
  };
  try {
    const answer = await waitForKey(kms.decrypt(request, { signal }), signal);
    return answer.Plaintext;
  } catch (error) {
    const isInvalid = error instanceof ServiceError && error.code === 'InvalidCiphertextException';
    const differing = Object.keys(context).find((name) => header.context[name] !== context[name]);
    if (!isInvalid || differing === undefined) throw error;
    const other = `The file's encryption context does not have the required value of ${differing}.`;
    const message = isEmpty(header.context) ? NO_CONTEXT : other;
    throw new ServiceError(error.code, message, error.requestId);
  }
}

/** A wrapper around `client.kms` may drop the signal, so a key can still arrive after an abort. */
async function waitForKey<Answer extends { readonly Plaintext: Uint8Array }>(
  call: Promise<Answer>,
  signal: AbortSignal,
): Promise<Answer> {
  const answer = Promise.resolve(call);
  try {
    return await unlessAborted(answer, signal);
  } catch (error) {
    answer.then(({ Plaintext }) => wipe(Plaintext)).catch(() => undefined);
    throw error;
  }
}

function requireKms(method: unknown): void {
  if (typeof method !== 'function') throw usageError('The first argument must be client.kms.');
}

/** Copies the options, because a stream uses them later. */
function readSettings(where: string, options: DecryptOptions): Settings {
  const known = ['keyId', 'context', 'signal'];
  const { keyId, context = {}, signal } = requireKnownOptions(where, options, known);
  if (signal !== undefined && typeof signal?.throwIfAborted !== 'function')
    throw usageError('signal must be an AbortSignal, such as controller.signal.');
  return { keyId, context: readContext('context', context), signal };
}

const isEmpty = (context: EncryptionContext): boolean => Object.keys(context).length === 0;

const contextField = (context: EncryptionContext): { EncryptionContext?: EncryptionContext } =>
  isEmpty(context) ? {} : { EncryptionContext: context };

/**
 * Encodes one file: header, commitment, chunks. `dataKey` has 32 bytes and is used only for this
 * file, so nonces can start at zero.
 */
export async function* sealEnvelope(
  source: AsyncIterable<Uint8Array>,
  header: EnvelopeHeader,
  dataKey: Uint8Array,
): AsyncGenerator<Uint8Array<ArrayBuffer>> {
  const head = formatHeader(header);
  const { chunkKey, commitment } = deriveDataKey(dataKey, head);
  const reader = new ByteReader(source);
  try {
    yield joinBytes([head, commitment]);
    let index = 0;
    for await (const { bytes, last } of reader.blocks(CHUNK_BYTES)) {
      yield joinBytes(sealChunk(chunkKey, { index, last }, bytes));
      index += 1;
    }
  } finally {
    wipe(chunkKey);
    await reader.close();
  }
}

/**
 * Decodes one file. `unseal` returns the data key for the file's header; this function wipes the
 * key afterwards.
 * @throws KeyspanError (KeyspanFileFormat), or any error from `unseal`
 */
export async function* openEnvelope(
  source: AsyncIterable<Uint8Array>,
  unseal: (header: EnvelopeHeader) => Promise<Uint8Array>,
): AsyncGenerator<Uint8Array<ArrayBuffer>> {
  const reader = new ByteReader(source);
  let dataKey: Uint8Array | undefined;
  let chunkKey: Uint8Array | undefined;
  try {
    const { header, head } = await readHeader(reader);
    const stated = await readExactly(reader, COMMITMENT_BYTES);
    dataKey = await unseal(header);
    const keys = deriveDataKey(dataKey, head);
    chunkKey = keys.chunkKey;
    if (!equalConstantTime(keys.commitment, stated)) throw damagedHeader();
    let index = 0;
    for await (const { bytes, last } of reader.blocks(SEALED_CHUNK_BYTES)) {
      const plaintext = openChunk(chunkKey, { index, last }, bytes);
      if (plaintext.length > 0) yield plaintext;
      index += 1;
    }
  } finally {
    wipe(dataKey, chunkKey);
    await reader.close();
  }
}

function deriveDataKey(dataKey: Uint8Array, head: Uint8Array): ReturnType<typeof deriveKeys> {
  if (dataKey.length !== DATA_KEY_BYTES) {
    throw new KeyspanError('KeyspanFileFormat', 'the data key is not 256 bits long');
  }
  return deriveKeys(dataKey, head);
}

/** Reads the header. `head` is its raw bytes, which key derivation needs. */
async function readHeader(reader: ByteReader): Promise<{ header: EnvelopeHeader; head: Buffer }> {
  const start = await readExactly(reader, ENVELOPE_MAGIC.length + 1);
  if (!start.subarray(0, -1).equals(ENVELOPE_MAGIC)) {
    throw new KeyspanError('KeyspanFileFormat', 'the file was not written by keyspan encrypt');
  }
  if (start.at(-1) !== ENVELOPE_VERSION) {
    throw new KeyspanError('KeyspanFileFormat', 'the file has an unknown format version');
  }
  const context = await readSized(reader);
  const blob = await readSized(reader);
  const size = blob.bytes.length;
  if (size < 1 || size > LIMITS.kms_ciphertext_max_bytes) throw damagedHeader();
  const header = { encryptedDataKey: blob.bytes, context: parseContext(context.bytes) };
  const parts = [start, context.length, context.bytes, blob.length, blob.bytes];
  return { header, head: Buffer.concat(parts) };
}

async function readSized(reader: ByteReader): Promise<{ length: Buffer; bytes: Buffer }> {
  const length = await readExactly(reader, 2);
  return { length, bytes: await readExactly(reader, length.readUInt16BE()) };
}

async function readExactly(reader: ByteReader, length: number): Promise<Buffer> {
  const bytes = await reader.read(length);
  if (bytes.length < length) {
    throw new KeyspanError('KeyspanFileFormat', "the file's header is truncated");
  }
  return asBuffer(bytes);
}
