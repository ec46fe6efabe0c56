// A home that systemd runs. Its commands name systemctl, so that no second daemon gets in the way.
import { readFileSync } from 'node:fs';
import { tryOr } from '../core/fallback.js';
import type { Home } from '../core/home-paths.js';
import { readVariable } from '../core/processes/environment.js';
import { sh } from '../core/text/shell-words.js';
import { isFreshCopy } from './home-processes.js';

/** The unit that has started this process. Its file sets the variable. */
export const findOwnService = (): string | undefined => readVariable('KEYSPAN_SERVICE');

/** The unit of the home's last start, if that was a service's. It does not run a copy. */
export function findService(home: Home): string | undefined {
  const read = () => JSON.parse(readFileSync(home.lastStart, 'utf8')) as { service?: unknown };
  const service = tryOr(() => read().service, undefined);
  return typeof service === 'string' && !isFreshCopy(home) ? service : undefined;
}

/** The command that starts a stopped installation. */
export function suggestStart(home: Home): string {
  const service = findService(home);
  return service === undefined ? 'keyspan up --detach' : sh`systemctl start ${service}`;
}
