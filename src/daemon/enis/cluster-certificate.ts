// The certificate that a cluster's ENIs present. Keyspan issues only the default cluster's.
import { X509Certificate } from 'node:crypto';
import { allEnis, type Block } from '../../cluster/records/eni-addresses.js';
import type { Secrets } from '../../cluster/records/secrets.js';
import { RunningCluster } from '../../cluster/running-cluster.js';
import type { ServedCluster } from '../../cluster/served-cluster.js';
import { certifyCluster, privateKeyPem } from '../../cluster/trust/certificates.js';
import { isCurrent } from '../../cluster/trust/client-chain.js';
import { wipe } from '../../core/bytes.js';
import { deriveSpki } from '../../core/cryptography/spki.js';
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { parseAddress } from '../../settings/setting-types.js';
import type { TlsIdentity } from '../../websocket/eni-listener.js';
import type { DaemonConfig } from '../config.js';
import { listServerNames } from '../server-certificates.js';

/**
 * Loads the TLS key and certificate for a cluster's ENIs, which the leader creates if they are
 * missing. The key is stored in the HSMs and loaded into the daemon's memory.
 * @param names for a new certificate
 */
export async function loadClusterTls(
  cluster: ServedCluster,
  secrets: Secrets,
  names: readonly string[],
): Promise<TlsIdentity> {
  if (cluster.record.clusterKey === null && cluster instanceof RunningCluster) {
    const clusterKey = await cluster.makeClusterKey('P-256');
    await cluster.changeRecord((record) => ({ ...record, clusterKey }));
  }
  const { clusterKey } = cluster.record;
  if (clusterKey === null) throw new KeyspanError('KeyspanRefused', 'the cluster has no key');
  const privateKey = await cluster.clusterKey(clusterKey);
  try {
    const cert =
      cluster.record.certificate ??
      (await certify(cluster, secrets, deriveSpki(privateKey), names));
    const { certificate: clientCa } = await secrets.authority('clients');
    return { key: privateKeyPem(privateKey), cert, clientCa };
  } finally {
    wipe(privateKey);
  }
}

/** Lists this machine's names, and the addresses of all HSMs, including those added later. */
export function listClusterNames(config: DaemonConfig, block: Block): string[] {
  const names = [...listServerNames(config), ...allEnis(block).map(({ ip }) => ip)];
  if (block.mode === 'ports') names.push(...listServerNames({ ...config, bind: block.bind }));
  const advertised = config.advertise && parseAddress(config.advertise)?.host;
  if (advertised) names.push(advertised);
  return [...new Set(names.map(normalizeName))];
}

/**
 * Issues the default cluster's certificate again, with the same key and CA, if its names or dates
 * no longer fit.
 * @param options.keepsOthers whether further names stay, because they may be other machines'
 */
export async function renewCertificate(
  cluster: RunningCluster | undefined,
  secrets: Secrets,
  { names, keepsOthers }: { readonly names: readonly string[]; readonly keepsOthers: boolean },
): Promise<void> {
  if (!cluster?.record.certificate) return;
  const certificate = new X509Certificate(cluster.record.certificate);
  const present = readNames(certificate);
  const all = new Set([cluster.id, ...names, ...(keepsOthers ? present : [])]);
  const wanted = [...all].slice(0, LIMITS.cluster_certificate_names_max);
  const hasNames = present.toSorted().join() === wanted.toSorted().join();
  const now = Date.now();
  const staysValid =
    isCurrent(certificate, now) &&
    isCurrent(certificate, now + LIMITS.cluster_certificate_renewal_ms);
  if (hasNames && staysValid) return;
  const spki = certificate.publicKey.export({ format: 'der', type: 'spki' });
  await certify(cluster, secrets, spki, wanted);
}

async function certify(
  cluster: ServedCluster,
  secrets: Secrets,
  spki: Uint8Array,
  names: readonly string[],
): Promise<string> {
  if (!(cluster instanceof RunningCluster)) {
    throw new KeyspanError('KeyspanRefused', 'the leader has not created the certificate yet');
  }
  const operator = await secrets.authority('operator');
  const certificate = certifyCluster({ operator, cluster: cluster.id, spki, names });
  const trustAnchor = operator.certificate;
  await cluster.changeRecord((record) => ({ ...record, certificate, trustAnchor }));
  return certificate;
}

const readNames = ({ subjectAltName = '' }: X509Certificate): string[] =>
  Array.from(subjectAltName.matchAll(/(?:DNS|IP Address):([^,]+)/g), ([, name = '']) =>
    normalizeName(name),
  );

/** An IPv6 address has many spellings, of which the URL parser returns the shortest. */
function normalizeName(name: string): string {
  const url = `https://[${name}]`;
  return URL.canParse(url) ? new URL(url).hostname.slice(1, -1) : name.toLowerCase();
}
