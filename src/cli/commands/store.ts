import { findHome } from '../../core/system/home.js';
import { LIMITS } from '../../core/limits.js';
import { callAdmin } from '../admin-client.js';
import { printResult } from '../terminal/output.js';
import type { SharedOptions } from '../global-options.js';

export async function adoptStore(options: SharedOptions): Promise<number> {
  const status = await callAdmin(findHome(options.home), 'StoreAdopt', {}, LIMITS.join_timeout_ms);
  const text = 'The store was accepted. The HSMs will be repaired to match it.';
  return printResult(options, status, text);
}
