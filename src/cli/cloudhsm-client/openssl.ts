// The OpenSSL engine and provider, which are copies of one build, and the links that OpenSSL needs.
import { execFile } from 'node:child_process';
import { accessSync, constants, existsSync, readdirSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { tryOr } from '../../core/fallback.js';
import { LIMITS } from '../../core/limits.js';
import { provideArtifact } from '../../core/native/lookup.js';
import { readVariable, type Environment } from '../../core/system/environment.js';
import { writeClientFile, type ClientFiles } from './installed-files.js';
import type { Layout } from './layout.js';

const KINDS = {
  engine: { variable: 'OPENSSL_ENGINES', option: '-e', folder: 'lib/engines' },
  // AWS's guide passes `-provider-path /opt/cloudhsm/lib`
  provider: { variable: 'OPENSSL_MODULES', option: '-m', folder: 'lib' },
} as const;
type Kind = keyof typeof KINDS;

const NAME = 'cloudhsm.so';
const nameLibrary = (kind: Kind): string => `lib/libcloudhsm_openssl_${kind}.so`;

/** Like AWS's packages, a client in the usual place is also linked into OpenSSL's own folder. */
export async function listOpenSslFiles(kind: Kind, layout: Layout): Promise<ClientFiles> {
  const content = readFileSync(await provideArtifact('openSsl'));
  const link = { link: layout.path(nameLibrary(kind)) };
  const isUsual = layout.prefix === '/opt/cloudhsm';
  const system = isUsual ? await findUsualFolder(kind, { PATH: process.env['PATH'] }) : '';
  const isWritable = tryOr(() => (accessSync(system, constants.W_OK), true), false);
  return {
    [nameLibrary(kind)]: { content, mode: 0o755 },
    [join(KINDS[kind].folder, NAME)]: link,
    ...(isWritable && { [join(system, NAME)]: link }),
  };
}

/**
 * OpenSSL searches only one folder for each kind, so this fills a new one with links to the
 * client's library and to everything that OpenSSL would have found otherwise.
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
  writeClientFile(join(folder, NAME), { link: library });
  const usual = await findUsualFolder(kind, env);
  for (const name of tryOr(() => readdirSync(usual), [])) {
    if (name !== NAME) writeClientFile(join(folder, name), { link: resolve(usual, name) });
  }
  return { [KINDS[kind].variable]: folder };
}

/** @returns an empty string if there is no `openssl` to ask */
async function findUsualFolder(kind: Kind, env: Environment): Promise<string> {
  const { variable, option } = KINDS[kind];
  const named = readVariable(variable, env);
  if (named !== undefined) return named;
  const settings = { env: { PATH: env['PATH'] }, timeout: LIMITS.work_timeout_ms };
  const shown = await promisify(execFile)('openssl', ['version', option], settings).catch(
    () => undefined,
  );
  return /"(.+)"/.exec(shown?.stdout ?? '')?.[1] ?? '';
}
