import { readFileSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { KeyspanError } from '../core/errors.js';
import { tryOr } from '../core/fallback.js';
import { packageFile } from '../core/package-file.js';
import { readVariable, type Environment } from '../core/processes/environment.js';
import type { Home } from '../core/home-paths.js';
import { findCacheInUse } from '../core/pkcs11-libraries/module-profile.js';
import { softHsmSocket } from '../core/pkcs11-libraries/softhsm-library.js';
import { examineLibrary } from '../core/pkcs11-libraries/watched-library.js';
import { line } from '../core/text/printable-text.js';
import {
  isAuditLibrary,
  provideAuditLibrary,
  provideWatchingModule,
} from './redirect-libraries.js';
import { findAuditHazard, INSTALL_ADVICE, requireWatchSupport } from './watch-support.js';
import type { InstallationStatus } from '../protocol/keyspan/operator.js';
import { WATCH_SECRET_FILE } from '../protocol/p11/watch.js';

/** glibc ignores a longer entry of LD_AUDIT without a word. */
const AUDIT_PATH_MAX_BYTES = 254;

/**
 * With LD_AUDIT, glibc sizes static TLS before it has seen a program's libraries, so they must fit
 * in its reserve. This is enough for jemalloc. Every thread's stack pays for it, so the audit
 * library restarts the few programs that need more.
 */
const STATIC_TLS_BYTES = 2048;
const STATIC_TLS = 'glibc.rtld.optional_static_tls=';
const TUNABLE = `${STATIC_TLS}${STATIC_TLS_BYTES}`;
const SUPPRESSIONS = 'native-config/redirect/valgrind.supp';

/** The variables in which Keyspan's entry stands beside the user's. */
const LISTS = {
  LD_AUDIT: { separator: ':', isOwn: isAuditLibrary },
  GLIBC_TUNABLES: { separator: ':', isOwn: (tunable: string) => tunable === TUNABLE },
  VALGRIND_OPTS: { separator: ' ', isOwn: (option: string) => option.endsWith(SUPPRESSIONS) },
};
type ListName = keyof typeof LISTS;

export const answersForSoftHsm = ({ settings }: InstallationStatus): boolean =>
  settings?.['softhsm'] === true;

/** The library of `--module`. */
export const findGivenLibrary = ({ settings }: InstallationStatus): string | undefined =>
  settings?.['module'] as string | undefined;

/**
 * The variables with which a program that loads SoftHSM2 reaches this installation.
 * @param library is watched instead of SoftHSM2
 * @throws KeyspanError KeyspanConfig if programs cannot be redirected on this machine
 */
export async function redirectVariables(
  home: Home,
  library?: string,
): Promise<Record<string, string>> {
  requireWatchSupport(library);
  const files = examineLibrary(library);
  const cache = library === undefined && findCacheInUse();
  const [module, audit] = await Promise.all([
    provideWatchingModule(files),
    findUsableAuditLibrary().catch((error: unknown) => {
      if (!files.isInstalled) throw error;
    }),
  ]);
  return {
    KEYSPAN_SOFTHSM_SOCKET: softHsmSocket(home),
    KEYSPAN_SOFTHSM_SECRET: readSecret(home),
    KEYSPAN_SOFTHSM_LIBRARY: files.path,
    KEYSPAN_SOFTHSM_MODULE: module,
    ...(cache && { KEYSPAN_SOFTHSM_ROOT: cache.root }),
    ...(audit && auditVariables(audit)),
  };
}

/** It begins with the daemon's user, so that other users' programs know whom to trust. */
function readSecret(home: Home): string {
  const path = join(dirname(softHsmSocket(home)), WATCH_SECRET_FILE);
  // the folder may just have been emptied, and the daemon has not refilled it yet
  return tryOr(() => `${statSync(path).uid}:${readFileSync(path, 'utf8')}`, '');
}

/** LD_AUDIT, and the variables that make up for its side effects. */
function auditVariables(library: string): Record<string, string> {
  const ofUser = (name: ListName): string[] =>
    readList(name, process.env).filter((entry) => !LISTS[name].isOwn(entry));
  const extend = (name: ListName, ...entries: string[]): Record<string, string> => ({
    [name]: [...ofUser(name), ...entries].join(LISTS[name].separator),
  });
  const hasReserve = ofUser('GLIBC_TUNABLES').some((tunable) => tunable.startsWith(STATIC_TLS));
  const suppressions = packageFile(SUPPRESSIONS);
  return {
    ...extend('LD_AUDIT', library),
    ...extend('GLIBC_TUNABLES', ...(hasReserve ? [] : [TUNABLE])),
    // valgrind splits its options at white space, and has no quoting
    ...(!/\s/.test(suppressions) && extend('VALGRIND_OPTS', `--suppressions=${suppressions}`)),
  };
}

/**
 * Names the lists that can be unset, because they have no entry of the user's. In the others, ours
 * may stay: the audit library does nothing without its variables.
 */
export const findOwnLists = (env: Environment): string[] =>
  (Object.keys(LISTS) as ListName[]).filter((name) => {
    const entries = readList(name, env);
    return entries.length > 0 && entries.every(LISTS[name].isOwn);
  });

export const hasOwnAuditor = (env: Environment): boolean =>
  readList('LD_AUDIT', env).some(LISTS.LD_AUDIT.isOwn);

const readList = (name: ListName, env: Environment): string[] =>
  (readVariable(name, env) ?? '').split(LISTS[name].separator).filter((entry) => entry !== '');

async function findUsableAuditLibrary(): Promise<string> {
  if (tryOr(() => readFileSync('/proc/self/maps', 'utf8'), '').includes('/ld-musl-')) {
    throw new KeyspanError('KeyspanConfig', `musl has no LD_AUDIT. ${INSTALL_ADVICE}`);
  }
  const hazard = findAuditHazard();
  if (hazard) throw new KeyspanError('KeyspanConfig', hazard);
  const path = await provideAuditLibrary();
  if (!path.includes(':') && Buffer.byteLength(path) <= AUDIT_PATH_MAX_BYTES) return path;
  const message = line`LD_AUDIT cannot name ${path}, which is too long or contains a colon.`;
  throw new KeyspanError('KeyspanConfig', `${message} ${INSTALL_ADVICE}`);
}
