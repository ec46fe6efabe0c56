import type { Secrets } from '../../cluster/records/secrets.js';
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { readInputFile } from '../../core/text/input-file.js';
import {
  readCertificates,
  readCertificatesPem,
  readPrivateKey,
  toTlsIdentity,
} from '../../core/text/input-keys.js';
import type { XksTls } from '../../aws/xks-proxy/server.js';
import type { DaemonConfig } from '../config.js';
import { newServerIdentity, type ServerNames } from '../server-certificates.js';

type Settings = ServerNames &
  Pick<DaemonConfig, 'xksCertificate' | 'xksPrivateKey' | 'xksClientCa' | 'xksClientName'>;

/**
 * Loads the XKS proxy's TLS identity: the one that the operator configured, or else a new one on
 * each start, signed by the installation's CA.
 * @throws KeyspanError KeyspanConfig for an unusable file
 */
export async function loadXksTls(
  config: Settings,
  secrets: Pick<Secrets, 'authority'>,
): Promise<XksTls> {
  const { xksClientCa, xksClientName: commonName } = config;
  if (commonName !== undefined && xksClientCa === undefined) {
    throw new KeyspanError('KeyspanConfig', 'The setting xksClientName needs xksClientCa.');
  }
  const { xksCertificate, xksPrivateKey } = config;
  const given = readIdentity('xks', xksCertificate, xksPrivateKey);
  const identity = given ?? (await newServerIdentity(config, secrets));
  if (xksClientCa === undefined) return identity;
  return { ...identity, clients: { ca: readCaSetting('xksClientCa', xksClientCa), commonName } };
}

/** These settings still work, but AWS KMS no longer supports mutual TLS with a proxy. */
export function warnOfMutualTls(
  config: Pick<DaemonConfig, 'xksClientCa' | 'keyStoreCertificate'>,
): string[] {
  const warnings: string[] = [];
  if (config.xksClientCa !== undefined) {
    warnings.push(
      'Warning: AWS KMS has no client certificate, so it cannot reach the XKS proxy while ' +
        'xksClientCa is set.',
    );
  }
  if (config.keyStoreCertificate !== undefined) {
    warnings.push(
      'Warning: AWS KMS has no client certificate, so a proxy that needs keyStoreCertificate ' +
        'will not work on AWS.',
    );
  }
  return warnings;
}

/**
 * Reads the certificate and private key from the two settings whose names begin with `owner`.
 * @throws KeyspanError KeyspanConfig for an unusable file
 */
export function readIdentity(
  owner: 'xks' | 'keyStore',
  certificate: string | undefined,
  privateKey: string | undefined,
): { readonly cert: string; readonly key: string } | undefined {
  if (certificate === undefined || privateKey === undefined) return undefined;
  const identity = toTlsIdentity(
    readSetting(`${owner}Certificate`, certificate, readCertificates),
    readSetting(`${owner}PrivateKey`, privateKey, readPrivateKey),
  );
  if (identity) return identity;
  const message = `The private key in ${owner}PrivateKey does not match ${owner}Certificate.`;
  throw new KeyspanError('KeyspanConfig', message);
}

/**
 * The certificates of a setting's file, in PEM.
 * @throws KeyspanError KeyspanConfig for a file without a certificate
 */
export const readCaSetting = (setting: string, path: string): string =>
  readSetting(setting, path, readCertificatesPem);

function readSetting<T>(setting: string, path: string, read: (bytes: Buffer) => T): T {
  try {
    return readInputFile(path, LIMITS.certificate_file_max_bytes, read);
  } catch (cause) {
    const message = `The setting ${setting} cannot be used. ${(cause as Error).message}`;
    throw new KeyspanError('KeyspanConfig', message, { cause });
  }
}
