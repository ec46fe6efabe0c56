import { hostname } from 'node:os';
import { wipe } from '../core/bytes.js';
import { isWildcardAddress, listOwnAddresses } from '../core/network/server.js';
import type { Secrets } from '../cluster/records/secrets.js';
import { certifyServer, privateKeyPem } from '../cluster/trust/certificates.js';
import type { ServerIdentity } from '../aws/endpoint/connections/listener.js';
import type { DaemonConfig } from './config.js';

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
export function listServerNames({
  bind,
  names,
  xksHostname,
}: ServerNames): readonly [string, ...string[]] {
  const first = xksHostname ?? 'localhost';
  const others = isWildcardAddress(bind) ? [hostname(), ...listOwnAddresses()] : [bind];
  return [first, ...new Set(['localhost', '127.0.0.1', '::1', ...names, ...others])].filter(
    (name, at, all) => all.indexOf(name) === at,
  ) as [string, ...string[]];
}
