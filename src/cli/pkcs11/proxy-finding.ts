import { readVariable, type Environment } from '../../core/processes/environment.js';
import { referToTroubleshooting } from '../../core/troubleshooting.js';
import { findProxyVariables, isBypassed } from '../../installation/proxy-bypass.js';
import type { InstallationStatus } from '../../protocol/keyspan/operator.js';
import { warning, type Finding } from '../finding.js';

const HOST = '127.0.0.1';

/** Warns of a proxy that is in the way. It omits the proxy's URL, which may hold a password. */
export function diagnoseProxy(status: InstallationStatus | undefined, env: Environment): Finding[] {
  const endpoint = readVariable('AWS_ENDPOINT_URL_KMS', env) ?? env['AWS_ENDPOINT_URL'];
  const usesTls = status?.settings?.['tls'] === true || endpoint?.startsWith('https:');
  const names = findProxyVariables(usesTls ? ['http', 'https'] : ['http'], env);
  if (names.length === 0 || isBypassed(HOST, env)) return [];
  const what = `clients may send requests for ${HOST} to the proxy in ${names.join(' and ')}`;
  const advice = `Add ${HOST} to no_proxy and NO_PROXY, as keyspan env and keyspan run do.`;
  return [warning(what, `${advice} ${referToTroubleshooting('Requests go to a proxy')}`)];
}
