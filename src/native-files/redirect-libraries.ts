// The two small libraries through which programs get Keyspan's module instead of SoftHSM2.
import { existsSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { ARTIFACTS, MODULE_FOLDER } from './artifacts.js';
import { buildArtifact } from './build.js';
import { compileC, defineString } from './compiler.js';
import { packageFile } from '../core/package-file.js';
import {
  entryPrefix,
  REGISTRY,
  type SoftHsmFiles,
} from '../core/pkcs11-libraries/softhsm-library.js';
import { examineLibrary, type WatchedLibrary } from '../core/pkcs11-libraries/watched-library.js';
import { findLoadProblem, provideArtifact } from './lookup.js';

const LOADER_FOR_32_BITS = '/lib/ld-linux.so.2';
const AUDIT_BY_PLATFORM = 'libkeyspan_audit-$PLATFORM.so';

export const isAuditLibrary = (path: string): boolean =>
  [ARTIFACTS.auditLibrary.file, AUDIT_BY_PLATFORM].includes(basename(path));

/**
 * Returns the entry for LD_AUDIT. A 32-bit program's loader warns about a 64-bit library, so where
 * such programs can run, the entry has a token that each loader replaces.
 */
export async function provideAuditLibrary(): Promise<string> {
  const byPlatform = existsSync(LOADER_FOR_32_BITS) && (await provideAuditByPlatform());
  return byPlatform || (await provideArtifact('auditLibrary'));
}

async function provideAuditByPlatform(): Promise<string | undefined> {
  const names = ['auditX64', 'auditHaswell', 'audit32'] as const;
  const paths = await Promise.all(names.map((name) => provideArtifact(name))).catch(() => []);
  const [folder, ...others] = new Set(paths.map((path) => dirname(path)));
  if (folder === undefined || others.length > 0) return undefined;
  const entry = join(folder, AUDIT_BY_PLATFORM);
  // an emulator or a rare processor may have another name
  return findLoadProblem(entry) === undefined ? entry : undefined;
}

/** Returns the path of the module that stands in front of a library. */
export const provideWatchingModule = ({ hasInterfaces }: WatchedLibrary): Promise<string> =>
  provideArtifact(hasInterfaces ? 'softHsmModule3' : 'softHsmModule');

/**
 * Compiles the library that takes SoftHSM2's place. It contains the paths of `files`, so the
 * package cannot carry it.
 * @throws KeyspanError KeyspanConfig if there is no C compiler, or if it fails
 */
export function compileSwitchLibrary(files: SoftHsmFiles): Promise<string> {
  const flags = [
    defineString('REAL_LIBRARY', files.real),
    defineString('MODULE', files.module),
    defineString('REGISTRY', REGISTRY),
    defineString('ENTRY_PREFIX', entryPrefix(files)),
    ...(examineLibrary(files.path).hasInterfaces ? ['-DHAS_INTERFACES'] : []),
    `-I${packageFile(MODULE_FOLDER)}`,
    `-Wl,-soname,${basename(files.path)}`,
    '-ldl',
  ];
  const library = {
    file: basename(files.switch),
    title: "the library that takes SoftHSM2's place",
    sources: ['native-config/redirect/switch.c'],
    flags,
    build: compileC,
  };
  return buildArtifact(library, dirname(files.switch));
}
