import { existsSync } from 'node:fs';
import { dirname } from 'node:path';
import type { ClusterSet } from '../../cluster/clusters.js';
import { shownState } from '../../cluster/records/cluster-states.js';
import { USERS } from '../../cluster/records/new-cluster.js';
import { locateRuntime } from '../../core/files/runtime-folder.js';
import { P11Endpoint } from '../../pkcs11/server/endpoint.js';
import { withShownPassword } from '../../cluster/users/actions/user-change.js';
import type { OperatorHandlers } from '../../operator/server.js';
import { selectCluster } from '../../operator/cluster-actions.js';
import { tokenTurns } from '../../operator/token-actions.js';
import type { Slot } from '../../pkcs11/server/application.js';
import type { Tracer } from '../../pkcs11/trace/tracer.js';
import type { DefaultToken } from '../../protocol/keyspan/operator.js';
import type { DaemonConfig } from '../config.js';
import type { DaemonContext } from '../context.js';
import { getPkcs11SocketPath, openGroupFolder } from './group-socket.js';
import { SeededTokens } from '../../operator/seeds/seeded-tokens.js';
import { changeTokenPin, importIntoToken, showToken } from './show-token.js';
import { watchSoftHsm, type WatchedClusters } from './softhsm-watch.js';
import { isUsable } from '../../protocol/cloudhsm/usable-states.js';

export interface Pkcs11Services {
  readonly endpoint: P11Endpoint;
  readonly listApplications: P11Endpoint['listApplications'];
  readonly tracer: Tracer;
  readonly tokens: SeededTokens;
  readonly handlers: ReturnType<typeof tokenContentHandlers>;
}

/** Opens the PKCS #11 endpoint, with a slot for each cluster in the ACTIVE state. */
export async function openPkcs11(
  context: DaemonContext,
  watched: WatchedClusters,
  tracer: Tracer,
): Promise<Pkcs11Services> {
  const { clusters } = watched;
  const { config, secrets, events, log, version } = context;
  const listSlots = numberSlots(context, clusters);
  const endpoint = new P11Endpoint({
    clusters: listSlots,
    observer: tracer,
    faults: context.faults,
    events,
    log,
    version,
    profile: config.pkcs11Profile,
    // a PIN without a user name is allowed, because some programs limit PINs to 32 characters
    defaultUser: ({ record }) =>
      config.pkcs11User ?? (record.origin === 'installation' ? USERS.cryptoUser : undefined),
    changePassword: ({ cluster }, user, change) =>
      withShownPassword({ cluster, secrets }, user, change),
  });
  if (!context.isUnlisted) await keepListening(context, endpoint);
  context.cleanup.use(endpoint);
  const watcher = context.isUnlisted ? undefined : await watchSoftHsm(context, watched, tracer);
  const tokens = new SeededTokens(context, clusters);
  const findDefault = async (id: string | undefined): Promise<DefaultToken | undefined> => {
    if (config.pkcs11Profile === 'softhsm') return await tokens.findDefault();
    const slots = listSlots();
    const wanted = id === undefined ? clusters.own : selectCluster(clusters, id);
    const slot = slots.find(({ cluster }) => cluster === wanted) ?? (id ? undefined : slots[0]);
    return slot && { label: slot.cluster.id, slot: slot.id };
  };
  return {
    endpoint,
    listApplications: () => [
      ...endpoint.listApplications(),
      ...(watcher?.listApplications() ?? []),
    ],
    tracer,
    tokens,
    handlers: tokenContentHandlers(context, { clusters, tokens }, findDefault),
  };
}

async function keepListening(
  { config, sockets }: DaemonContext,
  endpoint: P11Endpoint,
): Promise<void> {
  await sockets.keep({
    listPaths: () => [getPkcs11SocketPath(config), locateRuntime(config.home).pkcs11Socket],
    open: () => listenLocally(endpoint, config),
  });
}

async function listenLocally(endpoint: P11Endpoint, config: DaemonConfig): Promise<void> {
  const { home, pkcs11Group } = config;
  const path = getPkcs11SocketPath(config);
  if (pkcs11Group !== undefined && !existsSync(dirname(path))) openGroupFolder(config);
  await endpoint.listen(path, pkcs11Group && locateRuntime(home).pkcs11Socket);
}

function tokenContentHandlers(
  { events }: DaemonContext,
  { clusters, tokens }: { clusters: WatchedClusters['clusters']; tokens: SeededTokens },
  findDefault: (cluster: string | undefined) => Promise<DefaultToken | undefined>,
) {
  return {
    TokenDefault: async ({ cluster }) => ({ token: await findDefault(cluster) }),
    TokenShow: (params) => showToken(clusters.all, params),
    TokenImport: async (params) => {
      const imported = await tokenTurns.run(params.serial, () =>
        importIntoToken(clusters.all, params),
      );
      events.operatorEvent({ action: 'token import', target: params.serial });
      return imported;
    },
    TokenChangePin: async (params) => {
      const token = await tokenTurns.run(params.serial, () => changeTokenPin(clusters.all, params));
      tokens.notePin(params.serial, params.newPin);
      events.operatorEvent({ action: 'token change-pin', target: params.serial });
      return token;
    },
  } satisfies Partial<OperatorHandlers>;
}

/** @returns a function that lists the active clusters, each always with the same slot id */
function numberSlots(
  { steady }: DaemonContext,
  clusters: ClusterSet,
): () => Pick<Slot, 'id' | 'cluster'>[] {
  const ids = new Map<string, number>();
  return () =>
    clusters.all
      .filter(({ record }) => isUsable(shownState(record, steady())))
      // applications that take the first slot get the same cluster on every machine
      .sort((a, b) => Number(b === clusters.own) - Number(a === clusters.own))
      .map((cluster) => {
        const id = ids.get(cluster.id) ?? ids.size + 1;
        ids.set(cluster.id, id);
        return { id, cluster };
      });
}
