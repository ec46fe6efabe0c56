import type { Home } from '../core/home-paths.js';
import type { InstallationStatus } from '../protocol/keyspan/operator.js';
import { callOperator } from './operator-client.js';

/** KMS asks a proxy for its health only every two minutes, which is too seldom for a person. */
export async function refreshHealth<S extends InstallationStatus>(
  home: Home,
  status: S,
): Promise<S> {
  if (!status.keyStores?.some(({ health, state }) => health && state === 'CONNECTED'))
    return status;
  await callOperator(home, 'ProxyHealthCheck');
  return { ...status, ...(await callOperator(home, 'Status')) };
}
