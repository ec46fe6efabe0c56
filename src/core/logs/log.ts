import { pino, type Logger } from 'pino';
import { readVariable } from '../processes/environment.js';
import { LogRotation } from './log-rotation.js';
import { KeyspanError } from '../errors.js';
import { LIMITS } from '../limits.js';
import { isHomeLost } from '../files/home-guard.js';

export type { Logger } from 'pino';

const LEVELS = ['trace', 'debug', 'info', 'warn', 'error', 'fatal', 'silent'];

/** @throws KeyspanError KeyspanConfig */
export function requireLogLevel(): void {
  if (LEVELS.includes(readVariable('KEYSPAN_LOG_LEVEL') ?? 'info')) return;
  const message = `The variable KEYSPAN_LOG_LEVEL must be one of ${LEVELS.join(', ')}.`;
  throw new KeyspanError('KeyspanConfig', message);
}

/**
 * A structured log (one JSON object per line) on a file descriptor. Never log key material,
 * passwords, PINs or plaintext; the redacted paths below are only a second line of defence.
 * @param options.path the file that the descriptor appends to, which is rotated when it is full
 */
export function openLog(options: {
  name: string;
  level?: string;
  fd?: number;
  path?: string | undefined;
}): Logger {
  const { fd = 2, path } = options;
  const rotation = path === undefined ? undefined : new LogRotation(path, fd);
  const destination = pino.destination({
    dest: fd,
    sync: true,
    maxLength: LIMITS.log_waiting_max_bytes,
  });
  // a full disk must not crash the process: lines are buffered until there is space, and any beyond
  // the limit are lost
  destination.on('error', () => undefined);
  const level = options.level ?? readVariable('KEYSPAN_LOG_LEVEL') ?? 'info';
  return pino(
    {
      name: options.name,
      level: LEVELS.includes(level) ? level : 'info',
      redact: ['password', 'pin', 'plaintext', '*.password', '*.pin', '*.plaintext'],
      base: { pid: process.pid },
      timestamp: pino.stdTimeFunctions.isoTime,
    },
    {
      write(line) {
        if (isHomeLost()) return;
        rotation?.check();
        destination.write(line);
      },
    },
  );
}
