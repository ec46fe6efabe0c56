import { openSync } from 'node:fs';
import type { Logger } from '../../core/logs/log.js';
import { requireHomeInPlace } from '../../core/files/home-guard.js';

/** The log of an HSM process. */
export type HsmLog = Record<
  'debug' | 'warn' | 'error' | 'fatal',
  (fields: object, text: string) => void
>;

/**
 * Creates a log that loads its library only when the first line is written, because most HSM starts
 * log nothing.
 * @param bindings fields added to every line
 */
export function deferredLog(path: string, bindings: object = {}): HsmLog {
  let opening: Promise<Logger> | undefined;
  const open = async (): Promise<Logger> => {
    const { openLog } = await import('../../core/logs/log.js');
    requireHomeInPlace();
    return openLog({ name: 'hsm', path, fd: openSync(path, 'a', 0o600) }).child(bindings);
  };
  const at = (level: keyof HsmLog) => (fields: object, text: string) => {
    opening ??= open();
    const opened = opening;
    opened
      .then((log) => log[level](fields, text))
      .catch(() => {
        // try again with the next line: the disk may have been full
        if (opening === opened) opening = undefined;
      });
  };
  return { debug: at('debug'), warn: at('warn'), error: at('error'), fatal: at('fatal') };
}
