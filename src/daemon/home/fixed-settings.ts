import { listClusterRecords } from '../../cluster/records/cluster-records.js';
import { requireFixedValues } from '../../settings/fixed-settings.js';
import type { SettingValues } from '../../settings/variables.js';
import type { Store } from '../../store/store.js';
import type { DaemonConfig } from '../config.js';
import { readAddressBlock } from './installation.js';

const NAMES = ['region', 'account', 'eniMode', 'ownCluster'] as const;

/**
 * Refuses a start that asks for something other than what the home's first start has decided.
 * @throws KeyspanError KeyspanConfig
 */
export async function requireFixedSettings(store: Store, config: DaemonConfig): Promise<void> {
  const names = NAMES.filter((name) => config.sources[name] !== 'default');
  if (names.length === 0) return;
  const given: SettingValues = Object.fromEntries(names.map((name) => [name, config[name]]));
  if (config.arnAccount !== undefined) given.account = config.arnAccount;
  // LocalStack's region is only the default of its hooks, and may differ at every start
  if (config.standIn === 'LocalStack') delete given.region;
  const cluster = (await listClusterRecords(store)).find(({ origin }) => origin === 'installation');
  requireFixedValues(given, { cluster, eniMode: (await readAddressBlock(store))?.mode });
}
