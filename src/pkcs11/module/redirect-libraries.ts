// The two small libraries through which programs get Keyspan's module instead of SoftHSM2.
import { readFileSync, statSync } from 'node:fs';
import { basename, join } from 'node:path';
import { packageFile } from '../../core/package-file.js';
import { entryPrefix, REGISTRY, type SoftHsmFiles } from '../../core/system/softhsm-library.js';
import { compileLibrary, defineString, moduleFolder } from './compile.js';

export const AUDIT_LIBRARY_NAME = 'libkeyspan_audit.so';

const source = (name: string): string => packageFile(`native-config/redirect/${name}.c`);

/** Without these, the compiler would add calls into libc, and the linker would load it. */
const WITHOUT_LIBC = ['-ffreestanding', '-fno-stack-protector', '-nostartfiles', '-Wl,--as-needed'];

/** Finds the library for LD_AUDIT, unless its source is newer. */
export function findAuditLibrary(among: readonly string[] = [moduleFolder()]): string | undefined {
  const changedMs = statSync(source('audit')).mtimeMs;
  return among
    .map((folder) => join(folder, AUDIT_LIBRARY_NAME))
    .find((path) => (statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0) > changedMs);
}

/** @throws KeyspanError KeyspanConfig if there is no C compiler, or if it fails */
export const compileAuditLibrary = (folder: string = moduleFolder()): Promise<string> =>
  compileLibrary(join(folder, AUDIT_LIBRARY_NAME), [...WITHOUT_LIBC, source('audit')]);

/**
 * Compiles the library that takes SoftHSM2's place, for the paths of `files`.
 * @throws KeyspanError KeyspanConfig if there is no C compiler, or if it fails
 */
export function compileSwitchLibrary(files: SoftHsmFiles): Promise<string> {
  const real = readFileSync(files.isInstalled ? files.real : files.path);
  return compileLibrary(files.switch, [
    defineString('REAL_LIBRARY', files.real),
    defineString('MODULE', files.module),
    defineString('REGISTRY', REGISTRY),
    defineString('ENTRY_PREFIX', entryPrefix(files)),
    ...(real.includes('\0C_GetInterface\0') ? ['-DHAS_INTERFACES'] : []),
    `-I${moduleFolder()}`,
    `-Wl,-soname,${basename(files.path)}`,
    source('switch'),
    '-ldl',
  ]);
}
