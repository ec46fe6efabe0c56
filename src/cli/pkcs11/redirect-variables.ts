import { readFileSync } from 'node:fs';
import { basename } from 'node:path';
import { KeyspanError } from '../../core/errors.js';
import { tryOr } from '../../core/fallback.js';
import { readVariable, type Environment } from '../../core/system/environment.js';
import type { Home } from '../../core/system/home.js';
import { findModuleLibrary } from '../../core/system/module-profile.js';
import { locateSoftHsm, softHsmSocket } from '../../core/system/softhsm-library.js';
import { line } from '../../core/text/printable-text.js';
import { AUDIT_LIBRARY_NAME } from '../../pkcs11/module/redirect-libraries.js';
import type { InstallationStatus } from '../../protocol/keyspan/operator.js';
import { auditLibrary, softHsmModule } from './own-module.js';

/** glibc ignores a longer entry of LD_AUDIT without a word. */
const AUDIT_PATH_MAX_BYTES = 254;
const INSTALL = "Put Keyspan in the library's place instead: keyspan softhsm install";

export const answersForSoftHsm = ({ settings }: InstallationStatus): boolean =>
  settings?.['softhsm'] === true;

/**
 * The variables with which a program that loads SoftHSM2 reaches this installation.
 * @throws KeyspanError KeyspanConfig if programs cannot be redirected on this machine
 */
export async function redirectVariables(home: Home): Promise<Record<string, string>> {
  const files = locateSoftHsm(findModuleLibrary());
  const [module, audit] = await Promise.all([
    softHsmModule(),
    findUsableAuditLibrary().catch((error: unknown) => {
      if (!files.isInstalled) throw error;
    }),
  ]);
  const others = listAuditors(process.env).filter((path) => !isOwnAuditor(path));
  return {
    KEYSPAN_SOFTHSM_SOCKET: softHsmSocket(home),
    KEYSPAN_SOFTHSM_LIBRARY: files.path,
    KEYSPAN_SOFTHSM_MODULE: module,
    ...(audit && { LD_AUDIT: [...others, audit].join(':') }),
  };
}

/** Whether LD_AUDIT can be unset. Among others, ours does nothing without its variables. */
export function hasOnlyOwnAuditor(env: Environment): boolean {
  const all = listAuditors(env);
  return all.length > 0 && all.every(isOwnAuditor);
}

export const hasOwnAuditor = (env: Environment): boolean => listAuditors(env).some(isOwnAuditor);

const listAuditors = (env: Environment): string[] =>
  (readVariable('LD_AUDIT', env) ?? '').split(':').filter((path) => path !== '');

const isOwnAuditor = (path: string): boolean => basename(path) === AUDIT_LIBRARY_NAME;

async function findUsableAuditLibrary(): Promise<string> {
  if (process.platform !== 'linux') {
    const advice = 'Use --pkcs11-profile softhsm, and load $KEYSPAN_PKCS11_MODULE.';
    throw new KeyspanError('KeyspanConfig', `--softhsm needs Linux. ${advice}`);
  }
  if (tryOr(() => readFileSync('/proc/self/maps', 'utf8'), '').includes('/ld-musl-')) {
    throw new KeyspanError('KeyspanConfig', `musl has no LD_AUDIT. ${INSTALL}`);
  }
  const path = await auditLibrary();
  if (!path.includes(':') && Buffer.byteLength(path) <= AUDIT_PATH_MAX_BYTES) return path;
  const message = line`LD_AUDIT cannot name ${path}, which is too long or contains a colon.`;
  throw new KeyspanError('KeyspanConfig', `${message} ${INSTALL}`);
}
