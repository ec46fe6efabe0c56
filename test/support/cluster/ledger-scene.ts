import { onTestFinished } from 'vitest';
import { KeyLedger, USER_PURPOSE } from '../../../src/cluster/keys/key-ledger.js';
import { StoreAge } from '../../../src/cluster/keys/store-age.js';
import type { HsmLogin } from '../../../src/cluster/records/member.js';
import { KeyCopier, type KeyCopierOptions } from '../../../src/cluster/repair/key-copier.js';
import { KeyspanError } from '../../../src/core/errors.js';
import { newHsmId, newHsmKeyId, type HsmKeyId } from '../../../src/core/ids.js';
import { MemoryStore } from '../../../src/store/memory.js';
import { silentLog } from '../silent-log.js';
import { clusterRecord } from './cluster-record.js';

export const PROOF = Buffer.alloc(16, 7);

/** Stands for an HSM that has lost or gained copies, has stopped, or does not answer. */
class FaultyHsm {
  readonly id = newHsmId();
  /** the proof of each copy, which is empty for a damaged one */
  readonly copies = new Map<HsmKeyId, Uint8Array>();
  state: 'serving' | 'silent' | 'stopped' = 'serving';

  get channel(): object | undefined {
    return this.state === 'stopped' ? undefined : {};
  }

  async ask(operation: 'inventory' | 'discard', { keyId }: { keyId: HsmKeyId }) {
    if (this.state !== 'serving') throw new KeyspanError('HsmBusy');
    if (operation === 'discard') this.copies.delete(keyId);
    return { items: [...this.copies].map(([id, proof]) => ({ id, proof, revision: 1 })) };
  }
}

/** A real ledger in front of three such HSMs, for the decisions on what is lost or may go. */
export async function openLedgerScene() {
  const store = new MemoryStore();
  const record = { ...clusterRecord() };
  const ledger = await KeyLedger.open(store, record.id);
  onTestFinished(async () => {
    await ledger[Symbol.asyncDispose]();
    await store[Symbol.asyncDispose]();
  });
  const hsms = [new FaultyHsm(), new FaultyHsm(), new FaultyHsm()] as const;
  const age = new StoreAge({ store, record: () => record, log: silentLog() });
  const state = {
    store,
    ledger,
    age,
    record: () => record,
    members: () => hsms,
    missingCopies: { markPresent: () => undefined },
  } as unknown as KeyCopierOptions;

  return {
    hsms,
    record,
    cluster: { ...state, copier: new KeyCopier(state) },

    /** Adds a live key that only these HSMs have. */
    async addKey(holders: readonly FaultyHsm[], purpose = USER_PURPOSE): Promise<HsmKeyId> {
      const intent = await ledger.createIntent(newHsmKeyId(), { epoch: 1, purpose });
      for (const { copies } of holders) copies.set(intent.id, PROOF);
      await ledger.reached(await store.commit(ledger.live(intent, PROOF)));
      return intent.id;
    },

    async deleteKey(id: HsmKeyId): Promise<void> {
      await ledger.reached(await store.commit(ledger.tombstone(id)));
    },

    /** Starts an HSM, whose token will show in a moment that the store is an old copy. */
    startNewerHsm(): void {
      const [{ id }] = hsms;
      const channel = { request: async () => ({ store: store.id, stamp: 1e6, recordStamp: 0 }) };
      age.expect([id]);
      setImmediate(() => void age.compare(id, { channel } as unknown as HsmLogin));
    },
  };
}

export type LedgerScene = Awaited<ReturnType<typeof openLedgerScene>>;
