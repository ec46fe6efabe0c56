import { open, readFile, rename, rm, stat, type FileHandle } from 'node:fs/promises';
import { formatHex } from '../../core/bytes.js';
import { decodeCborItem } from '../../core/cbor/decode.js';
import { encodeCborItem } from '../../core/cbor/encode.js';
import { KeyspanError } from '../../core/errors.js';
import { tryOr } from '../../core/fallback.js';
import type { ClusterId, HsmId, HsmKeyId, MaskingKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { isHomeInPlace, requireHomeInPlace } from '../../core/files/home-guard.js';
import {
  bytes,
  int,
  list,
  named,
  object,
  oneOf,
  optional,
  text,
  type Infer,
} from '../../protocol/schema.js';
import type { Sealer } from '../../store/sealed.js';
import { decodeLedgerEntry, encodeLedgerEntry, type LedgerEntry } from '../keys/key-ledger.js';

/**
 * A backup file consists of `KSBACKUP`, a version, a 16-byte salt, and then encrypted pieces, each
 * prefixed with its four-byte length. The first piece is the head, and the last holds the number of
 * keys. Each piece is bound to the file's name, the salt and its own index, so no piece can be
 * omitted, moved, repeated or taken from another backup.
 */
const MAGIC = Buffer.from('KSBACKUP\u0001', 'latin1');
export const SALT_BYTES = 16;
const HEADER_BYTES = MAGIC.length + SALT_BYTES;
const LENGTH_BYTES = 4;
const KEYS_PER_PIECE = 128;

const pem = text({ max: 65_536 });
const blob = bytes({ max: LIMITS.frame_size_max_bytes });
const name = named<string>();

const head = object({
  piece: oneOf('head'),
  /** the original cluster and its family */
  cluster: named<ClusterId>(),
  family: named<ClusterId>(),
  hsmType: text({ max: 32 }),
  mode: oneOf('FIPS', 'NON_FIPS'),
  networkType: oneOf('IPV4', 'DUALSTACK'),
  retentionDays: int({ min: 7, max: 379 }),
  /** the simulated time of creation, in milliseconds since 1970 */
  createdMs: int({ min: 0 }),
  founder: named<HsmId>(),
  /** not lower than the epoch in `users` */
  epoch: int({ min: 1 }),
  maskingKeyId: named<MaskingKeyId>(),
  /** the masking keys, wrapped for the backup key */
  wrapped: object({ wrap: blob, seal: blob, auth: blob }),
  /** the users and their epoch, encrypted with the mask-seal key */
  users: blob,
  /** needed to bring an HSM with these users into service */
  appliancePassword: text({ max: LIMITS.hsm_password_max_chars }),
  /** only if Keyspan generated it for a caller's cluster, whose records may be deleted first */
  adminPassword: optional(text({ max: LIMITS.hsm_password_max_chars })),
  clusterKey: named<HsmKeyId>(),
  certificate: pem,
  trustAnchor: pem,
  /**
   * the id of the store that the key records' watermarks refer to, and its watermark when the
   * backup was taken
   */
  store: name,
  stamp: int({ min: 0 }),
});
export type BackupHead = Omit<Infer<typeof head>, 'piece'>;

const key = object({ id: named<HsmKeyId>(), entry: blob, masked: blob });
/** A key in a backup: its ledger entry and the masked key. */
export interface BackupEntry {
  readonly id: HsmKeyId;
  readonly entry: LedgerEntry;
  readonly masked: Uint8Array;
}
const keys = object({ piece: oneOf('keys'), keys: list(key, { max: KEYS_PER_PIECE }) });
const end = object({ piece: oneOf('end'), keys: int({ min: 0 }) });

/** The content of a backup. */
export interface BackupContent {
  readonly head: BackupHead;
  readonly keys: ReadonlyMap<HsmKeyId, BackupEntry>;
}

/** How a file is encrypted. `name` is authenticated in each piece. */
export interface Sealing {
  readonly sealer: Sealer;
  readonly name: string;
}

const refused = (cause?: unknown): KeyspanError =>
  new KeyspanError('KeyspanBackupRefused', undefined, { cause });

/** Where a backup's file is until it is complete. */
export const getDraftPath = (path: string): string => `${path}.new`;

/**
 * Deletes a backup's file, even if a writer is completing it. The draft goes first, so the writer
 * has either renamed it already, or can no longer do so.
 */
export async function removeBackupFile(path: string): Promise<void> {
  requireHomeInPlace();
  await rm(getDraftPath(path), { force: true });
  await rm(path, { force: true });
}

/** Turns a backup into the bytes of its file, piece by piece. */
class BackupEncoder {
  readonly #sealing: Sealing;
  readonly #salt: Uint8Array;
  #pieces = 0;
  #keys = 0;
  #waiting: BackupEntry[] = [];

  constructor(sealing: Sealing, salt: Uint8Array) {
    this.#sealing = sealing;
    this.#salt = salt;
  }

  start(what: BackupHead): Buffer {
    return Buffer.concat([MAGIC, this.#salt, this.#seal({ piece: 'head', ...what })]);
  }

  *add(more: readonly BackupEntry[]): Generator<Buffer> {
    this.#waiting.push(...more);
    while (this.#waiting.length >= KEYS_PER_PIECE) yield this.#sealKeys();
  }

  *finish(): Generator<Buffer> {
    while (this.#waiting.length > 0) yield this.#sealKeys();
    yield this.#seal({ piece: 'end', keys: this.#keys });
  }

  #sealKeys(): Buffer {
    const some = this.#waiting.splice(0, KEYS_PER_PIECE);
    this.#keys += some.length;
    const packed = some.map((one) => ({ ...one, entry: encodeLedgerEntry(one.entry) }));
    return this.#seal({ piece: 'keys', keys: packed });
  }

  #seal(piece: object): Buffer {
    const { sealer, name: of } = this.#sealing;
    const place = pieceName(of, this.#salt, this.#pieces);
    const sealed = sealer.seal(encodeCborItem(piece), place);
    this.#pieces += 1;
    const length = Buffer.alloc(LENGTH_BYTES);
    length.writeUInt32BE(sealed.length);
    return Buffer.concat([length, sealed]);
  }
}

/** The bytes of a complete backup's file. */
export function* encodeContent(
  content: BackupContent,
  sealing: Sealing,
  salt: Uint8Array,
): Generator<Buffer> {
  const encoder = new BackupEncoder(sealing, salt);
  yield encoder.start(content.head);
  yield* encoder.add([...content.keys.values()]);
  yield* encoder.finish();
}

/** Writes a backup in pieces. The file appears at its path only when it is complete. */
export class BackupWriter implements AsyncDisposable {
  readonly #path: string;
  readonly #file: FileHandle;
  readonly #encoder: BackupEncoder;
  #isDone = false;

  private constructor(path: string, file: FileHandle, encoder: BackupEncoder) {
    this.#path = path;
    this.#file = file;
    this.#encoder = encoder;
  }

  /** @param salt the salt for deriving a key from a passphrase; zeros if there is no passphrase */
  static async open(
    path: string,
    sealing: Sealing,
    what: BackupHead,
    salt: Uint8Array = new Uint8Array(SALT_BYTES),
  ): Promise<BackupWriter> {
    requireHomeInPlace();
    const file = await open(getDraftPath(path), 'w', 0o600);
    const encoder = new BackupEncoder(sealing, salt);
    const writer = new BackupWriter(path, file, encoder);
    try {
      await file.writeFile(encoder.start(what));
      return writer;
    } catch (error) {
      await writer[Symbol.asyncDispose]();
      throw error;
    }
  }

  async add(more: readonly BackupEntry[]): Promise<void> {
    for (const piece of this.#encoder.add(more)) await this.#file.writeFile(piece);
  }

  async finish(): Promise<void> {
    for (const piece of this.#encoder.finish()) await this.#file.writeFile(piece);
    await this.#file.close();
    requireHomeInPlace();
    await rename(getDraftPath(this.#path), this.#path);
    this.#isDone = true;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#isDone) return;
    await this.#file.close().catch(() => undefined);
    if (isHomeInPlace()) await rm(getDraftPath(this.#path), { force: true });
  }
}

const pieceName = (of: string, salt: Uint8Array, at: number): string =>
  `${of} ${formatHex(salt)} piece ${at}`;

/**
 * Reads a backup file.
 * @throws KeyspanError KeyspanBackupRefused
 */
export async function readBackupFile(path: string): Promise<Buffer> {
  try {
    const found = await stat(path);
    // reject devices, which could be endless
    if (found.size > LIMITS.backup_file_max_bytes || !(found.isFile() || found.isDirectory())) {
      throw refused();
    }
    const file = await readFile(path);
    if (file.length < HEADER_BYTES || !file.subarray(0, MAGIC.length).equals(MAGIC)) {
      throw refused();
    }
    return file;
  } catch (error) {
    throw error instanceof KeyspanError ? error : refused(error);
  }
}

/** Reads only the head of a backup file. Returns undefined if it is missing or damaged. */
export async function readBackupHead(
  path: string,
  sealing: Sealing,
): Promise<BackupHead | undefined> {
  try {
    const found = await stat(path);
    if (!found.isFile() || found.size > LIMITS.backup_file_max_bytes) return undefined;
    await using file = await open(path);
    const readStart = async (length: number): Promise<Buffer> =>
      (await file.read(Buffer.alloc(Math.min(length, found.size)), { position: 0 })).buffer;
    const prefix = await readStart(HEADER_BYTES + LENGTH_BYTES);
    const start = await readStart(prefix.length + prefix.readUInt32BE(HEADER_BYTES));
    return head(decryptPieces(start, sealing).next().value);
  } catch {
    return undefined;
  }
}

/** Extracts the salt of a passphrase-encrypted file. */
export const readSalt = (file: Buffer): Uint8Array => file.subarray(MAGIC.length, HEADER_BYTES);

/** Whether this sealing can decrypt the backup's first piece. */
export function isSealedBy(file: Buffer, sealing: Sealing): boolean {
  return tryOr(() => !decryptPieces(file, sealing).next().done, false);
}

/**
 * Decrypts a complete backup.
 * @throws KeyspanError KeyspanBackupRefused if it is truncated, modified or encrypted with another
 * key
 */
export async function openBackup(file: Buffer, sealing: Sealing): Promise<BackupContent> {
  try {
    const pieces = decryptPieces(file, sealing);
    const { piece: _, ...found } = head(pieces.next().value);
    const all = new Map<HsmKeyId, BackupEntry>();
    for (const item of pieces) {
      // yield to the event loop between pieces
      await new Promise((resolve) => setImmediate(resolve));
      if (isEnd(item)) {
        if (end(item).keys !== all.size || !pieces.next().done) throw refused();
        return { head: found, keys: all };
      }
      for (const one of keys(item).keys) {
        all.set(one.id, { ...one, entry: decodeLedgerEntry(one.entry) });
      }
    }
    throw refused();
  } catch (error) {
    throw refused(error);
  }
}

const isEnd = (item: unknown): boolean => (item as { piece?: unknown } | null)?.piece === 'end';

function* decryptPieces(
  file: Buffer,
  { sealer, name: of }: Sealing,
): Generator<unknown, undefined> {
  const salt = readSalt(file);
  let at = HEADER_BYTES;
  for (let count = 0; at < file.length; count += 1) {
    const from = at + LENGTH_BYTES;
    const to = from + file.readUInt32BE(at);
    if (to > file.length) throw refused();
    yield decodeCborItem(sealer.open(file.subarray(from, to), pieceName(of, salt, count)));
    at = to;
  }
  return undefined;
}
