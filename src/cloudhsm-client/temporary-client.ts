import { chmodSync } from 'node:fs';
import type { Environment } from '../core/processes/environment.js';
import type { EphemeralInstallation } from '../installation/ephemeral-installation.js';
import { Layout } from './layout.js';

/**
 * Installs AWS's client if the installation was started with it. Call it only once.
 * @returns the variables that it adds to `env`
 */
export async function installTemporaryClient(
  { clientPrefix, home }: Pick<EphemeralInstallation, 'clientPrefix' | 'home'>,
  env: Environment,
): Promise<Record<string, string>> {
  if (clientPrefix === undefined) return {};
  const { prepareClient } = await import('./ready-client.js');
  // it holds no secret, and a server's workers may run as another user
  chmodSync(clientPrefix, 0o755);
  return await prepareClient(new Layout(clientPrefix, { isTemporary: true }), home, env);
}
