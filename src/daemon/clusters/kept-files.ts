// The clusters' files in the temporary folder, which the daemon restores if they are deleted.
import type { ClusterSet } from '../../cluster/clusters.js';
import { Reservations } from '../../cluster/records/address-reservations.js';
import { getHsmSocket } from '../../cluster/startup/launch.js';
import type { DaemonContext } from '../context.js';

/** A daemon opens its clusters each time that it becomes the leader, but has only one keeper. */
const kept = new WeakMap<DaemonContext['sockets'], Reservations>();

/** Returns the daemon's reservations of addresses. */
export async function keepReservations({ config, sockets }: DaemonContext): Promise<Reservations> {
  const known = kept.get(sockets);
  if (known) return known;
  const reservations = new Reservations(config.home.secrets);
  kept.set(sockets, reservations);
  await sockets.keep({
    listPaths: () => reservations.listLinks(),
    open: () => Promise.resolve(reservations.restore()),
  });
  return reservations;
}

/** Notices when only the socket of one of this machine's HSMs has been deleted. */
export async function keepHsmSockets(
  { config, sockets }: DaemonContext,
  clusters: ClusterSet,
): Promise<void> {
  await sockets.keep({
    listPaths: () =>
      clusters.all
        .flatMap(({ members }) => members)
        .filter(({ supervisor }) => supervisor.channel && !supervisor.isFar)
        .map(({ id }) => getHsmSocket(config.home, id)),
    // whatever has vanished, the keeper has every HSM open its socket again
    open: () => Promise.resolve(),
  });
}
