import { createPrivateKey } from 'node:crypto';
import { hostname, networkInterfaces } from 'node:os';
import { wipe } from '../core/bytes.js';
import { KeyspanError } from '../core/errors.js';
import { isWildcardAddress } from '../core/system/server.js';
import type { Eni } from '../cluster/records/eni-addresses.js';
import { RunningCluster } from '../cluster/running-cluster.js';
import type { ServedCluster } from '../cluster/served-cluster.js';
import type { Secrets } from '../cluster/records/secrets.js';
import { certifyCluster, certifyServer, privateKeyPem } from '../cluster/trust/certificates.js';
import type { ServerIdentity } from '../aws/endpoint/listener.js';
import type { TlsIdentity } from '../websocket/eni-listener.js';
import type { DaemonConfig } from './config.js';

/**
 * Loads the TLS key and certificate for a cluster's ENIs, which the leader creates if they are
 * missing. The key is stored in the HSMs and loaded into the daemon's memory. The operator's CA
 * signs the certificate.
 */
export async function loadClusterTls(
  cluster: ServedCluster,
  secrets: Secrets,
  enis: readonly Eni[],
): Promise<TlsIdentity> {
  if (cluster.record.clusterKey === null && cluster instanceof RunningCluster) {
    const clusterKey = await cluster.makeClusterKey('P-256');
    await cluster.changeRecord((record) => ({ ...record, clusterKey }));
  }
  const { clusterKey } = cluster.record;
  if (clusterKey === null) throw new KeyspanError('KeyspanRefused', 'the cluster has no key');
  const privateKey = await cluster.clusterKey(clusterKey);
  try {
    const certificate =
      cluster.record.certificate ?? (await certify(cluster, secrets, { privateKey, enis }));
    const { certificate: clientCa } = await secrets.authority('clients');
    const key = createPrivateKey({ key: Buffer.from(privateKey), format: 'der', type: 'pkcs8' });
    return {
      key: key.export({ format: 'pem', type: 'pkcs8' }).toString(),
      cert: certificate,
      clientCa,
    };
  } finally {
    wipe(privateKey);
  }
}

/**
 * Signs the certificate of the default cluster. For other clusters, their operators do
 * this.
 */
async function certify(
  cluster: ServedCluster,
  secrets: Secrets,
  subject: { privateKey: Uint8Array; enis: readonly Eni[] },
): Promise<string> {
  if (!(cluster instanceof RunningCluster))
    throw new KeyspanError('KeyspanRefused', 'the leader has not created the certificate yet');
  const operator = await secrets.authority('operator');
  const certificate = certifyCluster({
    operator,
    cluster: cluster.id,
    privateKey: subject.privateKey,
    // includes the addresses of HSMs that may be added later
    addresses: [...new Set(subject.enis.map(({ ip }) => ip))],
  });
  const trustAnchor = operator.certificate;
  await cluster.changeRecord((record) => ({ ...record, certificate, trustAnchor }));
  return certificate;
}

export type ServerNames = Pick<DaemonConfig, 'bind' | 'names' | 'xksHostname'>;

/**
 * Creates the TLS identity of the AWS endpoint and the XKS proxy. It is new on each start and
 * signed by the installation's CA.
 */
export async function newServerIdentity(
  config: ServerNames,
  secrets: Pick<Secrets, 'authority'>,
): Promise<ServerIdentity> {
  const operator = await secrets.authority('operator');
  const { certificate, privateKey } = certifyServer({ operator, names: listServerNames(config) });
  try {
    return { cert: certificate, key: privateKeyPem(privateKey) };
  } finally {
    wipe(operator.privateKey, privateKey);
  }
}

/** Lists the names and addresses that clients may use to reach this machine. */
function listServerNames({
  bind,
  names,
  xksHostname,
}: ServerNames): readonly [string, ...string[]] {
  const first = xksHostname ?? 'localhost';
  const addresses = Object.values(networkInterfaces()).flatMap((list = []) =>
    list.map(({ address }) => address),
  );
  const others = isWildcardAddress(bind) ? [hostname(), ...addresses] : [bind];
  return [first, ...new Set(['localhost', '127.0.0.1', '::1', ...names, ...others])].filter(
    (name, at, all) => all.indexOf(name) === at,
  ) as [string, ...string[]];
}
