// Finds out how to reach a cluster: from a client folder, or from the variables of `keyspan env`.
import { KeyspanError } from '../../core/errors.js';
import { withKind } from '../../core/errors/detail.js';
import { LIMITS } from '../../core/limits.js';
import { readVariable } from '../../core/processes/environment.js';
import { readInputFile } from '../../core/text/input-file.js';
import { readCertificatesPem, readPrivateKeyPem } from '../../core/text/input-keys.js';
import { formatClusterUrl, readClientFolder, type ClientFolder } from './client-folder.js';
import { downloadAddresses, downloadTrustAnchor } from './public-files.js';

/** Certificates and the key are in PEM. */
export interface ClusterAccess {
  readonly endpoints: readonly string[];
  readonly tunnel?: string;
  readonly ca: string;
  readonly certificate: string;
  readonly privateKey: string;
}

/**
 * @param id by default the default cluster
 * @throws KeyspanError KeyspanUsage or KeyspanRefused if there is no such cluster to connect to;
 * KeyspanConnection
 */
export async function findFolderAccess(
  folder: ClientFolder,
  id = folder.cluster,
): Promise<ClusterAccess> {
  const { tunnel, certificate, privateKey } = folder;
  if (id === undefined) {
    const message = `The installation at ${tunnel} has no default cluster, so name a cluster.`;
    throw new KeyspanError('KeyspanUsage', message);
  }
  const { region, ca } = id === folder.cluster ? folder : await lookUpCluster(folder, id);
  return { endpoints: [formatClusterUrl({ id, region })], tunnel, ca, certificate, privateKey };
}

/**
 * Chooses the cluster through which a client folder calls KMS if there is no default cluster: an
 * initialized one, preferably of that region.
 * @param given by default the installation's region
 * @returns undefined if there is a default cluster, or no other
 * @throws KeyspanError KeyspanConfig, KeyspanConnection
 */
export async function findKmsEntry(
  path: string,
  given: string | undefined,
): Promise<{ readonly cluster: string; readonly region: string } | undefined> {
  const folder = readClientFolder(path);
  if (folder.cluster !== undefined) return undefined;
  const region = given ?? folder.region;
  const { hsms } = await downloadAddresses(folder.tunnel);
  const preferred = hsms.filter((hsm) => hsm.region === region);
  for (const cluster of new Set([...preferred, ...hsms].map((hsm) => hsm.cluster))) {
    if ((await downloadTrustAnchor(folder, cluster)) !== undefined) return { cluster, region };
  }
  return undefined;
}

async function lookUpCluster(
  folder: ClientFolder,
  id: string,
): Promise<{ region: string; ca: string }> {
  const { hsms } = await downloadAddresses(folder.tunnel);
  const region = hsms.find(({ cluster }) => cluster === id)?.region;
  if (region === undefined) {
    throw new KeyspanError(
      'KeyspanUsage',
      `there is no cluster ${id} with HSMs at ${folder.tunnel}`,
      withKind('unknown-cluster'),
    );
  }
  const ca = await downloadTrustAnchor(folder, id);
  if (ca !== undefined) return { region, ca };
  throw new KeyspanError(
    'KeyspanRefused',
    `${id} is not initialized, so it accepts no clients.`,
    withKind('cluster-state'),
  );
}

/** A URL without a path gets that of the usual endpoints, which names their region. */
export function completePaths(urls: readonly string[], usual: string | undefined): string[] {
  const path = /\/v1\/[a-z0-9-]+/.exec(usual ?? '')?.[0];
  return urls.map((url) => (path ? url.replace(/^(wss:\/\/[^/?#]+)\/?$/i, `$1${path}`) : url));
}

/**
 * @param urls replace the endpoints of the environment
 * @throws KeyspanError KeyspanUsage if a variable is missing, KeyspanConfig if its file is
 */
export const readVariableAccess = (urls?: readonly string[]): ClusterAccess => ({
  endpoints: urls
    ? completePaths(urls, readVariable('KEYSPAN_ENDPOINTS'))
    : readVariableEndpoints(),
  ca: readPemFile(requireVariable('KEYSPAN_CA')),
  certificate: readPemFile(requireVariable('KEYSPAN_CERTIFICATE')),
  privateKey: readPemFile(requireVariable('KEYSPAN_PRIVATE_KEY'), readPrivateKeyPem),
});

const readVariableEndpoints = (): readonly string[] =>
  requireVariable('KEYSPAN_ENDPOINTS')
    .split(',')
    .map((endpoint) => endpoint.trim());

function requireVariable(name: string): string {
  const value = readVariable(name);
  if (value !== undefined) return value;
  const message = `${name} is not set. Set the variables of keyspan env, or KEYSPAN_CLIENT_DIR.`;
  throw new KeyspanError('KeyspanUsage', message);
}

/** @throws KeyspanError KeyspanConfig */
export function readPemFile(path: string, read = readCertificatesPem): string {
  try {
    return readInputFile(path, LIMITS.certificate_file_max_bytes, read);
  } catch (cause) {
    throw new KeyspanError('KeyspanConfig', (cause as Error).message, { cause });
  }
}
