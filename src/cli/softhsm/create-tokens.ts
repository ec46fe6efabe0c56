import type { Home } from '../../core/system/home.js';
import { line } from '../../core/text/printable-text.js';
import type { TokenSpec } from '../../protocol/keyspan/token-specs.js';
import { callLongRunning } from '../admin-client.js';
import { note } from '../terminal/output.js';

/** Creates the given tokens in a running daemon, skipping any that already exist. */
export async function createTokens(tokens: readonly TokenSpec[], home: Home): Promise<void> {
  if (tokens.length === 0) return;
  warnOfOtherPins((await callLongRunning(home, 'TokenSeed', { tokens })).withOtherPin);
}

export function warnOfOtherPins(labels: readonly string[]): void {
  for (const label of labels) {
    note(line`Warning: the token ${label} already exists with another PIN, and is unchanged.`);
  }
}
