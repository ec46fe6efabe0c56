import { join } from 'node:path';
import { expect } from 'vitest';
import { Layout, type Component } from '../../../src/cloudhsm-client/layout.js';
import { prepareClient } from '../../../src/cloudhsm-client/ready-client.js';
import { runTool } from '../../../src/cloudhsm-client/tools.js';
import type { Home } from '../../../src/core/home-paths.js';
import { keyspan } from '../daemon/command.js';
import { isArchiveTested } from '../daemon/tested-copy.js';

export interface InstalledClient {
  readonly layout: Layout;
  readonly user: string;
  readonly password: string;
  /** `user:password` */
  readonly pin: string;
  /** the variables that `keyspan run --cloudhsm` adds */
  readonly env: Readonly<Record<string, string>>;
  /** Runs a component's configure tool, which must succeed. */
  readonly configure: (component: Component, ...args: string[]) => Promise<void>;
}

/**
 * Installs AWS's client layout in a daemon's home, with every component configured for the default
 * cluster. Token keys need two HSMs, or `--disable-key-availability-check`.
 */
export async function installClient({ home }: { readonly home: Home }): Promise<InstalledClient> {
  const layout = new Layout(join(home.root, 'cloudhsm'));
  const env = await prepareClient(layout, home, process.env);
  if (isArchiveTested()) {
    // replaces the checkout's programs and libraries, and keeps the configuration
    const words = ['cloudhsm-client', 'install', '--prefix', layout.prefix];
    expect(await keyspan(words, { home: home.root })).toMatchObject({ code: 0 });
  }
  const { HSM_USER: user = '', HSM_PASSWORD: password = '', CLOUDHSM_PIN: pin = '' } = env;
  const configure = async (component: Component, ...args: string[]): Promise<void> => {
    expect(await runTool(layout.prefix, `configure-${component}`, args)).toBe(0);
  };
  return { layout, user, password, pin, env, configure };
}
