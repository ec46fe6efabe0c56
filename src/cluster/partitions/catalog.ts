import type { HsmKeyId } from '../../core/ids.js';
import { TOKEN_FILE } from '../../protocol/hsm/partition-frames.js';
import type { KeyLedger } from '../keys/key-ledger.js';

/** What applications see of a partition before they open a session. */
export interface TokenInfo {
  readonly label: string;
  /** CK_TOKEN_INFO.flags */
  readonly flags: number;
}

/** The live files of a partition. */
export interface StoredPartition {
  readonly serial: string;
  readonly files: ReadonlyMap<string, HsmKeyId>;
  /** undefined if the partition has no token file (the file with the label and PINs) */
  readonly info: TokenInfo | undefined;
}

/**
 * In the ledger, a file's `purpose` is `partition/1/SERIAL/FILE`. For the token file,
 * `/FLAGS/LABEL` is appended in hex. The ledger alone therefore describes all partitions, even in a
 * backup.
 */
const PREFIX = 'partition/1/';

export const isPartitionPurpose = (purpose: string): boolean => purpose.startsWith(PREFIX);

export function formatPurpose(serial: string, file: string, info: TokenInfo): string {
  const base = `${PREFIX}${serial}/${file}`;
  if (file !== TOKEN_FILE) return base;
  return `${base}/${info.flags.toString(16)}/${Buffer.from(info.label).toString('hex')}`;
}

/** @returns undefined for other purposes; `info` only for the token file */
export function parsePurpose(
  purpose: string,
): { serial: string; file: string; info: TokenInfo | undefined } | undefined {
  if (!isPartitionPurpose(purpose)) return undefined;
  const [serial = '', file = '', flags = '', label = ''] = purpose.slice(PREFIX.length).split('/');
  if (file !== TOKEN_FILE) return { serial, file, info: undefined };
  const info = { flags: parseInt(flags, 16), label: Buffer.from(label, 'hex').toString() };
  return { serial, file, info };
}

interface Entry {
  readonly serial: string;
  readonly files: Map<string, HsmKeyId>;
  info: TokenInfo | undefined;
}

/** An index of the live ledger entries that represent partition files. */
export class PartitionCatalog {
  readonly #ledger: KeyLedger;
  readonly #partitions = new Map<string, Entry>();
  readonly #places = new Map<HsmKeyId, { readonly entry: Entry; readonly file: string }>();

  /** @param changed called with the serial number of each partition whose files have changed */
  constructor(ledger: KeyLedger, changed: (serial: string) => void) {
    this.#ledger = ledger;
    for (const id of ledger.all().keys()) this.#update(id);
    ledger.onChange((ids) => {
      const serials = new Set(ids.map((id) => this.#update(id)));
      for (const serial of serials) if (serial !== undefined) changed(serial);
    });
  }

  get(serial: string): StoredPartition | undefined {
    return this.#partitions.get(serial);
  }

  /** The serial numbers of all partitions, unsorted. */
  serials(): string[] {
    return [...this.#partitions.values()].flatMap(({ serial, info }) => (info ? serial : []));
  }

  /** @returns the serial number of the partition that changed */
  #update(id: HsmKeyId): string | undefined {
    const found = this.#ledger.get(id);
    if (found?.state !== 'live') return this.#remove(id);
    const parsed = parsePurpose(found.purpose);
    if (!parsed || this.#places.has(id)) return undefined;
    const { serial, file, info } = parsed;
    const entry = this.#partitions.get(serial) ?? { serial, files: new Map(), info: undefined };
    this.#partitions.set(serial, entry);
    this.#places.set(id, { entry, file });
    entry.files.set(file, id);
    if (info) entry.info = info;
    return serial;
  }

  #remove(id: HsmKeyId): string | undefined {
    const place = this.#places.get(id);
    if (!place) return undefined;
    this.#places.delete(id);
    const { entry, file } = place;
    // a newer version of the file may already have been indexed
    if (entry.files.get(file) !== id) return entry.serial;
    entry.files.delete(file);
    if (file === TOKEN_FILE) entry.info = undefined;
    if (entry.files.size === 0) this.#partitions.delete(entry.serial);
    return entry.serial;
  }
}
