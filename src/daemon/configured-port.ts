import { rewordError } from '../core/errors.js';
import { readVariable } from '../core/processes/environment.js';
import { nameVariable } from '../settings/settings.js';
import type { DaemonContext } from './context.js';

type PortSetting = 'port' | 'metricsPort' | 'xksPort' | 'pkcs11Port';

/**
 * Listens on the port of a setting. An exported variable is easy to forget, so the error names it.
 * @throws KeyspanError KeyspanConfig if the port is unavailable
 */
export async function listenOnConfiguredPort<T>(
  { config }: Pick<DaemonContext, 'config'>,
  name: PortSetting,
  listenOn: (port: number) => Promise<T>,
): Promise<T> {
  const port = config[name] ?? 0;
  try {
    return await listenOn(port);
  } catch (error) {
    const variable = nameVariable(name);
    // a temporary installation gets the variable's value as a flag
    if (port === 0 || readVariable(variable) !== String(port)) throw error;
    const advice = `The variable ${variable} asks for it. For any free port, set it to 0.`;
    throw rewordError(error, (message) => `${message} ${advice}`);
  }
}
