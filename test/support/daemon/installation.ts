import { execFile } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import { findHome } from '../../../src/home/find-home.js';
import { keyspan, type Outcome } from './command.js';
import { removeAndListUnrecognized, UNRECOGNIZED } from './home-check.js';

const run = promisify(execFile);

/**
 * A real installation in its own home. Disposing removes the home, and fails if Keyspan does not
 * recognize one of its files.
 */
export class Installation implements AsyncDisposable {
  readonly home: string;
  readonly #folder: string;

  private constructor(folder: string) {
    this.#folder = folder;
    this.home = join(folder, 'home');
  }

  /** @throws Error with the output of `up` if it fails */
  static up(...options: readonly string[]): Promise<Installation> {
    return Installation.upWith({}, ...options);
  }

  /** @param settings the contents of the installation's keyspan.yaml */
  static async upWith(settings: object, ...options: readonly string[]): Promise<Installation> {
    const installation = new Installation(mkdtempSync(join(tmpdir(), 'keyspan-home-')));
    mkdirSync(installation.home, { mode: 0o700 });
    writeFileSync(join(installation.home, 'keyspan.yaml'), JSON.stringify(settings));
    const { code, stderr } = await installation.keyspan('up', '--detach', ...options);
    if (code === 0) return installation;
    await installation[Symbol.asyncDispose]();
    throw new Error(`keyspan up exited with ${code}:\n${stderr}`);
  }

  /** A path outside the home that is removed with the installation. */
  path(name: string): string {
    return join(this.#folder, name);
  }

  keyspan(...args: readonly string[]): Promise<Outcome> {
    return keyspan(args, { home: this.home });
  }

  /** Runs a script as a newcomer would, from the project's root. */
  async shell(
    script: string,
    more: NodeJS.ProcessEnv = {},
  ): Promise<{ stdout: string; stderr: string }> {
    const env = { ...process.env, KEYSPAN_HOME: this.home, ...more };
    const options = { env, cwd: packageFile('.'), encoding: 'utf8' } as const;
    return await run('bash', ['-euo', 'pipefail', '-c', script], options);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.keyspan('down', '--delete');
    const unrecognized = removeAndListUnrecognized(findHome(this.home));
    rmSync(this.#folder, { recursive: true, force: true });
    expect(unrecognized, UNRECOGNIZED).toEqual([]);
  }
}
