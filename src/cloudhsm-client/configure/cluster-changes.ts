// Applies the options of a configure tool to one cluster of its file.
import { statSync } from 'node:fs';
import { tryOr } from '../../core/fallback.js';
import { LIMITS } from '../../core/limits.js';
import { FileError, readInputFile } from '../../core/text/input-file.js';
import { readCertificates, readPrivateKey } from '../../core/text/input-keys.js';
import { adviseOnPath } from '../../core/text/typed-paths.js';
import { usageError } from '../cli/context.js';
import { toServers, type ClusterConfig } from '../config-file.js';
import type { ConfigureOptions } from './configure-options.js';
import { InstallationLink } from '../installation-link.js';
import type { Layout } from '../layout.js';

/** AWS's own API, which a script may name and which knows nothing about Keyspan's clusters. */
const isAws = (endpoint: string): boolean =>
  /\.(?:amazonaws\.com(?:\.cn)?|api\.aws)\.?$/.test(new URL(endpoint).hostname);

/** Leaves out the fields of options that were not given. */
export const definedFields = <T extends object>(
  fields: T,
): { [K in keyof T]?: NonNullable<T[K]> } =>
  Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined)) as object;

const readSwitch = (on: true | undefined, off: true | undefined): boolean | undefined =>
  on ?? (off && false);

/** @throws KeyspanError KeyspanUsage; KeyspanConnection if the installation does not answer */
export async function changeCluster(
  layout: Layout,
  before: ClusterConfig,
  given: ConfigureOptions,
): Promise<ClusterConfig> {
  checkCombinations(given);
  const options = {
    ...before.options,
    ...definedFields({
      disable_key_availability_check: readSwitch(
        given.disableKeyAvailabilityCheck,
        given.enableKeyAvailabilityCheck,
      ),
      validate_key_at_init: readSwitch(
        given.enableValidateKeyAtInit,
        given.disableValidateKeyAtInit,
      ),
      enable_certificate_storage: readSwitch(
        given.enableCertificateStorage,
        given.disableCertificateStorage,
      ),
      enable_ecdh_without_kdf: readSwitch(given.enableEcdhWithoutKdf, given.disableEcdhWithoutKdf),
      enable_ecdsa_with_weak_hash: readSwitch(
        given.enableEcdsaWithWeakHashFunction,
        given.disableEcdsaWithWeakHashFunction,
      ),
      enable_clear_key_extraction_in_software: readSwitch(
        given.enableClearKeyExtractionInSoftware,
        given.disableClearKeyExtractionInSoftware,
      ),
      default_retry_mode: given.defaultRetryMode,
    }),
  };
  return {
    ...(await changeHsms(layout, before, given)),
    ...definedFields({
      hsm_ca_file: given.hsmCaCert,
      client_cert_hsm_tls_path: given.clientCertHsmTlsFile,
      client_key_hsm_tls_path: given.clientKeyHsmTlsFile,
      client_cert_path: given.serverClientCertFile,
      client_key_path: given.serverClientKeyFile,
    }),
    ...(Object.keys(options).length > 0 && { options }),
  };
}

/** Says what the options will not do here, and why their files will fail when they are used. */
export function listCaveats(given: ConfigureOptions): string[] {
  const caveats = [
    given.endpoint &&
      isAws(given.endpoint) &&
      `--endpoint names AWS, so Keyspan was asked instead.`,
    given.disableValidateKeyAtInit &&
      '--disable-validate-key-at-init has no effect: Keyspan always checks a key at the start.',
    given.serverClientCertFile &&
      '--server-client-cert-file has no effect, because Keyspan has one layer of TLS. For mutual ' +
        'TLS, use --client-cert-hsm-tls-file.',
    findFileProblem(given.hsmCaCert, readCertificates),
    findFileProblem(given.clientCertHsmTlsFile, readCertificates),
    findFileProblem(given.clientKeyHsmTlsFile, readPrivateKey),
  ];
  return caveats.flatMap((caveat) => caveat || []);
}

/** A file may be created later, or be readable only by the service that will use it. */
function findFileProblem(
  path: string | undefined,
  read: (bytes: Buffer) => unknown,
): string | undefined {
  if (path === undefined) return undefined;
  // reading a pipe would block, or take what is meant for the application
  const isFile = tryOr(() => statSync(path).isFile(), false);
  if (!isFile && adviseOnPath(path) === undefined) return undefined;
  try {
    readInputFile(path, LIMITS.certificate_file_max_bytes, read);
    return undefined;
  } catch (error) {
    return isFile && error instanceof FileError ? undefined : `${(error as Error).message}.`;
  }
}

function checkCombinations(given: ConfigureOptions): void {
  if (!given.clientCertHsmTlsFile !== !given.clientKeyHsmTlsFile) {
    throw usageError('--client-cert-hsm-tls-file and --client-key-hsm-tls-file go together');
  }
  if (!given.serverClientCertFile !== !given.serverClientKeyFile) {
    throw usageError('--server-client-cert-file and --server-client-key-file go together');
  }
  if (given.clusterId === undefined && (given.region ?? given.endpoint) !== undefined) {
    throw usageError('--region and --endpoint need --cluster-id');
  }
}

/** Addresses alone are stored unchecked, as AWS does, so that an image can be built in advance. */
async function changeHsms(
  layout: Layout,
  before: ClusterConfig,
  { a: addresses, clusterId, region, endpoint: given, hsmCaCert }: ConfigureOptions,
): Promise<ClusterConfig> {
  const { cluster_id: _id, keyspan_endpoint: _endpoint, ...rest } = before;
  if (clusterId === undefined)
    return addresses ? { ...rest, servers: toServers(addresses) } : before;
  const endpoint = given === undefined || isAws(given) ? undefined : given;
  const link = new InstallationLink(layout, endpoint);
  const found = await link.find({ clusterId }, hsmCaCert ?? before.hsm_ca_file);
  if (!found || (region ?? found.region) !== found.region) {
    const where = region === undefined ? link.name : `${region} of ${link.name}`;
    throw usageError(`There is no cluster ${clusterId} with HSMs in ${where}`);
  }
  const stranger = addresses?.find((address) => !found.addresses.includes(address));
  if (stranger) throw usageError(`No HSM of ${clusterId} has the address ${stranger}`);
  const servers = toServers(addresses ?? found.addresses);
  return {
    ...rest,
    cluster_id: clusterId,
    ...definedFields({ keyspan_endpoint: endpoint }),
    servers,
  };
}
