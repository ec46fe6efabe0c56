import type { InstallationStatus } from '../../../protocol/keyspan/operator.js';

/** The arguments of a trial start. They include what only the running daemon's store has. */
export function listTrialArguments(status: InstallationStatus): string[] {
  const { settings = {}, endpoints } = status;
  const hasOwnKey = endpoints.awsRemote !== undefined && settings['auth'] !== 'any';
  return [
    '--check',
    ...(settings['eniMode'] === 'ports' ? ['--has-mode', 'ports'] : []),
    ...(hasOwnKey ? ['--has-own-key'] : []),
  ];
}
