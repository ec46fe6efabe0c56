import type { Socket } from 'node:net';
import type { ServedClusters } from '../../cluster/clusters.js';
import type { EniDataPlane } from '../../cluster/users/actions/data-plane.js';
import type { P11Endpoint } from '../../pkcs11/server/endpoint.js';
import type { DaemonContext } from '../context.js';
import type { ClientServices } from '../kms/kms-services.js';
import { AddressFile } from './address-file.js';
import { CustomerEnis } from './customer-enis.js';
import { InstallationEnis } from './installation-enis.js';
import { listClusterNames } from './cluster-certificate.js';
import { enterTunnel, type TunnelParts } from './tunnel.js';

/** The ENIs of all clusters. */
export interface Enis {
  /** Starts accepting clients on the ENIs of all active HSMs, without waiting for the others. */
  admit(served: ClientServices, pkcs11: P11Endpoint): void;
  /** Waits until the ENIs of the default cluster are open. */
  open(): Promise<void>;
  /** See `enterTunnel`. */
  readonly tunnel: (target: string, socket: Socket) => boolean;
  /** Returns the CA with which a cluster was initialized, in PEM. */
  readonly findTrustAnchor: (cluster: string) => string | undefined;
}

/** Call this before the HSMs start, so that the first active one can supply the TLS key. */
export function prepareEnis(
  context: DaemonContext,
  { clusters, block, changes }: ServedClusters,
  dataPlane: EniDataPlane,
): Enis {
  const { cleanup, endpoints } = context;
  const names = listClusterNames(context.config, block);
  const own = new InstallationEnis({ ...context, cluster: () => clusters.own, names, dataPlane });
  let customers: CustomerEnis | undefined;
  endpoints.push(own);
  changes.on('claimed', () => own.opened?.followCertificate());
  changes.on('hsm', (cluster, hsm, state) => {
    if (cluster === clusters.own?.id) own.changed(hsm, state);
  });
  const addresses = new AddressFile(context.config.home.public, context.log);
  const publish = (): void => addresses.update(clusters.all, context.locateEni);
  if (!context.isUnlisted) {
    changes.on('added', publish).on('hsm', publish);
    publish();
  }
  const admit: Enis['admit'] = (served, pkcs11) => {
    cleanup.use(own).admit({ served, pkcs11 });
    customers = new CustomerEnis({ ...context, clusters, served, dataPlane, pkcs11 });
    endpoints.push(cleanup.use(customers));
    changes.on('claimed', (cluster) => customers?.claimed(cluster));
    changes.on('hsm', (cluster, hsm, state) => customers?.changed(cluster, hsm, state));
  };
  const parts: TunnelParts = {
    ...context,
    clusters,
    names,
    findEnis: (cluster) => (cluster === clusters.own ? own.opened : customers?.find(cluster)),
  };
  return {
    admit,
    open: () => own.open(),
    tunnel: (target, socket) => enterTunnel(parts, target, socket),
    findTrustAnchor: (id) => clusters.get(id)?.record.trustAnchor ?? undefined,
  };
}
