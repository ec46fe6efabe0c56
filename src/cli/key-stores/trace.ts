import { shortenArn } from '../../core/arn.js';
import { pause } from '../../core/deadline.js';
import { KeyspanError } from '../../core/errors.js';
import { findHome } from '../../home/find-home.js';
import { line, printable } from '../../core/text/printable-text.js';
import { callOperator, isDaemonGone } from '../../installation/operator-client.js';
import type { ProxyExchange } from '../../protocol/keyspan/key-stores.js';
import type { SharedOptions } from '../../terminal/global-options.js';
import { EXIT, note, print } from '../../terminal/output.js';
import { fetchKeyStore } from './connection.js';

const POLL_MS = 100;

interface TraceOptions extends SharedOptions {
  readonly store: string;
  readonly errors?: boolean;
  readonly lines: number;
  readonly follow: boolean;
}

/**
 * Prints KMS's exchanges with a proxy until the command is interrupted or the installation stops.
 */
export async function traceKeyStore(options: TraceOptions): Promise<number> {
  const { errors, json, lines, follow } = options;
  const home = findHome(options.home);
  const { id, name, proxy } = await fetchKeyStore(home, options.store);
  if (proxy === undefined) {
    throw new KeyspanError(
      'KeyspanUsage',
      line`${name} is backed by a cluster, so it has no proxy to trace.`,
    );
  }
  const show = (exchanges: readonly ProxyExchange[], count = Infinity): void => {
    const wanted = exchanges.filter(({ fault }) => !errors || fault !== undefined);
    for (const one of wanted.slice(Math.max(0, wanted.length - count)))
      print(json ? JSON.stringify(one) : formatExchange(one));
  };
  let page = await callOperator(home, 'ProxyTrace', { id });
  if (follow) note(line`Tracing the requests to ${proxy}. Press Ctrl-C to stop.`);
  show(page.exchanges, lines);
  if (!follow) return EXIT.ok;
  for (;;) {
    await pause(POLL_MS);
    try {
      page = await callOperator(home, 'ProxyTrace', { id, from: page.next });
    } catch (error) {
      if (!isDaemonGone(error)) throw error;
      note('The installation has stopped.');
      return EXIT.ok;
    }
    const { dropped, exchanges } = page;
    if (dropped > 0)
      print(json ? JSON.stringify({ dropped }) : `${dropped} requests came too fast to be shown.`);
    show(exchanges);
  }
}

function formatExchange(exchange: ProxyExchange): string {
  const { time, operation, externalKey, kmsOperation, principal, viaService } = exchange;
  const { dataBytes, status, ms, reason } = exchange;
  const words = [
    time.slice(11, -1),
    operation,
    externalKey,
    dataBytes !== undefined && `(${dataBytes} bytes)`,
    `for ${kmsOperation}`,
    principal && `by ${shortenArn(principal)}`,
    viaService && `via ${viaService}`,
    `-> ${status ?? 'no answer'} in ${ms} ms`,
  ];
  const heading = printable(words.filter(Boolean).join(' '));
  return reason === undefined ? heading : `${heading}\n  ${line`Failed: ${reason}`}`;
}
