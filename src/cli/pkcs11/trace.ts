import { once } from 'node:events';
import { pause } from '../../core/deadline.js';
import { isKeyspanError } from '../../core/errors.js';
import { findHome } from '../../home/find-home.js';
import type { TracePage } from '../../protocol/keyspan/pkcs11-trace.js';
import { callOperator } from '../../installation/operator-client.js';
import type { SharedOptions } from '../../terminal/global-options.js';
import { EXIT, note, print } from '../../terminal/output.js';
import { formatTraceLine } from '../../terminal/trace-text.js';

const POLL_MS = 50;

interface TraceOptions extends SharedOptions {
  readonly errors?: boolean;
}

/**
 * Prints the PKCS #11 calls of all applications until the command is interrupted or the
 * installation stops.
 */
export async function pkcs11Trace(options: TraceOptions): Promise<number> {
  const home = findHome(options.home);
  const errors = options.errors ?? false;
  let page = await callOperator(home, 'Pkcs11Trace', { errors });
  note(`Tracing ${errors ? 'refused ' : ''}PKCS #11 calls. Press Ctrl-C to stop.`);
  for (;;) {
    printPage(page, options);
    // wait for slow output; meanwhile, new calls collect in the daemon's bounded buffer
    if (process.stdout.writableNeedDrain) await once(process.stdout, 'drain');
    await pause(POLL_MS);
    try {
      page = await callOperator(home, 'Pkcs11Trace', { errors, from: page.next });
    } catch (error) {
      const isGone =
        isKeyspanError(error, 'KeyspanNotRunning') || isKeyspanError(error, 'KeyspanConnection');
      if (!isGone) throw error;
      note('The installation has stopped.');
      return EXIT.ok;
    }
  }
}

function printPage({ calls, dropped }: TracePage, { json }: TraceOptions): void {
  const lines = calls.map((call) => (json ? JSON.stringify(call) : formatTraceLine(call)));
  if (dropped > 0) {
    const text = `${dropped} calls were dropped, because the trace was read too slowly.`;
    lines.unshift(json ? JSON.stringify({ dropped }) : text);
  }
  if (lines.length > 0) print(lines.join('\n'));
}
