import { basename, delimiter } from 'node:path';
import { inject } from 'vitest';

/**
 * The folders of the PATH with which the tests were started. A version manager's shims are left
 * out, because they need that whole PATH.
 */
export const listMachineFolders = (): string[] =>
  inject('machinePath')
    .split(delimiter)
    .filter((folder) => basename(folder) !== 'shims');
