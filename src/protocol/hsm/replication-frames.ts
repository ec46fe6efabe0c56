import type { HsmKeyId } from '../../core/ids.js';

/** Keys that still have their first record: concatenated ids and proofs, 16 bytes each. */
export interface PackedItems {
  readonly ids: Uint8Array;
  readonly proofs: Uint8Array;
}

export interface InventoryItem {
  readonly id: HsmKeyId;
  readonly revision: number;
  /** empty when the copy failed its proof */
  readonly proof: Uint8Array;
  /** the digest of its record; empty for a first record, because each key id has only one */
  readonly digest: Uint8Array;
}

/** An authenticated record of a key, with its revision and digest for the ledger. */
export interface AuthenticatedRecord {
  /** the record, authenticated by a CMAC with mask-auth */
  readonly masked: Uint8Array;
  readonly revision: number;
  readonly digest: Uint8Array;
}

/** The results of the operations that copy, list and discard keys and their records. */
export interface ReplicationResults {
  insert: { readonly keyId: HsmKeyId; readonly revision: number; readonly proof: Uint8Array };
  extract: { readonly masked: Uint8Array };
  discard: Record<string, never>;
  hide: Record<string, never>;
  inventory: {
    readonly items: readonly InventoryItem[];
    /** more items, in a compact form */
    readonly packed?: PackedItems | undefined;
    /** the next page starts after this id */
    readonly last: string;
    readonly more: boolean;
    /** differs after any change of the HSM's copies */
    readonly version: string;
  };
  'record-prepare': AuthenticatedRecord;
  'record-apply': { readonly revision: number; readonly digest: Uint8Array };
  'record-extract': AuthenticatedRecord & { readonly owner: string; readonly label: string };
  'shares-find': {
    readonly items: readonly HsmKeyId[];
    readonly more: boolean;
    readonly hasUser: boolean;
  };
  /** without a record if the key is not shared with that name */
  'record-unshare': { readonly record?: AuthenticatedRecord };
  'key-renew': { readonly masked: Uint8Array; readonly record: AuthenticatedRecord };
  'store-seen': {
    /** the last `note`; null and 0 if there was none */
    readonly store: string | null;
    readonly stamp: number;
    /**
     * the newest watermark in any key record. That record was committed at a later revision, or
     * never if the daemon exited first
     */
    readonly recordStamp: number;
  };
}
