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
import { warnIfDropped } from '../calls/dropped-context.js';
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
import { OwnedSource, withCleanUp, type ByteSource } from './envelope-source.js';
import { PlaintextSource } from './plaintext-source.js';
import { registerCall } from './retry-hold.js';
import type { EncryptionContext, KmsActions } from '../kms-actions.js';

export type { ByteSource };

/**
 * Encrypts a stream of any length under a new data key from `keyId`. It holds only a few chunks in
 * memory. If you stop reading the output, it closes `source`. If the request to KMS fails, you have
 * 30 seconds to retry with the same `source`. If you do not retry, close `source` yourself.
 * @throws KeyspanError (KeyspanUsage) if an earlier call has read or closed `source`, or if other
 * code reads from `source` after you call this function. Also throws any error from the source or
 * from GenerateDataKey
 */
export function encryptStream(
  kms: Pick<KmsActions, 'generateDataKey'>,
  source: ByteSource,
  options: { readonly keyId: string; readonly context?: EncryptionContext },
): AsyncGenerator<Uint8Array> {
  const key = { keyId: options.keyId, context: copyContext(options.context, 'encryptStream') };
  const plaintext = PlaintextSource.take(source);
  let hasKmsFailed = false;
  let endCall: (() => void) | undefined;
  const generateDataKey: GenerateDataKey = async (request) => {
    endCall = registerCall();
    try {
      return await kms.generateDataKey(request);
    } catch (error) {
      hasKmsFailed = true;
      throw error;
    }
  };
  return withCleanUp(encryptUnderNewKey(generateDataKey, plaintext, key), async () => {
    endCall?.();
    if (hasKmsFailed) await plaintext.holdForRetry();
    else await plaintext.release();
  });
}

type GenerateDataKey = KmsActions['generateDataKey'];

async function* encryptUnderNewKey(
  generateDataKey: GenerateDataKey,
  source: PlaintextSource,
  { keyId, context }: { readonly keyId: string; readonly context: EncryptionContext },
): AsyncGenerator<Uint8Array> {
  source.requireUnused();
  const answer = await generateDataKey({
    KeyId: keyId,
    KeySpec: 'AES_256',
    ...contextField(context),
  });
  try {
    const header = { encryptedDataKey: answer.CiphertextBlob, context };
    yield* sealEnvelope(source, header, answer.Plaintext);
  } finally {
    wipe(answer.Plaintext);
  }
}

/**
 * Decrypts the output of `encryptStream`. Do not use the plaintext until the stream has ended
 * without an error, because truncation is detected only at the end. The file's encryption context
 * must include every name-value pair that you pass in `options.context`. If you pass
 * `options.keyId`, the file must be encrypted under that key. The function closes `source`, even if
 * KMS fails or you stop reading.
 * @throws KeyspanError (KeyspanFileFormat) if the file has the wrong format or was modified. Also
 * throws any error from the source or from Decrypt
 */
export function decryptStream(
  kms: Pick<KmsActions, 'decrypt'>,
  source: ByteSource,
  options: { readonly keyId?: string; readonly context?: EncryptionContext } = {},
): AsyncGenerator<Uint8Array> {
  const { keyId } = options;
  const context = copyContext(options.context, 'decryptStream');
  const decryptDataKey = async (header: EnvelopeHeader): Promise<Uint8Array> => {
    const answer = await kms.decrypt({
      CiphertextBlob: header.encryptedDataKey,
      ...contextField({ ...header.context, ...context }),
      ...(keyId === undefined ? {} : { KeyId: keyId }),
    });
    return answer.Plaintext;
  };
  const owned = new OwnedSource(source);
  return withCleanUp(openEnvelope(owned, decryptDataKey), () => owned.release());
}

/** A stream starts later, and the caller may have changed its object by then. */
function copyContext(context: EncryptionContext | undefined, where: string): EncryptionContext {
  warnIfDropped(context, where);
  // a copy would turn these mistakes into contexts that KMS accepts
  if (typeof context === 'string') return context;
  return Array.isArray(context) ? (context.slice() as never) : { ...context };
}

const contextField = (context: EncryptionContext): { EncryptionContext?: EncryptionContext } =>
  Object.keys(context).length === 0 ? {} : { EncryptionContext: context };

/**
 * Encodes one file: header, commitment, chunks. `dataKey` has 32 bytes and is used only for this
 * file, so nonces can start at zero.
 */
export async function* sealEnvelope(
  source: ByteSource,
  header: EnvelopeHeader,
  dataKey: Uint8Array,
): AsyncGenerator<Uint8Array> {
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
  source: ByteSource,
  unseal: (header: EnvelopeHeader) => Promise<Uint8Array>,
): AsyncGenerator<Uint8Array> {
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
