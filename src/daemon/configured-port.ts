import { isKeyspanError } from '../core/errors.js';
import { findHome } from '../home/find-home.js';
import { listKnownHomes } from '../core/known-homes.js';
import { listLastPorts } from '../settings/last-start.js';
import { nameVariable } from '../settings/settings.js';
import type { DaemonContext } from './context.js';
import { findDaemon } from '../home/home-processes.js';

type PortSetting = 'port' | 'metricsPort' | 'xksPort' | 'pkcs11Port';

const isOfOtherHome = (port: number): boolean =>
  listKnownHomes()
    .map((root) => findHome(root))
    .filter((home) => (findDaemon(home)?.pid ?? process.pid) !== process.pid)
    .some((home) => listLastPorts(home).includes(port));

/**
 * Listens on the port of a setting. An exported variable reaches every start in a script, although
 * only one can have its port. So a temporary installation gives way to anyone, and a persistent one
 * to another of its kind.
 * @throws KeyspanError KeyspanConfig if the port is unavailable
 */
export async function listenOnConfiguredPort<T>(
  { config, warnings }: Pick<DaemonContext, 'config' | 'warnings'>,
  name: PortSetting,
  listenOn: (port: number) => Promise<T>,
): Promise<T> {
  const port = config[name] ?? 0;
  try {
    return await listenOn(port);
  } catch (error) {
    const isOfVariable = isKeyspanError(error) && config.fromVariables.includes(name);
    if (!isOfVariable || !(config.ephemeral || isOfOtherHome(port))) throw error;
    const taken = `port ${port} of ${nameVariable(name)} is in use`;
    warnings.push(`Warning: ${taken}, so this installation listens on another one.`);
    return await listenOn(0);
  }
}
