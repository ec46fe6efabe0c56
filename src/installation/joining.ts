// How a kit or an inner `keyspan run` uses the installation of the command around it.
import { isDeepStrictEqual } from 'node:util';
import { KeyspanError } from '../core/errors.js';
import type { Home } from '../core/system/home.js';
import type { InstallationStatus } from '../protocol/keyspan/operator.js';
import { FLAGS } from '../settings/flags.js';
import type { StartOptions } from './daemon-process.js';
import { listOuterCommands } from './home/record-folder.js';
import { callLongRunning } from './operator-client.js';
import { createTokens } from './softhsm/create-tokens.js';
import { parseTokens } from './softhsm/token-option.js';

/** Names the home of a surrounding command that must see every call, such as a check or drill. */
export const OUTER_HOME = 'KEYSPAN_OUTER_HOME';

/** Lists the flags that ask for something other than what the installation was started with. */
export function listUnmetFlags(status: InstallationStatus, options: StartOptions): string[] {
  // `check --fips` reports the rules of FIPS mode, although its cluster is not in that mode
  const isChecked = listOuterCommands().some(({ plan }) => plan.check === 'cloudhsm-fips');
  return listOtherFlags(status, options).filter((flag) => !isChecked || flag !== '--fips');
}

const listOtherFlags = (status: InstallationStatus, options: StartOptions): string[] =>
  FLAGS.filter(({ name, option, type, default: standard }) => {
    const value = options[option];
    const isGiven = value !== undefined && !(type.kind === 'switch' && value === standard);
    // it watches another library instead
    if (name === 'softhsm' && isGiven && status.settings?.['module'] !== options.module)
      return true;
    return isGiven && name !== 'seed' && !isDeepStrictEqual(value, status.settings?.[name]);
  }).map(({ long }) => `--${long}`);

/**
 * Applies the two options that a running installation can still honour.
 * @throws KeyspanError KeyspanUsage if it cannot have tokens, or the error of the seed
 */
export async function addSeedAndTokens(
  home: Home,
  status: InstallationStatus,
  options: StartOptions,
): Promise<void> {
  const tokens = parseTokens(options);
  if (tokens.length > 0 && !status.tokens) {
    const message =
      '--token needs the softhsm profile. Add --pkcs11-profile softhsm to the surrounding ' +
      'keyspan command.';
    throw new KeyspanError('KeyspanUsage', message);
  }
  if (options.seed !== undefined) await callLongRunning(home, 'Seed', { path: options.seed });
  await createTokens(tokens, home);
}
