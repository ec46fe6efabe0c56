// Tells a check when a command relies on something that AWS's cloudhsm-cli lacks. The daemon cannot
// see that in the command's requests, which other clients send too.
import type { Command } from 'commander';
import { CLI_EXTENSION_NAMES, type CliExtension } from '../../protocol/rules/cli-extensions.js';
import type { MechanismOptions } from './commands/crypto-handlers.js';
import { isUncheckedByVariable } from './commands/key-handlers.js';
import type { CliSession } from './session.js';

const isGiven = (command: Command, option: string): boolean =>
  command.getOptionValue(option) !== undefined;

const checksAvailability = ({ options }: Command): boolean =>
  options.some(({ long }) => long === '--disable-key-availability-check');

function mixesHashes(command: Command): boolean {
  const { hashFunction, mgf } = command.opts<MechanismOptions>();
  return mgf !== undefined && mgf !== `mgf1-${hashFunction}`;
}

function filtersByReferenceAttribute(command: Command): boolean {
  const options = command.opts<Partial<Record<string, string[]>>>();
  return ['filter', 'keyFilter', 'payloadFilter', 'wrappingFilter']
    .flatMap((name) => options[name] ?? [])
    .some((filter) => /(?:^|\s)attr\.key-reference=/.test(filter));
}

const DETECTORS: Readonly<Record<CliExtension, (command: Command) => boolean>> = {
  'availability-option': (command) => isGiven(command, 'disableKeyAvailabilityCheck'),
  'availability-variable': (command) => checksAvailability(command) && isUncheckedByVariable(),
  'import-session': (command) => command.name() === 'pem' && isGiven(command, 'session'),
  'import-share': (command) => command.name() === 'pem' && isGiven(command, 'shareCryptoUsers'),
  'mfa-disable': (command) => isGiven(command, 'disable'),
  'default-data-type': (command) => command.name() === 'ed25519ph' && !isGiven(command, 'dataType'),
  'mixed-hashes': mixesHashes,
  'reference-attribute': filtersByReferenceAttribute,
};

/** Reports the extensions that a successful command has used. Each of them needs a login. */
export async function reportExtensions(command: Command, session: CliSession): Promise<void> {
  const { login } = session;
  if (!login) return;
  for (const extension of CLI_EXTENSION_NAMES) {
    if (!DETECTORS[extension](command)) continue;
    // the command has succeeded, even if the daemon is too old to know this action
    await session
      .call('CliExtensionUsed', { session: login.token, extension })
      .catch(() => undefined);
  }
}
