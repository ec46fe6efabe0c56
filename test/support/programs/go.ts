import { spawnSync } from 'node:child_process';
import { delimiter, join } from 'node:path';
import { inject } from 'vitest';
import { condaPackages } from './installed-programs.js';

/** AWS's SDK needs Go 1.25, which is newer than Debian 12's and Ubuntu 24.04's. */
const MINOR_MIN = 25;

/**
 * A value for GOFLAGS that turns off optimization and debugging information, because compiling
 * takes much longer than the programs run. Builds share Go's cache only if they all use it.
 */
export const QUICK_BUILD = "'-gcflags=all=-N -l -dwarf=false' -ldflags=-w -buildvcs=false";

function isNewEnough(program: string): boolean {
  const { stdout } = spawnSync(program, ['version'], { encoding: 'utf8' });
  return Number(/ go1\.(\d+)/.exec(stdout)?.[1]) >= MINOR_MIN;
}

/** The path of a `go` that can build AWS's SDK: the machine's own, or else conda-forge's. */
export const goProgram = (): string =>
  inject('machinePath')
    .split(delimiter)
    .map((folder) => join(folder, 'go'))
    .find(isNewEnough) ?? join(condaPackages('go-nocgo'), 'bin', 'go');
