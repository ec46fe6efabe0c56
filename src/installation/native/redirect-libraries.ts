// The two small libraries through which programs get Keyspan's module instead of SoftHSM2.
import { basename, dirname } from 'node:path';
import { ARTIFACTS, MODULE_FOLDER } from './artifacts.js';
import { buildArtifact } from './build.js';
import { compileC, defineString } from './compiler.js';
import { packageFile } from '../../core/package-file.js';
import { entryPrefix, REGISTRY, type SoftHsmFiles } from '../../core/system/softhsm-library.js';
import { examineLibrary, type WatchedLibrary } from '../../core/system/watched-library.js';
import { provideArtifact } from './lookup.js';

export const AUDIT_LIBRARY_NAME = ARTIFACTS.auditLibrary.file;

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
