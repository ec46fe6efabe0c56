// A JVM cannot change its environment, so the JCE provider is set up by system properties.
import { mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import type { Home } from '../core/home-paths.js';
import { Layout } from './layout.js';
import { installConfigured } from './ready-client.js';

export interface JceClient extends Disposable {
  /** with these, `new CloudHsmProvider()` connects to the default cluster and logs in */
  readonly properties: Readonly<Record<string, string>>;
}

/**
 * Installs what the provider needs in a folder of its own. It lies in the home, so a temporary
 * installation removes it even if this process is killed.
 * @throws KeyspanError KeyspanUsage if there is no default cluster
 */
export async function openJceClient(home: Home): Promise<JceClient> {
  const prefix = mkdtempSync(join(home.public, 'jce-'));
  const remove = (): void => rmSync(prefix, { recursive: true, force: true });
  try {
    const user = await installConfigured(new Layout(prefix, { isTemporary: true }), home, ['jce']);
    const login = user && { HSM_USER: user.username, HSM_PASSWORD: user.password };
    return {
      properties: { 'keyspan.cloudhsm.prefix': prefix, ...login },
      [Symbol.dispose]: remove,
    };
  } catch (error) {
    remove();
    throw error;
  }
}
