import type { Call } from '../../core/call.js';
import type { CommitPart } from '../../core/commit.js';
import { deadlineIn } from '../../core/deadline.js';
import { newRequestId, type HsmKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import type { PreparedKey } from '../../core/vault.js';
import type { Store } from '../../store/store.js';
import type { KeyLedger } from '../keys/key-ledger.js';
import type { Replicator } from '../keys/replicator.js';
import type { Step } from '../records/fault-injector.js';
import { formatPurpose, type TokenInfo } from './catalog.js';
import type { Mount } from './mount.js';

export interface FileCommitOptions {
  readonly store: Store;
  readonly ledger: KeyLedger;
  readonly replicator: Replicator;
  readonly watermarkAt: (revision: number) => number;
  /** set only when fault injection is enabled */
  readonly step?: Step | undefined;
}

/** Files that an HSM wrote in a working directory. */
export interface WrittenFiles {
  readonly mount: Mount;
  readonly serial: string;
  readonly files: readonly string[];
  readonly info: TokenInfo;
}

/** One atomic change to a partition. */
export interface FileCommit {
  readonly written?: WrittenFiles;
  /** the ledger entries of the files that were replaced or removed */
  readonly obsolete: readonly HsmKeyId[];
  /** a ledger entry that must still be live for the commit to succeed */
  readonly unchanged?: HsmKeyId | undefined;
}

export const newCall = (): Call => ({
  requestId: newRequestId(),
  deadline: deadlineIn(LIMITS.request_timeout_ms),
});

/**
 * Copies the written files to the HSMs, then marks them live and deletes the obsolete files in a
 * single commit. Also records the new ledger entries in the mount.
 * @throws KeyspanError VaultNotDurable; StoreConflict or VaultKeyMissing after a snapshot was
 * restored
 */
export async function commitFiles(options: FileCommitOptions, change: FileCommit): Promise<void> {
  const { store, ledger, step } = options;
  const { written, obsolete, unchanged } = change;
  const prepared = written ? await prepareFiles(options, written) : [];
  let revision: number;
  try {
    await step?.('partition.copied');
    const parts: CommitPart[] = obsolete.map((id) => ledger.tombstone(id));
    parts.push(...prepared.map(({ part }) => part));
    if (unchanged && !obsolete.includes(unchanged)) {
      parts.push({ compares: ledger.tombstone(unchanged).compares, writes: [] });
    }
    const compares = parts.flatMap((part) => part.compares);
    const writes = parts.flatMap((part) => part.writes);
    revision = await store.commit({ compares, writes, isBulk: true });
  } catch (error) {
    for (const key of prepared) key.abandon();
    throw error;
  }
  for (const [at, key] of prepared.entries()) {
    key.committed();
    written?.mount.files.set(written.files[at] as string, key.id);
  }
  await ledger.reached(revision);
  await step?.('partition.committed');
}

async function prepareFiles(
  { replicator, ledger, watermarkAt }: FileCommitOptions,
  { mount, serial, files, info }: WrittenFiles,
): Promise<PreparedKey[]> {
  const call = newCall();
  const stamp = watermarkAt(ledger.revision);
  const prepare = (file: string): Promise<PreparedKey> =>
    replicator.create(
      formatPurpose(serial, file, info),
      (keyId) => mount.ask('partition-seal', { mount: mount.id, file, keyId, stamp }),
      call,
    );
  const outcomes = await Promise.allSettled(files.map(prepare));
  const prepared = outcomes.flatMap((one) => (one.status === 'fulfilled' ? one.value : []));
  const failure = outcomes.find((one) => one.status === 'rejected');
  if (!failure) return prepared;
  for (const key of prepared) key.abandon();
  throw failure.reason;
}
