import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { condaPackages } from './installed-programs.js';
import { listMachineFolders } from './machine-path.js';

/** As in kits/go/go.mod. */
const MINOR_MIN = 27;

/**
 * A value for GOFLAGS that turns off optimization and debugging information, because compiling
 * takes much longer than the programs run. Builds share Go's cache only if they all use it.
 */
export const QUICK_BUILD = "'-gcflags=all=-N -l -dwarf=false' -ldflags=-w -buildvcs=false";

function isNewEnough(program: string): boolean {
  const { stdout } = spawnSync(program, ['version'], { encoding: 'utf8' });
  return Number(/ go1\.(\d+)/.exec(stdout)?.[1]) >= MINOR_MIN;
}

/** The path of a `go` that can build the kit: the machine's own, or else conda-forge's. */
export const goProgram = (): string =>
  listMachineFolders()
    .map((folder) => join(folder, 'go'))
    .find(isNewEnough) ?? join(condaPackages(`go-nocgo=1.${MINOR_MIN}`), 'bin', 'go');
