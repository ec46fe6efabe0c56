import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { existsSync, readdirSync, statSync } from 'node:fs';
import { mkdir, readdir, rename, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { packageFile } from '../../core/package-file.js';
import { isOnPath, readVariable } from '../../core/system/environment.js';

/** The module's file name. */
export const MODULE_NAME = 'libkeyspan_pkcs11.so';

/** The file name of the build that is loaded in SoftHSM2's place. */
export const SOFTHSM_MODULE_NAME = 'libkeyspan_softhsm.so';

/** The folder that holds the C sources and the most recently compiled module. */
export const moduleFolder = (): string => packageFile('dist/pkcs11-module');

/** Finds the compiled module, unless its sources are newer. */
export function findModule(
  among: readonly string[] = [moduleFolder()],
  file: string = MODULE_NAME,
): string | undefined {
  const sources = moduleFolder();
  if (!existsSync(sources)) return undefined;
  const changedMs = Math.max(
    ...readdirSync(sources)
      .filter((name) => /\.[ch]$/.test(name))
      .map((name) => statSync(join(sources, name)).mtimeMs),
  );
  return among
    .map((folder) => join(folder, file))
    .find((path) => (statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0) > changedMs);
}

const FLAGS =
  '-std=c11 -O2 -fPIC -shared -pthread -fvisibility=hidden -Wall -Wextra ' +
  '-D_FORTIFY_SOURCE=2 -fstack-protector-strong';

/** macOS has a different linker, which needs none of these flags. */
const LINKER_FLAGS =
  process.platform === 'darwin' ? [] : ['-Wl,-z,relro,-z,now,-z,noexecstack,-z,defs'];

const run = promisify(execFile);

/** @throws KeyspanError KeyspanConfig without a C compiler */
function compiler(): string {
  const own = readVariable('CC');
  const found = [...(own === undefined ? [] : [own]), 'cc', 'gcc', 'clang'].find((name) =>
    isOnPath(name),
  );
  if (found !== undefined) return found;
  const message = 'The PKCS #11 module needs a C compiler: install gcc (or clang), or set CC.';
  throw new KeyspanError('KeyspanConfig', message);
}

/**
 * Compiles `libkeyspan_pkcs11.so`, which takes about a second. Applications that have already
 * loaded an older one keep using it.
 * @param directory where to put the module; created if missing
 * @param flags additional compiler flags
 * @returns the module's path
 * @throws KeyspanError KeyspanConfig if there is no C compiler, or if it fails
 */
export const compileModule = (
  directory: string = moduleFolder(),
  flags: readonly string[] = [],
): Promise<string> => compile(join(directory, MODULE_NAME), flags);

/** Like `compileModule`, for `libkeyspan_softhsm.so`. */
export const compileSoftHsmModule = (
  directory: string = moduleFolder(),
  flags: readonly string[] = [],
): Promise<string> => compile(join(directory, SOFTHSM_MODULE_NAME), ['-DAS_SOFTHSM', ...flags]);

async function compile(path: string, flags: readonly string[]): Promise<string> {
  const folder = moduleFolder();
  const sources = (await readdir(folder)).filter((name) => name.endsWith('.c')).sort();
  return await compileLibrary(path, [...flags, ...sources.map((name) => join(folder, name))]);
}

/** The compiler flag that defines a macro as a string, whatever characters it has. */
export function defineString(name: string, value: string): string {
  const escaped = [...Buffer.from(value)].map((byte) => `\\${byte.toString(8).padStart(3, '0')}`);
  return `-D${name}="${escaped.join('')}"`;
}

/**
 * Compiles a shared library, and replaces `path` with it in one step.
 * @param inputs additional flags, and the source files
 * @throws KeyspanError KeyspanConfig if there is no C compiler, or if it fails
 */
export async function compileLibrary(path: string, inputs: readonly string[]): Promise<string> {
  const program = compiler();
  await mkdir(dirname(path), { recursive: true });
  const temporary = `${path}.${randomBytes(4).toString('hex')}`;
  try {
    await run(program, [...FLAGS.split(' '), ...inputs, ...LINKER_FLAGS, '-o', temporary], {
      timeout: LIMITS.module_compile_timeout_ms,
    });
    await rename(temporary, path);
    return path;
  } catch (error) {
    const { stderr, killed } = error as { stderr?: string; killed?: boolean };
    if (killed) {
      const seconds = LIMITS.module_compile_timeout_ms / 1_000;
      const message = `${program} timed out after ${seconds} s while compiling the PKCS #11 module`;
      throw new KeyspanError('KeyspanConfig', message, { cause: error });
    }
    const [reason = ''] = /\berror: .*/.exec(stderr ?? '') ?? [];
    const message = `${program} cannot compile the PKCS #11 module${reason && `: ${reason}`}`;
    throw new KeyspanError('KeyspanConfig', message, { cause: error });
  } finally {
    await rm(temporary, { force: true });
  }
}
