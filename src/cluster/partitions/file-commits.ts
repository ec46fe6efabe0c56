import { newCall } from '../../core/call.js';
import { joinParts, type CommitPart } from '../../core/commit.js';
import { KeyspanError } from '../../core/errors.js';
import type { HsmKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { inBatches } from '../../core/tasks/batch.js';
import type { PreparedKey } from '../../core/vault.js';
import type { HsmFields, HsmResults } from '../../protocol/hsm/frames.js';
import type { Store } from '../../store/store.js';
import type { KeyLedger } from '../keys/key-ledger.js';
import type { KeyUsers } from '../keys/key-users.js';
import type { Replicator } from '../keys/replicator.js';
import type { Step } from '../fault-injector.js';
import { formatPurpose, type TokenInfo } from './catalog.js';

export interface FileCommitOptions {
  readonly store: Store;
  readonly ledger: KeyLedger;
  readonly replicator: Replicator;
  readonly keyUsers: KeyUsers;
  readonly watermarkAt: (revision: number) => number;
  /** set only when fault injection is enabled */
  readonly step?: Step | undefined;
}

/** Seals a file on the HSM that wrote it. */
export type SealFile = (
  fields: Omit<HsmFields<'partition-seal'>, 'mount'>,
) => Promise<HsmResults['partition-seal']>;

/** Files that an HSM wrote in a working directory. */
interface WrittenFiles {
  readonly serial: string;
  readonly files: readonly string[];
  readonly info: TokenInfo;
}

/** One change to a partition. */
interface FileCommit {
  /** the ledger entries of the files that were replaced or removed; the token file's comes last */
  readonly obsolete: readonly HsmKeyId[];
  /** a ledger entry that must still be live for the commit to succeed */
  readonly unchanged?: HsmKeyId | undefined;
  /** the ledger entries of the objects from which a new one is derived, unwrapped or copied */
  readonly sources?: readonly HsmKeyId[] | undefined;
}

export interface WrittenCommit extends FileCommit {
  readonly written: WrittenFiles;
}

/**
 * Copies the written files to the HSMs, and then commits them as `commitPrepared` does.
 * @returns the ledger entries of the written files, in their order
 * @throws KeyspanError VaultNotDurable; the errors of `commitPrepared`
 */
export async function commitFiles(
  options: FileCommitOptions,
  change: WrittenCommit,
  seal: SealFile,
): Promise<HsmKeyId[]> {
  const prepared = await prepareFiles(options, change.written, seal);
  await commitPrepared(options, change, prepared);
  return prepared.map(({ id }) => id);
}

/**
 * Marks the prepared files live and deletes the obsolete ones, in a single commit if the store can.
 * @throws KeyspanError StoreConflict or VaultKeyMissing if a snapshot or another machine has
 * changed one of the files
 */
export async function commitPrepared(
  options: FileCommitOptions,
  { obsolete, unchanged, sources = [] }: FileCommit,
  prepared: readonly PreparedKey[],
): Promise<void> {
  const { store, ledger, step } = options;
  let revision: number;
  try {
    await step?.('partition.copied');
    const left = store.isShared ? await deleteExcess(options, obsolete, prepared.length) : obsolete;
    const parts: CommitPart[] = left.map((id) => ledger.tombstone(id));
    parts.push(...prepared.map(({ part }) => part));
    if (unchanged && !obsolete.includes(unchanged)) {
      parts.push({ compares: ledger.tombstone(unchanged).compares, writes: [] });
    }
    revision = await commitWithSources(options, { ...joinParts(...parts), isBulk: true }, sources);
  } catch (error) {
    for (const key of prepared) key.abandon();
    throw error;
  }
  for (const key of prepared) key.committed();
  await ledger.reached(revision);
  await step?.('partition.committed');
}

/** Keeps a new object from outliving a restore that removes one of its sources. */
async function commitWithSources(
  { store, ledger, keyUsers }: FileCommitOptions,
  commit: Parameters<Store['commit']>[0],
  sources: readonly HsmKeyId[],
): Promise<number> {
  if (sources.length === 0) return await store.commit(commit);
  using claim = keyUsers.claim(newCall().deadline, { avoidsRestores: true });
  return await claim.commit(async () => {
    if (!(await ledger.areLive(sources))) throw new KeyspanError('StoreConflict');
    return await store.commit(commit);
  });
}

/**
 * Deletes the first files of a token that is too large for one of etcd's commits. If this is
 * interrupted, the token remains with fewer objects, as it would in SoftHSM2.
 * @param added the number of files that the last commit adds
 * @returns the files that are left for the last commit
 */
async function deleteExcess(
  { store, ledger }: FileCommitOptions,
  obsolete: readonly HsmKeyId[],
  added: number,
): Promise<readonly HsmKeyId[]> {
  const size = LIMITS.store_commit_writes_max;
  const excess = obsolete.slice(0, Math.max(0, obsolete.length + added - size));
  for (const ids of inBatches(excess, size)) {
    await store.commit(joinParts(...ids.map((id) => ledger.tombstone(id))));
  }
  return obsolete.slice(excess.length);
}

async function prepareFiles(
  { replicator, ledger, watermarkAt }: FileCommitOptions,
  { serial, files, info }: WrittenFiles,
  seal: SealFile,
): Promise<PreparedKey[]> {
  const call = newCall();
  const stamp = watermarkAt(ledger.revision);
  const prepare = (file: string): Promise<PreparedKey> =>
    replicator.create(
      formatPurpose(serial, file, info),
      (keyId) => seal({ file, keyId, stamp }),
      call,
    );
  const outcomes = await Promise.allSettled(files.map(prepare));
  const prepared = outcomes.flatMap((one) => (one.status === 'fulfilled' ? one.value : []));
  const failure = outcomes.find((one) => one.status === 'rejected');
  if (!failure) return prepared;
  for (const key of prepared) key.abandon();
  throw failure.reason;
}
