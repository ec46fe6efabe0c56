// A user's project with the packed tarball and some version of vitest.
import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { packageFile } from '../../src/core/package-file.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

/** The tarball, unpacked beside the checkout's other packages. Projects share it. */
export class UnpackedTarball implements Disposable {
  readonly #folder = mkdtempSync(join(tmpdir(), 'keyspan-tarball-'));
  readonly #package = join(this.#folder, 'node_modules/keyspan');
  readonly command = join(this.#package, 'dist/cli/keyspan.cjs');

  constructor(tarball: string) {
    mkdirSync(this.#package, { recursive: true });
    execFileSync('tar', ['-xzf', tarball, '-C', this.#package, '--strip-components=1']);
    // vitest is left out, so that the kit can only find the project's own
    const names = readdirSync(packageFile('node_modules'));
    for (const name of names.filter((entry) => !/^(?:\.|@?vitest$)/.test(entry))) {
      symlinkSync(packageFile(`node_modules/${name}`), join(this.#folder, 'node_modules', name));
    }
  }

  /** @param vitest the folder of that package */
  createProject(vitest = packageFile('node_modules/vitest')): string {
    const project = temporaryDirectory();
    cpSync(packageFile('test/kits/puppets/javascript'), project, { recursive: true });
    const modules = join(project, 'node_modules');
    mkdirSync(modules);
    symlinkSync(this.#package, join(modules, 'keyspan'));
    symlinkSync(vitest, join(modules, 'vitest'));
    symlinkSync(packageFile('node_modules/@aws-sdk'), join(modules, '@aws-sdk'));
    return project;
  }

  [Symbol.dispose](): void {
    rmSync(this.#folder, { recursive: true, force: true });
  }
}
