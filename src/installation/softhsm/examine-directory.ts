// `softhsm2-util` reads the configuration itself, and fails before it loads the library. So `run`
// repeats what src/pkcs11/module/watch/directory.c does.
import { accessSync, constants, existsSync, readdirSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { tryOr } from '../../core/fallback.js';
import { LIMITS } from '../../core/limits.js';
import { readVariable } from '../../core/processes/environment.js';
import { readInputFile } from '../../core/text/input-file.js';
import { DIRECTORY, type TokenDirectory } from '../../protocol/p11/watch.js';

const CONFIGURATIONS = [
  '/etc/softhsm/softhsm2.conf',
  '/etc/softhsm2.conf',
  '/usr/local/etc/softhsm2.conf',
] as const;
const SETTING = /^[ \t]*directories\.tokendir[ \t]*=([^#=\r\n]*)/gm;

function isDenied(path: string, mode: number): boolean {
  try {
    accessSync(path, mode);
    return false;
  } catch (error) {
    return ['EACCES', 'EROFS'].includes((error as NodeJS.ErrnoException).code ?? '');
  }
}

function findConfiguration(): string {
  const own = join(readVariable('HOME') ?? '/', '.config/softhsm2/softhsm2.conf');
  const shared = CONFIGURATIONS.find((path) => existsSync(path) || isDenied(path, constants.F_OK));
  return readVariable('SOFTHSM2_CONF') ?? (existsSync(own) ? own : (shared ?? CONFIGURATIONS[0]));
}

function examine(path: string): number {
  if (isDenied(path, constants.R_OK)) return DIRECTORY.UNREADABLE;
  const names = tryOr(() => readdirSync(path), undefined);
  if (!names) return DIRECTORY.MISSING;
  if (names.some((name) => isDenied(join(path, name, 'token.object'), constants.R_OK))) {
    return DIRECTORY.FOREIGN_TOKEN;
  }
  return isDenied(path, constants.W_OK) ? DIRECTORY.READ_ONLY : DIRECTORY.OK;
}

/** Examines the token directory that a program with this process's variables would use. */
export function examineTokenDirectory(): TokenDirectory {
  const file = findConfiguration();
  const max = LIMITS.directory_configuration_max_bytes;
  const text = tryOr(
    () => readInputFile(file, max, (bytes) => Buffer.from(bytes).toString()),
    undefined,
  );
  if (text === undefined) return { state: DIRECTORY.NO_CONFIGURATION, path: file };
  const path = resolve(
    [...text.matchAll(SETTING)].at(-1)?.[1]?.trim() ?? '/var/lib/softhsm/tokens',
  );
  return { state: examine(path), path };
}
