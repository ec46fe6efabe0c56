import { existsSync } from 'node:fs';
import { KeyspanError } from '../core/errors.js';
import type { DaemonConfig } from './config.js';
import { readAttestationRoots } from './kms/attestation-roots.js';
import { loadKey, prepareSeed } from './open-home.js';
import { locatePkcs11Port } from './pkcs11/port.js';
import { readCaSetting, readIdentity } from './xks/tls.js';

/**
 * Reads the files that a start would read, and changes nothing, because the home's daemon is still
 * running. `keyspan restart` does this before it stops that daemon.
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
  readAttestationRoots(config.attestationRoots);
  readIdentity('keyStore', config.keyStoreCertificate, config.keyStorePrivateKey);
  if (config.keyStoreCa !== undefined) readCaSetting('keyStoreCa', config.keyStoreCa);
  if (config.xksPort === undefined) return;
  readIdentity('xks', config.xksCertificate, config.xksPrivateKey);
  if (config.xksClientCa !== undefined) readCaSetting('xksClientCa', config.xksClientCa);
}
