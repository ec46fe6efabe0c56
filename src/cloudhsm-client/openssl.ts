// The OpenSSL engine and provider, which are copies of one build, and the links that OpenSSL needs.
import { accessSync, constants, existsSync, readdirSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { tryOr } from '../core/fallback.js';
import { provideArtifact } from '../native-files/lookup.js';
import { readVariable, type Environment } from '../core/processes/environment.js';
import { writeInstalledFiles, type ClientFiles } from './installed-files.js';
import type { Layout } from './layout.js';
import { askOpenSsl, listModuleFolders } from './openssl-folders.js';

const KINDS = {
  engine: {
    variable: 'OPENSSL_ENGINES',
    option: '-e',
    systemName: 'engines-3',
    folder: 'lib/engines',
  },
  // AWS's guide passes `-provider-path /opt/cloudhsm/lib`
  provider: {
    variable: 'OPENSSL_MODULES',
    option: '-m',
    systemName: 'ossl-modules',
    folder: 'lib',
  },
} as const;
type Kind = keyof typeof KINDS;

const NAME = 'cloudhsm.so';
const nameLibrary = (kind: Kind): string => `lib/libcloudhsm_openssl_${kind}.so`;

/** Like AWS's packages, a client in the usual place is also linked into OpenSSL's own folder. */
export async function listOpenSslFiles(kind: Kind, layout: Layout): Promise<ClientFiles> {
  const content = readFileSync(await provideArtifact('openSsl'));
  const link = { link: layout.path(nameLibrary(kind)) };
  const isUsual = layout.prefix === '/opt/cloudhsm';
  const system = (isUsual && (await askOpenSsl('openssl', KINDS[kind], process.env))?.path) || '';
  const isWritable = tryOr(() => (accessSync(system, constants.W_OK), true), false);
  return {
    [nameLibrary(kind)]: { content, mode: 0o755 },
    [join(KINDS[kind].folder, NAME)]: link,
    ...(isWritable && { [join(system, NAME)]: link }),
  };
}

/**
 * OpenSSL searches only one folder for each kind, so this fills a new one with links to the
 * client's library and to everything that any build of OpenSSL would have found otherwise.
 * @returns the variable that names the folder
 */
export async function linkIntoOpenSsl(
  kind: Kind,
  layout: Layout,
  env: Environment,
): Promise<Record<string, string>> {
  const library = layout.path(nameLibrary(kind));
  if (!existsSync(library)) return {};
  const folder = layout.path(`lib/openssl-${kind}s`);
  const { variable } = KINDS[kind];
  const named = readVariable(variable, env);
  // `keyspan env` asks again for the client of `up --cloudhsm`
  if (existsSync(folder)) return { [variable]: folder };
  const links = new Map([[NAME, library]]);
  for (const usual of named === undefined ? await listModuleFolders(KINDS[kind], env) : [named]) {
    for (const name of tryOr(() => readdirSync(usual), [])) {
      if (!links.has(name)) links.set(name, resolve(usual, name));
    }
  }
  const files = [...links].map(([name, link]) => [join(folder, name), { link }] as const);
  writeInstalledFiles(Object.fromEntries(files), layout);
  return { [variable]: folder };
}
