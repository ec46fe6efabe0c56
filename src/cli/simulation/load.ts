import { findHome } from '../../core/system/home.js';
import { callAdmin } from '../admin-client.js';
import type { SharedOptions } from '../global-options.js';
import { printResult } from '../terminal/output.js';

export async function startLoad(
  options: SharedOptions & {
    readonly rate?: number;
    readonly seconds?: number;
    readonly key?: string;
  },
): Promise<number> {
  const { rate, seconds, key } = options;
  const load = await callAdmin(findHome(options.home), 'LoadStart', { rate, seconds, key });
  const text = `Sending ${load.rate} ${load.action} requests per second for ${load.seconds} s.`;
  return printResult(options, load, text);
}

export async function stopLoad(options: SharedOptions): Promise<number> {
  const result = await callAdmin(findHome(options.home), 'LoadStop');
  const { load } = result;
  const text = load
    ? `Stopped: ${load.succeeded} requests succeeded and ${load.failed} failed.`
    : 'No load is running.';
  return printResult(options, result, text);
}
