// Finds the names of another process through Linux's /proc.
import { readFileSync, readlinkSync } from 'node:fs';
import { basename } from 'node:path';
import { tryOr } from '../../core/fallback.js';

export interface ProcessNames {
  /** the name by which it was started, as far as that can still be told */
  readonly programName: string | undefined;
  /** if it may have set a title: its current name, and then any others that `--program` accepts */
  readonly otherNames?: readonly string[];
}

/** The kernel's name for a process is that of the executed file, cut to this length. */
const KERNEL_NAME_CHARS = 15;

const read = (pid: number, file: string): string =>
  tryOr(() => readFileSync(`/proc/${pid}/${file}`, 'utf8'), '');

/**
 * A title replaces the whole command line, so a process that still has an argument has its first
 * name too. For any other, that name is taken from the kernel's name or from the executable.
 */
export function readProcessNames(pid: number): ProcessNames {
  const [firstWord = '', ...rest] = read(pid, 'cmdline').split('\0');
  const shownName = basename(firstWord);
  if (!firstWord || rest[0]) return { programName: shownName || undefined };

  const kernelName = read(pid, 'comm').replace(/\n$/, '');
  // Node.js and Python's setproctitle give the title to the kernel too
  const mayBeRenamed = kernelName === firstWord.slice(0, KERNEL_NAME_CHARS);
  const isPadded = rest.length > 1;
  const hasTitle = isPadded || firstWord.includes(' ');
  if (!hasTitle && !mayBeRenamed) return { programName: shownName };

  const executable = readExecutableName(pid) ?? shownName;
  const otherNames = [shownName, firstWord, ...listUsualNames(executable)];
  // a title of one word that fills all the room looks like a command without arguments
  if (!hasTitle) return { programName: shownName, otherNames };
  const isIntact = !mayBeRenamed && kernelName.length < KERNEL_NAME_CHARS;
  return { programName: isIntact ? kernelName : executable, otherNames };
}

const readExecutableName = (pid: number): string | undefined =>
  tryOr(() => basename(readlinkSync(`/proc/${pid}/exe`)).replace(/ \(deleted\)$/, ''), undefined);

/** An interpreter such as `python3.11` is usually started as `python3` or `python`. */
const listUsualNames = (executable: string): string[] => [
  executable,
  executable.replace(/(?:\.\d+)+$/, ''),
  executable.replace(/\d+(?:\.\d+)+$/, ''),
];
