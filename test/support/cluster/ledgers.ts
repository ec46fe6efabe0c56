import { onTestFinished } from 'vitest';
import { IntentFiles } from '../../../src/cluster/keys/intent-files.js';
import { KeyLedger } from '../../../src/cluster/keys/key-ledger.js';
import { newClusterId } from '../../../src/core/ids.js';
import { MemoryStore } from '../../../src/store/memory.js';
import { temporaryDirectory } from '../temporary-directory.js';

/** An ordinary home keeps its intents as files. An ephemeral one and etcd keep them as entries. */
export const INTENT_KINDS = ['files', 'entries'] as const;

/** Opens an empty ledger until the end of the test. `restart` opens it as the next daemon would. */
export async function openLedger(kind: (typeof INTENT_KINDS)[number]) {
  const cluster = newClusterId();
  const folder = temporaryDirectory();
  const store = new MemoryStore();
  onTestFinished(() => store[Symbol.asyncDispose]());

  const open = async (): Promise<KeyLedger> => {
    const ledger = await KeyLedger.open(store, cluster);
    onTestFinished(() => ledger[Symbol.asyncDispose]());
    if (kind === 'files') ledger.keepIntentsIn(new IntentFiles(folder, cluster));
    return ledger;
  };
  return { cluster, store, ledger: await open(), restart: open };
}
