import { execFile } from 'node:child_process';
import { isAbsolute } from 'node:path';
import { promisify } from 'node:util';
import { KeyspanError } from '../core/errors.js';
import { timedOut } from '../core/errors/timeout.js';
import { LIMITS } from '../core/limits.js';
import { isOnPath, readVariable } from '../core/processes/environment.js';

export interface BuildJob {
  /** the file to write, in an empty folder that is removed afterwards */
  readonly output: string;
  /** what messages call the file */
  readonly title: string;
  /** absolute paths, including those of headers */
  readonly sources: readonly string[];
  readonly flags: readonly string[];
}

interface Language {
  readonly name: string;
  /** names a compiler that is preferred to `compilers` */
  readonly variable: string;
  readonly compilers: readonly string[];
  readonly packages: string;
}

const C: Language = {
  name: 'C',
  variable: 'CC',
  compilers: ['cc', 'gcc', 'clang'],
  packages: 'gcc (or clang)',
};
const MUSL_C: Language = {
  name: 'C',
  variable: 'MUSL_CC',
  compilers: ['musl-gcc', 'musl-clang'],
  packages: 'musl-tools (or musl-gcc)',
};
const CPP: Language = {
  name: 'C++',
  variable: 'CXX',
  compilers: ['c++', 'g++', 'clang++'],
  packages: 'g++ (or clang)',
};

/** A linker names the cause first, and only the last line of a failed link says "error". */
const FIRST_ERROR = /\b(?:error: |undefined \w+|multiple definition|cannot find ).*/;

const IS_MACOS = process.platform === 'darwin';
const LIBRARY = ['-O2', '-fPIC', '-shared', '-pthread', '-fvisibility=hidden'];
/** C23, by the name that GCC knew before version 14. Releases are built on old systems. */
const C_FLAGS = ['-std=c2x', '-Wall', '-Wextra', '-D_FORTIFY_SOURCE=2', '-fstack-protector-strong'];
/** Without -Bsymbolic, a module would call the `C_` functions of one that was loaded before it. */
const C_LINKER_FLAGS = IS_MACOS ? [] : ['-Wl,-z,relro,-z,now,-z,noexecstack,-z,defs,-Bsymbolic'];
/** C++23, by the name that older versions of clang know too. */
const ADDON_FLAGS = ['-std=c++2b', '-fno-rtti', '-fno-exceptions'];
/** Node-API's functions come from the process that loads the addon. */
const ADDON_LINKER_FLAGS = IS_MACOS ? ['-undefined', 'dynamic_lookup'] : ['-ldl'];

/**
 * Compiles the `.c` files among the sources into a shared library.
 * @throws KeyspanError KeyspanConfig if there is no C compiler, or if it fails
 */
export const compileC = (job: BuildJob): Promise<void> => compileLibrary(C, job);

/** Like `compileC`, but links against musl on a system that has glibc. */
export function compileForMusl(job: BuildJob): Promise<void> {
  // libgcc's functions for atomics need glibc's __getauxval, which musl does not export
  const inline = process.arch === 'arm64' ? ['-mno-outline-atomics'] : [];
  return compileLibrary(MUSL_C, { ...job, flags: [...job.flags, ...inline] });
}

async function compileLibrary(language: Language, job: BuildJob): Promise<void> {
  const { output, title, sources, flags } = job;
  const files = sources.filter((path) => path.endsWith('.c'));
  const args = [...LIBRARY, ...C_FLAGS, ...files, ...flags, ...C_LINKER_FLAGS, '-o', output];
  await runTool(findCompiler(language, title), args, title);
}

/**
 * Compiles C++ files into a Node-API addon. This needs neither node-gyp nor Python nor make.
 * @throws KeyspanError KeyspanConfig if there is no C++ compiler, or if it fails
 */
export async function compileAddon({ output, title, sources, flags }: BuildJob): Promise<void> {
  const args = [...LIBRARY, ...ADDON_FLAGS, ...sources, ...flags, ...ADDON_LINKER_FLAGS];
  await runTool(findCompiler(CPP, title), [...args, '-o', output], title);
}

function findCompiler({ name, variable, compilers, packages }: Language, title: string): string {
  const own = readVariable(variable);
  if (own !== undefined && (isAbsolute(own) || isOnPath(own))) return own;
  const found = compilers.find((program) => isOnPath(program));
  if (found !== undefined) return found;
  const advice = `install ${packages}, or set ${variable}`;
  throw new KeyspanError('KeyspanConfig', `Building ${title} needs a ${name} compiler: ${advice}.`);
}

/**
 * Runs a compiler or another build tool.
 * @param title what is being built
 * @throws KeyspanError KeyspanConfig with the tool's first error
 */
export async function runTool(
  program: string,
  args: readonly string[],
  title: string,
): Promise<void> {
  try {
    await promisify(execFile)(program, args, { timeout: LIMITS.work_timeout_ms });
  } catch (cause) {
    const { stderr = '', killed, code } = cause as Record<string, unknown> & { stderr?: string };
    if (killed) {
      const what = `${program} did not finish compiling ${title}`;
      throw timedOut('KeyspanConfig', { what, limitMs: LIMITS.work_timeout_ms, cause });
    }
    const reason = code === 'ENOENT' ? 'it is not installed' : FIRST_ERROR.exec(stderr)?.[0];
    const message = `${program} cannot compile ${title}${reason ? `: ${reason}` : ''}`;
    throw new KeyspanError('KeyspanConfig', message, { cause });
  }
}

/** The compiler flag that defines a macro as a string, whatever characters it has. */
export function defineString(name: string, value: string): string {
  const escaped = [...Buffer.from(value)].map((byte) => `\\${byte.toString(8).padStart(3, '0')}`);
  return `-D${name}="${escaped.join('')}"`;
}
