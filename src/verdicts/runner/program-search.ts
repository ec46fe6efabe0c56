import { accessSync, constants, statSync } from 'node:fs';
import { delimiter, resolve } from 'node:path';
import { readVariable } from '../../core/processes/environment.js';
import { line } from '../../core/text/printable-text.js';
import { CommandNotFound, NOT_EXECUTABLE, NOT_FOUND } from './exit-status.js';

/**
 * Finds the program before the cluster starts. Like a shell, it skips PATH entries that cannot be
 * searched.
 * @throws CommandNotFound
 */
export function findProgram(program: string, searchPath = readVariable('PATH')): string {
  const folders = (searchPath ?? '/usr/bin:/bin').split(delimiter);
  const isPath = program.includes('/');
  const places = isPath ? [program] : folders.map((folder) => resolve(folder, program));
  const files = places.filter((path) => mayBeFile(path, { ifDenied: isPath }));
  if (program === '' || files.length === 0) {
    const where = isPath ? '' : ' on the PATH';
    throw new CommandNotFound(NOT_FOUND, line`There is no program ${program}${where}.`);
  }
  const found = files.find(isExecutable);
  if (found !== undefined) return found;
  throw new CommandNotFound(NOT_EXECUTABLE, line`${files[0] ?? ''} is not executable.`);
}

function mayBeFile(path: string, { ifDenied }: { readonly ifDenied: boolean }): boolean {
  try {
    return statSync(path).isFile();
  } catch (error) {
    return ifDenied && (error as NodeJS.ErrnoException).code === 'EACCES';
  }
}

function isExecutable(path: string): boolean {
  try {
    accessSync(path, constants.X_OK);
    return true;
  } catch {
    return false;
  }
}
