import { AuditLog, type AuditAnchor } from '../../audit/audit-log.js';
import type { ChainHead } from '../../core/audit-seal.js';
import { isKeyspanError } from '../../core/errors.js';
import type { Home } from '../../core/home-paths.js';
import type { Logger } from '../../core/logs/log.js';
import { int, object, oneOf, text } from '../../protocol/schema.js';
import { KEYSPACE } from '../../store/keyspace.js';
import type { Sealer } from '../../store/sealed.js';
import type { Store } from '../../store/store.js';
import { decodeValue, encodeValue } from '../../store/value.js';

const VERSION = 1;
const schema = object({ v: oneOf(VERSION), sequence: int({ min: 0 }), hash: text({ max: 64 }) });

/**
 * Keeps the latest seal of the audit log in the store, encrypted with the installation key. Write
 * access to the log's directory alone is therefore not enough to truncate or replace the chain.
 */
class StoredAnchor implements AuditAnchor {
  readonly #store: Store;
  readonly #sealer: Sealer;

  constructor(store: Store, sealer: Sealer) {
    this.#store = store;
    this.#sealer = sealer;
  }

  /** @throws StoreCorrupt */
  async read(): Promise<ChainHead | undefined> {
    const entry = await this.#store.get(KEYSPACE.auditSeal);
    if (!entry) return undefined;
    const value = this.#sealer.open(entry.value, KEYSPACE.auditSeal);
    const { sequence, hash } = decodeValue(value, schema);
    return { sequence, hash };
  }

  /** @throws store errors */
  async keep({ sequence, hash }: ChainHead): Promise<void> {
    const plain = encodeValue(VERSION, { sequence, hash });
    const value = this.#sealer.seal(plain, KEYSPACE.auditSeal);
    await this.#store.commit({
      compares: [],
      writes: [{ op: 'put', key: KEYSPACE.auditSeal, value }],
    });
  }
}

/** Opens the daemon's audit log. An unreadable stored seal does not prevent startup. */
export async function openAudit(parts: {
  readonly home: Home;
  readonly store: Store;
  readonly sealer: Sealer;
  readonly log: Logger;
}): Promise<AuditLog> {
  const { home, store, sealer, log } = parts;
  const kept = new StoredAnchor(store, sealer);
  const anchor: AuditAnchor = {
    keep: (head) => kept.keep(head),
    read: async () => {
      try {
        return await kept.read();
      } catch (error) {
        if (!isKeyspanError(error, 'StoreCorrupt')) throw error;
        log.error({ err: error }, 'cannot read the stored seal of the audit log');
        return undefined;
      }
    },
  };
  const audit = await AuditLog.open(home.audit, { anchor });
  if (audit.isBroken) log.error('the audit log lacks its latest seal: run `keyspan audit verify`');
  return audit;
}
