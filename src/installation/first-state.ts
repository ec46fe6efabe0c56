import type { Home } from '../core/home-paths.js';
import { callLongRunning, callOperator } from './operator-client.js';

/** The command may have added, removed or stopped HSMs with `keyspan`. */
async function describeHsms(home: Home): Promise<string> {
  const { cluster, clusters } = await callOperator(home, 'Status');
  const hsms = [cluster, ...clusters].flatMap((one) => one?.hsms ?? []);
  return hsms.map(({ id, state }) => `${id} ${state}`).join();
}

/**
 * Remembers the state of an installation.
 * @returns a function that brings it back, and says whether it could
 */
export async function rememberState(home: Home): Promise<() => Promise<boolean>> {
  const taken = await callLongRunning(home, 'SnapshotTake', {}).catch(() => undefined);
  const hsms = await describeHsms(home);
  return async () => {
    try {
      if (!taken || (await describeHsms(home)) !== hsms) return false;
      await callOperator(home, 'FaultClear');
      await callLongRunning(home, 'SnapshotRestore', { id: taken.id });
      return true;
    } catch {
      return false;
    }
  };
}
