import type { Home } from '../core/system/home.js';
import { callOperator } from '../installation/operator-client.js';
import { formatClosingLine } from '../protocol/keyspan/request-check.js';
import { note } from '../terminal/output.js';

/** Says how much AWS would have refused. A daemon that is gone, or older, has nothing to say. */
export async function printClosingLine(home: Home): Promise<void> {
  const text = formatClosingLine(await callOperator(home, 'Leniencies').catch(() => undefined));
  if (text !== undefined) note(text);
}
