import { readSeal, RESUMED_START, type ChainHead } from '../../core/audit-seal.js';
import { parseEntry } from '../../terminal/audit-line.js';
import type { AuditText, ChainBreak } from './audit-chain.js';

/**
 * Whether a break looks like the lost or torn end of a file. The log is not flushed, so a power
 * failure can cause such a break. So can someone who truncates the file.
 * @param anchor the newest seal of the daemon, if one is running
 */
export function isLostEnd(
  { kind, file, line, lastLine = line }: ChainBreak,
  files: readonly AuditText[],
  anchor: ChainHead | undefined,
): boolean {
  switch (kind) {
    case 'found broken':
      return true;
    case 'cut off': {
      // a running daemon wrote the end of the newest file, and would not have outlived the power
      const isRotated = files.slice(0, -1).some(({ name }) => name === file);
      return anchor === undefined || isRotated;
    }
    case 'altered': {
      // a torn seal cannot be read
      const [seal = '', next] = readLinesFrom(files, file, lastLine);
      return readSeal(seal) === undefined && reportsTornLine(next);
    }
    case 'moved':
      // if a line has lost only its newline, the next start uses that line's number again
      return reportsTornLine(readLinesFrom(files, file, line)[0]);
    case 'removed':
    case 'made anew':
      return false;
  }
}

/** @param line 1-based */
function readLinesFrom(files: readonly AuditText[], file: string, line: number): string[] {
  const text = files.find(({ name }) => name === file)?.bytes.toString('utf8') ?? '';
  return text.split('\n').slice(line - 1);
}

/** Whether a starting daemon wrote this line because the line before it was incomplete. */
const reportsTornLine = (line = ''): boolean =>
  line.startsWith(RESUMED_START) && parseEntry(line)?.['torn'] === true;
