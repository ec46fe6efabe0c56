import type { InstallationStatus } from '../protocol/keyspan/operator.js';

/** The arguments of a trial start. They include what only the running daemon's store has. */
export function listTrialArguments(status: InstallationStatus): string[] {
  const { settings = {}, endpoints, cluster, clusters, machine } = status;
  // with several machines, the status may list another one's HSM first
  const hsm = machine ? undefined : [cluster, ...clusters].flatMap((one) => one?.hsms ?? [])[0];
  const hsmBind = hsm?.eniIp ?? String(settings['bind']);
  const hasOwnKey = endpoints.awsRemote !== undefined && settings['auth'] !== 'any';
  return [
    '--check',
    ...(settings['eniMode'] === 'ports' ? ['--hsm-bind', hsmBind] : []),
    ...(hasOwnKey ? ['--has-own-key'] : []),
  ];
}
