import type { Home } from '../../core/home-paths.js';
import { line } from '../../core/text/printable-text.js';
import type { TokenSeedResult } from '../../protocol/keyspan/operator.js';
import type { TokenSpec } from '../../protocol/keyspan/token-specs.js';
import { callLongRunning } from '../operator-client.js';
import { note } from '../../terminal/output.js';
import { addHome } from '../../terminal/advised-home.js';

/** Creates the given tokens in a running daemon, skipping any that already exist. */
export async function createTokens(tokens: readonly TokenSpec[], home: Home): Promise<void> {
  if (tokens.length === 0) return;
  warnOfTokens(await callLongRunning(home, 'TokenSeed', { tokens }));
}

export function warnOfTokens({ withOtherPin, unavailable = [] }: TokenSeedResult): void {
  for (const label of unavailable) {
    note(
      line`Warning: no HSM can serve the token ${label}. ` +
        addHome(
          'If `keyspan hsm list` shows no active HSM, start or add one. ' +
            'Otherwise, follow the advice of `keyspan cluster check`.',
        ),
    );
  }
  for (const label of withOtherPin) {
    note(line`Warning: the token ${label} already exists with another PIN, and is unchanged.`);
  }
}
