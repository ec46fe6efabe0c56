import { existsSync } from 'node:fs';
import { delimiter, dirname, join, sep } from 'node:path';
import { packageFile } from '../core/package-file.js';
import { isOnPath, readVariable, type Environment } from '../core/processes/environment.js';
import { commandFile, isArchive } from '../core/processes/distribution.js';
import { quoteWord } from '../core/text/shell-words.js';

const PROGRAM = 'keyspan';
const BINARIES = join('node_modules', '.bin');

/**
 * Returns the command that runs this program from a shell in `folder`. It suggests npx
 * only inside a project that has Keyspan installed, because elsewhere npx would download whatever
 * package has that name in the registry.
 */
export function ownCommand(folder: string = process.cwd(), env: Environment = process.env): string {
  const folders = (readVariable('PATH', env) ?? '').split(delimiter);
  if (folders.includes(packageFile('bin'))) return PROGRAM;
  // --no forbids the download, and -- keeps npx from reading Keyspan's options
  if (!isArchive() && isInProject(folder)) return `npx --no -- ${PROGRAM}`;
  // npx adds a project's programs to the PATH, but only for the process that it starts
  const own = folders.filter((one) => !one.endsWith(`${sep}${BINARIES}`));
  if (isOnPath(PROGRAM, { PATH: own.join(delimiter) })) return PROGRAM;
  return `${isArchive() ? '' : 'node '}${quoteWord(commandFile(PROGRAM))}`;
}

function isInProject(folder: string): boolean {
  if (existsSync(join(folder, BINARIES, PROGRAM))) return true;
  const above = dirname(folder);
  return above !== folder && isInProject(above);
}
