import { execFileSync, spawn, type ChildProcess } from 'node:child_process';
import { createHash, randomBytes } from 'node:crypto';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  renameSync,
  rmSync,
  statSync,
  utimesSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import {
  ARTIFACTS,
  MODULE_FOLDER,
  WATCH_FOLDER,
  type Artifact,
} from '../../../src/native-files/artifacts.js';
import { buildArtifact } from '../../../src/native-files/build.js';
import { packageFile } from '../../../src/core/package-file.js';

/** The newest GCC that is known to have no warnings about the sources. */
const KNOWN_GCC = 16;

/** Makes warnings errors, unless the compiler may have new ones. */
export const WERROR: readonly string[] =
  Number.parseInt(execFileSync('cc', ['-dumpversion'], { encoding: 'utf8' }), 10) <= KNOWN_GCC
    ? ['-Werror']
    : [];

const sanitize = (sanitizer = 'address'): string[] => [
  '-g',
  `-fsanitize=${sanitizer},undefined`,
  '-fno-sanitize-recover=all',
];
const STRICT = ['-std=c2x', '-Wall', '-Wextra', ...WERROR, '-pthread'];

/** A program's exit code and output. */
export interface Ended {
  readonly code: number | null;
  readonly output: string;
}

/** A running program and its output so far. */
export class RunningProgram {
  readonly #child: ChildProcess;
  #output = '';
  readonly ended: Promise<Ended>;

  constructor(words: readonly string[], env: Readonly<Record<string, string>>, cwd?: string) {
    const [program = '', ...args] = words;
    const inherited = { PATH: process.env['PATH'] ?? '', HOME: '/nonexistent' };
    this.#child = spawn(program, args, { cwd, env: { ...inherited, ...env } });
    for (const stream of [this.#child.stdout, this.#child.stderr]) {
      stream?.on('data', (chunk: Buffer) => (this.#output += chunk.toString()));
    }
    this.ended = new Promise((resolve, reject) => {
      this.#child.once('error', reject);
      this.#child.once('close', (code) => resolve({ code, output: this.#output }));
    });
  }

  get output(): string {
    return this.#output;
  }

  signal(name: NodeJS.Signals): void {
    this.#child.kill(name);
  }

  /** Waits for more output. */
  async saysMore(): Promise<void> {
    await Promise.race([
      new Promise((resolve) => this.#child.stdout?.once('data', resolve)),
      this.ended,
    ]);
  }

  /** Waits until the output contains `word`, or the program exits. */
  async says(word: string): Promise<void> {
    const spoken = new Promise<void>((resolve) => {
      const look = (): void => (this.#output.includes(word) ? resolve() : undefined);
      this.#child.stdout?.on('data', look);
      look();
    });
    await Promise.race([spoken, this.ended]);
  }
}

export const MODULE_SOURCES = packageFile(MODULE_FOLDER);
const SOURCES = packageFile('test/pkcs11/module');
const BUILT = packageFile('node_modules/.cache/keyspan/pkcs11-module');

/**
 * Builds a file once, and reuses it for all tests and later runs until a source changes.
 * @param flags everything that affects the result, apart from the sources
 * @param build builds the file in the given folder
 */
async function builtOnce(
  flags: readonly string[],
  name: string,
  build: (folder: string) => void | Promise<unknown>,
): Promise<string> {
  const key = createHash('sha256').update(JSON.stringify(flags)).digest('hex').slice(0, 16);
  const made = join(BUILT, key, name);
  const begun = new Date();
  if (existsSync(made) && statSync(made).mtimeMs > lastChange()) return made;
  mkdirSync(join(BUILT, key), { recursive: true });
  const folder = join(BUILT, key, randomBytes(4).toString('hex'));
  mkdirSync(folder);
  try {
    await build(folder);
    // use the build's start time, so that a source that changed during the build counts as newer
    utimesSync(join(folder, name), begun, begun);
    renameSync(join(folder, name), made);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
  return made;
}

function buildWith(artifact: Artifact, added: readonly string[]): Promise<string> {
  const flags = [...(artifact.flags ?? []), ...added];
  return builtOnce(flags, artifact.file, (folder) => buildArtifact({ ...artifact, flags }, folder));
}

/** When a source of the module or of its tests was last changed, in milliseconds. */
function lastChange(): number {
  const sources = [MODULE_SOURCES, packageFile(WATCH_FOLDER), SOURCES].flatMap((folder) =>
    readdirSync(folder)
      .filter((name) => /\.[ch]$/.test(name))
      .map((name) => statSync(join(folder, name)).mtimeMs),
  );
  return Math.max(...sources);
}

/** Builds the module and the C programs that test it, and provides a folder for their files. */
export class ModulePrograms implements Disposable {
  readonly folder = mkdtempSync(join(tmpdir(), 'keyspan-module-'));

  /** Builds the module, with warnings as errors. */
  module(flags: readonly string[] = WERROR): Promise<string> {
    return buildWith(ARTIFACTS.module, flags);
  }

  /** Builds the module that is loaded in SoftHSM2's place. */
  softHsmModule(): Promise<string> {
    return buildWith(ARTIFACTS.softHsmModule, WERROR);
  }

  /** Builds the module with AddressSanitizer, UndefinedBehaviorSanitizer and any extra flags. */
  sanitizedModule(flags: readonly string[] = []): Promise<string> {
    return this.withSanitizer(ARTIFACTS.module, 'address', flags);
  }

  withSanitizer(
    artifact: Artifact,
    sanitizer: string,
    flags: readonly string[] = [],
  ): Promise<string> {
    return buildWith(artifact, [
      ...WERROR,
      '-O1',
      '-U_FORTIFY_SOURCE',
      ...sanitize(sanitizer),
      ...flags,
    ]);
  }

  /** Builds a program in test/pkcs11/module, optionally with source files of the module. */
  program(
    name: string,
    options: { files?: readonly string[]; isSanitized?: boolean; sanitizer?: string } = {},
  ): Promise<string> {
    const { files = [], isSanitized = true, sanitizer } = options;
    const own = [name, ...files.filter((file) => !file.startsWith('/'))];
    const sources = own.map((file) => join(SOURCES, `${file}.c`));
    const given = files.filter((file) => file.startsWith('/'));
    const flags = [...STRICT, ...(isSanitized ? sanitize(sanitizer) : []), `-I${MODULE_SOURCES}`];
    const words = [...flags, ...sources, ...given, '-ldl'];
    return builtOnce(words, name, (folder) => {
      execFileSync('cc', [...words, '-o', join(folder, name)]);
    });
  }

  [Symbol.dispose](): void {
    rmSync(this.folder, { recursive: true, force: true });
  }
}
