import { addAbortListener } from 'node:events';
import { deadlineIn } from '../../core/deadline.js';
import { KeyspanError } from '../../core/errors.js';
import { timedOut } from '../../core/errors/timeout.js';
import type { HsmKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import type { Logger } from '../../core/logs/log.js';
import type { MaskingHandover } from '../../protocol/hsm/member-frames.js';
import { BackupWriter, type BackupHead, type BackupEntry, type Sealing } from './backup-file.js';
import { listUserNames } from './backup-gains.js';
import { getFamily } from '../records/cluster.js';
import { USERS } from '../records/new-cluster.js';
import type { Member } from '../records/member.js';
import { readMaskedKeys } from '../keys/masked-copies.js';
import type { BackupKey } from './backup-key.js';
import type { RunningCluster } from '../running-cluster.js';
import type { Secrets } from '../records/secrets.js';

const STEP_MS = LIMITS.request_timeout_ms;

export interface TakeBackupOptions {
  readonly cluster: RunningCluster;
  /** by default the cluster's members */
  readonly source?: Member | undefined;
  readonly backupKey: BackupKey;
  readonly secrets: Secrets;
  readonly store: { readonly id: string };
  /** the path of the file */
  readonly path: string;
  readonly sealing: Sealing;
  /** simulated time */
  readonly nowMs: number;
  /** cancels the backup */
  readonly signal: AbortSignal;
  readonly onProgress: () => void;
  /** gets the names of the backup's users, or undefined if they are unknown */
  readonly onUsers: (names: string[] | undefined) => void;
  readonly log: Logger;
}

/**
 * Gives up on a backup that has stopped making progress, as on a shared folder that hangs. A large
 * one may take as long as it needs.
 * @throws KeyspanError KeyspanRefused, also as soon as `cancel` aborts
 */
export async function unlessStalled<T>(
  cancel: AbortSignal,
  work: (watch: Pick<TakeBackupOptions, 'signal' | 'onProgress'>) => Promise<T>,
): Promise<T> {
  const ending = new AbortController();
  const { signal } = ending;
  const end = (why: string): void => ending.abort(new KeyspanError('KeyspanRefused', why));
  const stall = { what: 'The backup made no progress', limitMs: LIMITS.backup_stall_ms };
  const timer = setTimeout(() => ending.abort(timedOut('KeyspanRefused', stall)), stall.limitMs);
  const ended = new Promise<never>((_, reject) =>
    addAbortListener(signal, () => reject(signal.reason as Error)),
  );
  using _ = addAbortListener(cancel, () => end('The backup was cancelled.'));
  try {
    return await Promise.race([work({ signal, onProgress: () => timer.refresh() }), ended]);
  } finally {
    clearTimeout(timer);
  }
}

/**
 * Writes a backup of a cluster. An HSM provides the masking keys and users, and then the keys in
 * small batches so that it can serve other requests in between.
 * @returns the live keys that no HSM could provide
 * @throws KeyspanError VaultUnavailable if no HSM is available
 */
export async function takeBackup(options: TakeBackupOptions): Promise<HsmKeyId[]> {
  const { cluster, path, sealing, log, source } = options;
  const sources = (source ? [source] : cluster.members)
    .filter((member) => member.isReachable)
    .sort((a, b) => Number(b.channel !== undefined) - Number(a.channel !== undefined));
  const { head, ids } = await cluster.users.betweenChanges(() => selectContents(options, sources));
  await using writer = await BackupWriter.open(path, sealing, head);
  const lost: HsmKeyId[] = [];
  for (let at = 0; at < ids.length; at += LIMITS.backup_batch_keys_max) {
    options.signal.throwIfAborted();
    const some = ids.slice(at, at + LIMITS.backup_batch_keys_max);
    const given = await readMaskedKeys(sources, some);
    await writer.add(some.flatMap((id) => toBackupEntries(cluster, id, given.get(id))));
    options.onProgress();
    // ignore keys that were destroyed meanwhile
    const isLost = (id: HsmKeyId): boolean =>
      !given.has(id) && cluster.ledger.get(id)?.state === 'live';
    lost.push(...some.filter(isLost));
  }
  // a backup that was given up before the writer opened has been removed, and must stay so
  options.signal.throwIfAborted();
  await writer.finish();
  if (lost.length > 0) {
    log.warn({ cluster: cluster.id, keys: lost.length }, 'a backup is missing some keys');
  }
  return lost;
}

/** Reads the users and lists the keys. If users changed meanwhile, a key could lack its owner. */
async function selectContents(
  options: TakeBackupOptions,
  sources: readonly Member[],
): Promise<{ head: BackupHead; ids: HsmKeyId[] }> {
  const { cluster, onUsers } = options;
  onUsers(await listUserNames(cluster));
  const head = await buildHead(options, sources);
  await cluster.ledger.refresh();
  const live = [...cluster.ledger.all()].filter(([, { state }]) => state === 'live');
  return { head, ids: live.map(([id]) => id) };
}

async function buildHead(
  { cluster, backupKey, secrets, store, nowMs }: TakeBackupOptions,
  sources: readonly Member[],
): Promise<BackupHead> {
  const given = await requestHandover(cluster, sources, await backupKey.certificates());
  const { record } = cluster;
  const { clusterKey, certificate, trustAnchor, founder } = record;
  if (clusterKey === null || certificate === null || trustAnchor === null || founder === null) {
    throw new KeyspanError('KeyspanRefused', 'The cluster has not been claimed yet.');
  }
  const { hsmType, mode, networkType, retentionDays, epoch } = record;
  const adminPassword =
    record.origin === 'caller' ? await secrets.findPassword(cluster.id, USERS.admin) : undefined;
  return {
    hsmType,
    mode,
    networkType,
    retentionDays,
    epoch,
    clusterKey,
    certificate,
    trustAnchor,
    founder,
    ...given,
    cluster: cluster.id,
    family: getFamily(record),
    createdMs: Math.floor(nowMs),
    appliancePassword: await secrets.getPassword(cluster.id, USERS.appliance),
    ...(adminPassword !== undefined && { adminPassword }),
    store: store.id,
    stamp: await cluster.stamp(),
  };
}

/** Requests the handover from each HSM in turn until one succeeds. */
async function requestHandover(
  { users }: RunningCluster,
  sources: readonly Member[],
  certificates: readonly string[],
): Promise<MaskingHandover> {
  let failure: unknown = new KeyspanError('VaultUnavailable');
  for (const source of sources) {
    try {
      const given = await source.ask('backup', { certificates }, deadlineIn(STEP_MS));
      return { ...given, users: (await users.completeUsers(source.id)) ?? given.users };
    } catch (error) {
      failure = error;
    }
  }
  throw failure;
}

/**
 * Builds a backup entry from the current ledger entry, because the key's record may have changed
 * since the backup began.
 */
function toBackupEntries(
  { ledger }: RunningCluster,
  id: HsmKeyId,
  masked: Uint8Array | undefined,
): BackupEntry[] {
  const entry = ledger.get(id);
  return entry?.state === 'live' && masked ? [{ id, entry, masked }] : [];
}
