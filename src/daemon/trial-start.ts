import { existsSync } from 'node:fs';
import { KNOWN_ACCESS_KEY } from '../auth/callers/access-keys.js';
import { objectToAwsEndpoint } from '../auth/remote-access.js';
import { canListen } from '../cluster/records/eni-addresses.js';
import { KeyspanError } from '../core/errors.js';
import type { DaemonConfig } from './config.js';
import { readAttestationRoots } from './kms/attestation-roots.js';
import { loadKey, prepareSeed } from './open-home.js';
import { locatePkcs11Port } from './pkcs11/port.js';
import { readCaSetting, readIdentity } from './xks/tls.js';

/**
 * Reads the files that a start would read, and tries its addresses. It changes nothing, because the
 * home's daemon is still running. `keyspan restart` does this before it stops that daemon.
 * @throws KeyspanError KeyspanConfig
 */
export async function tryStart(config: DaemonConfig): Promise<void> {
  const { installationKey } = config.home;
  // loading a missing key would create another
  if (!existsSync(installationKey)) {
    throw new KeyspanError('KeyspanConfig', `The installation key ${installationKey} is missing.`);
  }
  await loadKey(config);
  await prepareSeed(config);
  await locatePkcs11Port(config);
  if (usesBind(config)) await requireAddress(config.bind);
  readAttestationRoots(config.attestationRoots);
  readIdentity('keyStore', config.keyStoreCertificate, config.keyStorePrivateKey);
  if (config.keyStoreCa !== undefined) readCaSetting('keyStoreCa', config.keyStoreCa);
  if (config.xksPort === undefined) return;
  readIdentity('xks', config.xksCertificate, config.xksPrivateKey);
  if (config.xksClientCa !== undefined) readCaSetting('xksClientCa', config.xksClientCa);
}

/** A start can do without `bind` if it has nothing to offer there. */
function usesBind(config: DaemonConfig): boolean {
  const { stored, xksPort, pkcs11Port } = config;
  if (stored?.eniMode === 'ports') return true;
  return xksPort !== undefined || pkcs11Port !== undefined || servesAwsOnBind(config);
}

function servesAwsOnBind(config: DaemonConfig): boolean {
  const { accessKey, stored } = config;
  if (!accessKey && stored?.hasOwnKey) return true;
  const { secretAccessKey } = accessKey ?? KNOWN_ACCESS_KEY;
  return objectToAwsEndpoint(config, secretAccessKey) === undefined;
}

/** @throws KeyspanError KeyspanConfig */
async function requireAddress(address: string): Promise<void> {
  if (await canListen({ ip: address, port: 0 })) return;
  const message =
    `Cannot listen on ${address}, which is not an address of this machine. ` +
    'Choose another with --bind.';
  throw new KeyspanError('KeyspanConfig', message);
}
