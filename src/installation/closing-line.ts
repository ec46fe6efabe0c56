import { LIMITS } from '../core/limits.js';
import type { Home } from '../core/home-paths.js';
import { callOperator } from './operator-client.js';
import { formatClosingLine } from '../protocol/keyspan/request-check.js';
import { note } from '../terminal/output.js';

/**
 * Says how much AWS would have refused since anyone last asked, so that workers who share an
 * installation do not repeat each other. A daemon that is gone has nothing to say.
 */
export const takeClosingLine = (home: Home): Promise<string | undefined> =>
  callOperator(home, 'LenienciesTake', {}, LIMITS.closing_line_timeout_ms).then(
    formatClosingLine,
    () => undefined,
  );

export async function printClosingLine(home: Home): Promise<void> {
  const text = await takeClosingLine(home);
  if (text !== undefined) note(text);
}
