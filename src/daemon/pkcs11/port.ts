import { hostname } from 'node:os';
import { KeyspanError } from '../../core/errors.js';
import { resolveAddress } from '../../core/network/resolve-address.js';
import { formatAddress, isLoopback, isWildcardAddress } from '../../core/network/server.js';
import type { P11Endpoint } from '../../pkcs11/server/endpoint.js';
import type { DaemonConfig } from '../config.js';
import { listenOnConfiguredPort } from '../configured-port.js';
import type { DaemonContext } from '../context.js';
import { objectToPkcs11Port } from '../../auth/remote-access.js';

/**
 * Finds where the PKCS #11 port listens, if there is one.
 * @throws KeyspanError KeyspanConfig if other machines could use it without a secret
 */
export async function locatePkcs11Port(
  config: DaemonConfig,
): Promise<{ host: string; port: number } | undefined> {
  const { pkcs11Port: port, bind } = config;
  if (port === undefined) return undefined;
  const host = await resolveAddress(bind);
  const objection = isLoopback(host) ? undefined : objectToPkcs11Port(config, bind);
  if (objection !== undefined) throw new KeyspanError('KeyspanConfig', objection);
  return { host, port };
}

/**
 * Opens the PKCS #11 port, if one is configured.
 * @throws KeyspanError KeyspanConfig
 */
export async function openPkcs11Port(context: DaemonContext, endpoint: P11Endpoint): Promise<void> {
  const { config, version, log } = context;
  const at = context.isUnlisted ? undefined : await locatePkcs11Port(config);
  if (!at) return;
  const { P11Port } = await import('../../pkcs11/server/port.js');
  const secret = config.pkcs11Secret;
  const listener = new P11Port({
    version,
    secret,
    log,
    admit: (socket) => endpoint.accept(socket, { peer: socket.remoteAddress ?? 'unknown' }),
  });
  const port = await listenOnConfiguredPort(context, 'pkcs11Port', (wanted) =>
    listener.listen({ ...at, port: wanted }),
  );
  context.cleanup.defer(() => listener[Symbol.dispose]());
  const host = isWildcardAddress(at.host) ? hostname() : at.host;
  context.endpoints.push({
    urls: { pkcs11Address: formatAddress(host, port) },
    listening: () => [{ listener: 'pkcs11', host: at.host, port }],
  });
  if (isLoopback(at.host)) return;
  const who = secret === undefined ? 'without a secret' : 'with the secret';
  log.warn({ bind: config.bind }, `other machines can use the PKCS #11 port ${who}, unencrypted`);
}
