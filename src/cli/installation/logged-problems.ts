import { tryOr } from '../../core/fallback.js';
import { printable } from '../../core/text/printable-text.js';

const RECENT_LINES = 20;
const WARNING_LEVEL = 40;

interface LogRecord {
  readonly level?: number;
  readonly time?: string;
  readonly msg?: string;
  readonly message?: string;
  readonly err?: { readonly message?: string };
}

/**
 * Describes the warnings and errors at the end of a daemon's log, each once and without its stack.
 * Other output, such as that of a crash, is kept as it is.
 */
export function describeLoggedProblems(log: string): string[] {
  const problems = new Map<string, string>();
  for (const line of log.split('\n').filter(Boolean).slice(-RECENT_LINES)) {
    const record = tryOr(() => JSON.parse(line) as LogRecord | null, null);
    if (record?.level === undefined) {
      problems.set(line, line);
    } else if (record.level >= WARNING_LEVEL) {
      const problem = [record.msg, (record.err ?? record).message].filter(Boolean).join(': ');
      problems.set(problem, printable(`${record.time} ${problem}`));
    }
  }
  return [...problems.values()];
}
