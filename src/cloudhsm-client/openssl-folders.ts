// Where the builds of OpenSSL on this machine keep their engines and providers.
import { execFile } from 'node:child_process';
import { readdirSync, realpathSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { promisify } from 'node:util';
import { tryOr } from '../core/fallback.js';
import { LIMITS } from '../core/limits.js';
import type { Environment } from '../core/processes/environment.js';

export interface FolderKind {
  /** the option of `openssl version` that prints the folder */
  readonly option: string;
  /** its name in the system's library folders */
  readonly systemName: string;
}

interface ModuleFolder {
  readonly path: string;
  /** the minor version of OpenSSL 3, or a larger number for any other version */
  readonly rank: number;
}

const OTHER_VERSION = 1_000;

/**
 * Lists the folders of the system's OpenSSL and of every `openssl` on the PATH. The oldest
 * OpenSSL 3 comes first, because its modules also load in newer versions, but not vice versa.
 */
export async function listModuleFolders(kind: FolderKind, env: Environment): Promise<string[]> {
  const programs = ['/usr/bin', ...(env['PATH'] ?? '').split(delimiter)].flatMap((folder) =>
    findRealPath(join(folder, 'openssl')),
  );
  const answers = [...new Set(programs)].map((program) => askOpenSsl(program, kind, env));
  const named = (await Promise.all(answers)).filter((folder) => folder !== undefined);
  // a system can have the library without the command
  const unnamed = listSystemFolders(kind)
    .slice(0, 1)
    .filter((path) => !named.some((folder) => findRealPath(folder.path).includes(path)))
    .map((path) => ({ path, rank: 0 }));
  return [...named, ...unnamed].sort((a, b) => a.rank - b.rank).map(({ path }) => path);
}

/** @returns undefined if the program fails, or names no such folder */
export async function askOpenSsl(
  program: string,
  { option }: FolderKind,
  { PATH }: Environment,
): Promise<ModuleFolder | undefined> {
  const settings = { env: { PATH }, timeout: LIMITS.work_timeout_ms };
  const { stdout } = await promisify(execFile)(program, ['version', '-v', option], settings).catch(
    () => ({ stdout: '' }),
  );
  const path = /"(.+)"/.exec(stdout)?.[1];
  const rank = Number(/^OpenSSL 3\.(\d+)/.exec(stdout)?.[1] ?? OTHER_VERSION);
  return path === undefined ? undefined : { path, rank };
}

/** The most likely folder comes first; a later one may be for another processor. */
function listSystemFolders({ systemName }: FolderKind): string[] {
  const processor = process.arch === 'x64' ? 'x86_64' : process.arch.replace('arm64', 'aarch64');
  const multiarch = tryOr(() => readdirSync('/usr/lib'), [])
    .filter((name) => name.startsWith(`${processor}-linux-`))
    .map((name) => join('/usr/lib', name));
  return [...multiarch, '/usr/lib64', '/usr/lib'].flatMap((folder) =>
    findRealPath(join(folder, systemName)),
  );
}

const findRealPath = (path: string): string[] => tryOr(() => [realpathSync(path)], []);
