// What the components differ in. All of them have a configure tool, a configuration file and a log.
import type { Environment } from '../core/processes/environment.js';
import type { Switch } from './configure/configure-options.js';
import type { InstallOptions } from './install-options.js';
import type { ClientFiles } from './installed-files.js';
import type { Component, Layout } from './layout.js';
import { linkIntoOpenSsl, listOpenSslFiles } from './openssl.js';

export interface ComponentSpec {
  /** the options that only some configure tools have */
  readonly switches: readonly Switch[];
  readonly takesSeveralClusters?: true;
  /** where it gets a copy of the module, whose name tells `connection/bridge.c` the component */
  readonly library?: string;
  /** matches the installed files that applications load */
  readonly loaded?: RegExp;
  /**
   * The files that it adds to `install`.
   * @throws KeyspanError KeyspanConfig to say what is missing; the rest is installed all the same
   */
  readonly files?: (layout: Layout, options: InstallOptions) => Promise<ClientFiles>;
  /** The variables that it adds to `--cloudhsm`. */
  readonly variables?: (layout: Layout, env: Environment) => Promise<Record<string, string>>;
}

export const COMPONENTS: Readonly<Record<Component, ComponentSpec>> = {
  cli: {
    switches: [],
    takesSeveralClusters: true,
  },
  pkcs11: {
    switches: ['certificate-storage', 'ecdh-without-kdf'],
    takesSeveralClusters: true,
    library: 'lib/libcloudhsm_pkcs11.so',
    loaded: /_pkcs11\.so$/,
    files: async () => (await import('./vendor-header.js')).listHeaders(),
  },
  jce: {
    switches: ['clear-key-extraction-in-software', 'ecdh-without-kdf'],
    loaded: /\.jar$/,
    files: async (_, { jceVersion }) => (await import('./jar.js')).listJarFiles(jceVersion),
  },
  dyn: {
    switches: [],
    library: 'libexec/libkeyspan_dyn.so',
    loaded: /_(?:dyn|engine)\.so$/,
    files: (layout) => listOpenSslFiles('engine', layout),
    variables: (layout, env) => linkIntoOpenSsl('engine', layout, env),
  },
  'openssl-provider': {
    switches: [],
    library: 'libexec/libkeyspan_openssl-provider.so',
    loaded: /provider\.so$/,
    files: (layout) => listOpenSslFiles('provider', layout),
    variables: (layout, env) => linkIntoOpenSsl('provider', layout, env),
  },
};
