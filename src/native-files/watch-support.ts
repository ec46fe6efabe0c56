// The systems on which Keyspan can watch a library that programs load themselves.
import { KeyspanError } from '../core/errors.js';
import { examineLibrary } from '../core/pkcs11-libraries/watched-library.js';

export const CAN_WATCH = process.platform === 'linux';
export const INSTALL_ADVICE = "Put Keyspan in the library's place instead: keyspan softhsm install";

/**
 * Before 2.35, arm64's loader loses the register x8 in every call of an audited program. That has
 * the address for a structure that the function returns (glibc's bug 26643).
 * @returns the reason, if LD_AUDIT must not be set here
 */
export function findAuditHazard(): string | undefined {
  if (process.arch !== 'arm64' || !CAN_WATCH) return undefined;
  const { header } = process.report.getReport() as { header: { glibcVersionRuntime?: string } };
  const version = header.glibcVersionRuntime;
  if (version === undefined || version.localeCompare('2.35', 'en', { numeric: true }) >= 0)
    return undefined;
  return `On arm64, LD_AUDIT corrupts programs before glibc 2.35, and this system has ${version}.`;
}

/**
 * @param library that of `--module`; by default SoftHSM2
 * @throws KeyspanError KeyspanConfig
 */
export function requireWatchSupport(library: string | undefined): void {
  const refuse = (why: string): never => {
    throw new KeyspanError('KeyspanConfig', `${library ? '--module' : '--softhsm'} ${why}`);
  };
  if (!CAN_WATCH)
    refuse('needs Linux. Use --pkcs11-profile softhsm, and load $KEYSPAN_PKCS11_MODULE.');
  const hazard = findAuditHazard();
  if (hazard && !examineLibrary(library).isInstalled)
    refuse(`cannot be used here. ${hazard} ${INSTALL_ADVICE}`);
}
