import { execFile } from 'node:child_process';
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { promisify } from 'node:util';
import { packageFile } from '../../../src/core/package-file.js';
import { linkCommands } from '../manual/manual-examples.js';
import { temporaryDirectory } from '../temporary-directory.js';

const run = promisify(execFile);

/** The parts of the npm package, except for documentation. */
const PARTS = ['package.json', 'dist', 'softhsm', 'native-config', 'jce'];
/** matches temporary files that another process is still writing and will rename when done */
const UNFINISHED = /\.[0-9a-f]{8}$/;

/** A replacement for npx that starts a program of the project in the current folder. */
const NPX = `#!/bin/sh
[ "$1" != --no ] || shift
name=$1
shift
exec "node_modules/.bin/$name" "$@"
`;

/**
 * Keyspan installed in a `node_modules` folder as a user would have it, next to this checkout's
 * other packages. Projects share it, so that the PKCS #11 module is compiled and the code is cached
 * only once.
 */
export class InstalledPackage implements Disposable {
  readonly #folder = mkdtempSync(join(tmpdir(), 'keyspan-package-'));

  constructor() {
    const modules = join(this.#folder, 'node_modules');
    const own = join(modules, 'keyspan');
    mkdirSync(own, { recursive: true });
    for (const name of readdirSync(packageFile('node_modules'))) {
      if (!name.startsWith('.'))
        symlinkSync(packageFile(`node_modules/${name}`), join(modules, name));
    }
    mkdirSync(join(modules, '.bin'));
    symlinkSync('../keyspan/dist/cli/keyspan.cjs', join(modules, '.bin', 'keyspan'));
    symlinkSync('../vitest/vitest.mjs', join(modules, '.bin', 'vitest'));
    const options = { recursive: true, preserveTimestamps: true };
    const filter = (path: string): boolean => !UNFINISHED.test(path);
    for (const part of PARTS) cpSync(packageFile(part), join(own, part), { ...options, filter });
    mkdirSync(join(this.#folder, 'bin'));
    linkCommands(own, join(this.#folder, 'bin'));
    writeFileSync(join(this.#folder, 'bin', 'npx'), NPX, { mode: 0o755 });
  }

  /**
   * A PATH with the package's commands. It also bypasses npm, which takes longer to find a
   * project's program than the program takes to start.
   */
  get withoutNpm(): { PATH: string } {
    return { PATH: `${join(this.#folder, 'bin')}${delimiter}${process.env['PATH']}` };
  }

  /**
   * Creates a project that has the package and a copy of our folder `files`. It is removed after
   * the test.
   */
  project(files?: string): string {
    const project = temporaryDirectory();
    if (files !== undefined) cpSync(packageFile(files), project, { recursive: true });
    symlinkSync(join(this.#folder, 'node_modules'), join(project, 'node_modules'));
    return project;
  }

  [Symbol.dispose](): void {
    rmSync(this.#folder, { recursive: true, force: true });
  }
}

/**
 * The environment without the outer vitest's variables, which must not reach the projects' test
 * runners.
 */
const environment = (): NodeJS.ProcessEnv =>
  Object.fromEntries(Object.entries(process.env).filter(([name]) => !/^(VITEST|TEST$)/.test(name)));

/**
 * Runs a program and returns its stdout and stderr.
 * @throws Error with that output, if the program fails
 */
export async function outputIn(
  project: string,
  [program = '', ...args]: readonly string[],
  env: NodeJS.ProcessEnv = {},
): Promise<string> {
  try {
    const options = { cwd: project, env: { ...environment(), NO_COLOR: '1', ...env } };
    const { stdout, stderr } = await run(program, args, options);
    return stdout + stderr;
  } catch (error) {
    const { stdout, stderr } = error as { stdout: string; stderr: string };
    throw new Error(`${stdout}${stderr}`, { cause: error });
  }
}
