// The names of a drill's places. `--place` and baselines compare them, so they must stay.
import { printable } from '../../../core/text/printable-text.js';
import type { DrillObservation } from '../../../protocol/keyspan/drill.js';
import type { Site, Subject } from '../../../protocol/keyspan/drill-sites.js';
import { nameOwnCall } from '../call-names.js';

export const nameKey = ({ name, order }: Subject): string => printable(name ?? `key ${order}`);

export const nameProcess = ({ name = '', order }: Subject): string =>
  printable(order === 1 ? name : `${name} #${order}`);

/** For example, `Encrypt with alias/orders in node job.js #2`. */
export function nameSite(
  { call, key, process }: Site,
  normal: Pick<DrillObservation, 'jceCalls'>,
): string {
  const withKey = key ? ` with ${nameKey(key)}` : '';
  const inProcess = process ? ` in ${nameProcess(process)}` : '';
  return nameOwnCall(call, normal) + withKey + inProcess;
}

/** For a key whose alias or label differs from run to run. */
export const nameByOrder = (site: Site): Site => ({
  ...site,
  key: site.key && { ...site.key, name: undefined },
});
