import type { ClusterSet } from '../../cluster/clusters.js';
import { findTokenCluster } from '../../cluster/partitions/token-cluster.js';
import type { FaultInjector } from '../../cluster/fault-injector.js';
import type { Member } from '../../cluster/records/member.js';
import { removeWatchFolder, softHsmLink } from '../../core/pkcs11-libraries/softhsm-library.js';
import { examineLibrary } from '../../core/pkcs11-libraries/watched-library.js';
import type { Tracer } from '../../pkcs11/trace/tracer.js';
import type { Watcher } from '../../pkcs11/watch/watcher.js';
import { WATCH_SECRET_CHARS } from '../../protocol/p11/watch.js';
import type { DaemonContext } from '../context.js';
import {
  createWatchFolder,
  linkWatchSocket,
  Registration,
  restoreWatchFolder,
} from './softhsm-folder.js';

export interface WatchedClusters {
  readonly clusters: ClusterSet;
  readonly changes: {
    on(event: 'hsm', listener: (cluster: string, hsm: string, state?: string) => void): unknown;
  };
}

/** With `--softhsm` or `--module`, opens the endpoint of the programs that load that library. */
export async function watchSoftHsm(
  context: DaemonContext,
  { clusters, changes }: WatchedClusters,
  tracer: Tracer,
): Promise<Watcher | undefined> {
  const { config, cleanup, events, faults, log } = context;
  // a killed daemon may have left it
  removeWatchFolder(config.home);
  if (!config.softhsm) return undefined;
  const library = examineLibrary(config.module);
  const { Watcher: Loaded } = await import('../../pkcs11/watch/watcher.js');
  const socket = createWatchFolder(config.home);
  linkWatchSocket(config.home, socket);
  cleanup.defer(() => removeWatchFolder(config.home));
  const findCluster = (): { members: readonly Member[]; faults?: FaultInjector } | undefined =>
    findTokenCluster(clusters.all);
  const members = (): Member[] => {
    const all = context.state() === 'READY' ? (findCluster()?.members ?? []) : [];
    return all.filter(({ supervisor }) => !supervisor.isFar);
  };
  const refresh = (): void => watcher.refresh();
  const hasHsmFaults = (): boolean => {
    const injector = findCluster()?.faults;
    if (injector) injector.onArmed = refresh;
    return injector?.isArmed === true;
  };
  const secret = Buffer.from(context.deriveSecret('softhsm watch 1'))
    .toString('hex')
    .slice(0, WATCH_SECRET_CHARS);
  const options = { socket, secret, library, tracer, events, faults, members, hasHsmFaults, log };
  const watcher = new Loaded(options);
  cleanup.defer(() => watcher[Symbol.dispose]());
  tracer.source = watcher;
  faults?.onArmed.push(refresh);
  changes.on('hsm', (_cluster, _hsm, state) => {
    refresh();
    if (state !== 'ACTIVE') watcher.noteLostHsm();
  });
  await watcher.listen();
  await keepWatching(context, watcher, new Registration(library, log));
  return watcher;
}

/** Registers the watcher, and restores its files whenever a cleaner or a logout has deleted any. */
async function keepWatching(
  { config: { home }, cleanup, sockets }: DaemonContext,
  watcher: Watcher,
  registration: Registration,
): Promise<void> {
  cleanup.defer(() => registration[Symbol.dispose]());
  await sockets.keep({
    listPaths: () => [...watcher.listFiles(), softHsmLink(home), ...registration.listFiles()],
    open: async () => {
      const socket = restoreWatchFolder(home, watcher.socket);
      await watcher.restore(socket);
      linkWatchSocket(home, socket);
      registration.write(socket);
    },
  });
}
