// `keyspan up --recover`: what a start does about a cluster of which no HSM can be started.
import type { Recovery } from '../../cluster/control-plane/recovery.js';
import type { RunningCluster } from '../../cluster/running-cluster.js';
import { RECOVERY_WITH_ETCD, type ReadyOptions } from '../../cluster/startup/readiness.js';
import { isKeyspanError, KeyspanError } from '../../core/errors.js';
import { findDetail } from '../../core/errors/released-wording.js';
import type { DaemonConfig } from '../config.js';
import type { DaemonContext } from '../context.js';

/** @throws KeyspanError KeyspanConfig */
export function requireRecoverable({ recover, adoptStore }: DaemonConfig, isShared: boolean): void {
  if (adoptStore && !recover)
    throw new KeyspanError('KeyspanConfig', '--adopt-store needs --recover.');
  if (!recover || !isShared) return;
  const message = `--recover does not work with etcd. ${RECOVERY_WITH_ETCD}`;
  throw new KeyspanError('KeyspanConfig', message);
}

const isHopeless = (error: unknown): boolean => findDetail(error)?.kind === 'no-hsm-started';

/** @returns whether an HSM has come into service */
function tryStart(cluster: RunningCluster, options: ReadyOptions): Promise<boolean> {
  return cluster.ready(options).then(
    () => true,
    (error: unknown) => (isHopeless(error) ? false : Promise.reject(error as Error)),
  );
}

/** Like `cluster.ready`, but replaces the HSMs if none of them starts. */
export async function startOrRestore(
  { config, events, warnings }: DaemonContext,
  cluster: RunningCluster,
  options: ReadyOptions & { readonly recovery: Recovery },
): Promise<void> {
  const { recovery } = options;
  if (await waitWhileCopying(cluster, () => tryStart(cluster, options))) return;
  // an HSM that the operator has stopped may have every key
  for (const { id } of cluster.members) await cluster.setIntent(id, 'run');
  if (await tryStart(cluster, options)) return;

  if (config.adoptStore) {
    await recovery.adoptStore(cluster);
    warnings.push('The store was accepted. Keys that are newer than it stay only in the backups.');
  }
  const backup = await recovery.replaceHsms(cluster).catch(adviseAdoption);
  events.operatorEvent({ action: 'up --recover', target: backup });
  warnings.push(
    `No HSM of ${cluster.id} could be started, so new ones were restored from ${backup}. ` +
      `If anything was left of the tokens, it is in ${config.home.hsms}/*.damaged-*.`,
  );
  await waitWhileCopying(cluster, () => cluster.ready(options));
}

/** `keyspan store adopt` needs a running daemon. */
function adviseAdoption(error: unknown): never {
  if (isKeyspanError(error) && findDetail(error)?.kind === 'old-store') {
    error.message += ' While no HSM starts, add --adopt-store to this command instead.';
  }
  throw error;
}

/** A restore may take longer than a start is allowed to. */
async function waitWhileCopying<T>(cluster: RunningCluster, wait: () => Promise<T>): Promise<T> {
  const countCopied = (): number => cluster.members.reduce((sum, { copied }) => sum + copied, 0);
  for (;;) {
    const before = countCopied();
    try {
      return await wait();
    } catch (error) {
      const isSlow = isKeyspanError(error, 'KeyspanDeadlineExceeded') && countCopied() > before;
      if (!isSlow) throw error;
    }
  }
}
