import { isAccount } from '../core/arn.js';
import { KeyspanError } from '../core/errors.js';
import { FLAGS, formatFlag } from './flags.js';
import type { SettingValues } from './variables.js';

/** What the first start of a home has decided. `requireMode` checks the cluster's FIPS mode. */
export interface FixedValues {
  readonly cluster: { readonly region: string; readonly account: string } | undefined;
  readonly eniMode: string | undefined;
}

/**
 * Refuses the settings that no start of an existing home can apply.
 * @param given without defaults
 * @throws KeyspanError KeyspanConfig
 */
export function requireFixedValues(given: SettingValues, { cluster, eniMode }: FixedValues): void {
  if (cluster && given.ownCluster === false) refuse('a default cluster', 'leave out --no-cluster');
  // an account that is not in AWS's form belongs to the seed's keys
  const account = isAccount(String(given.account)) ? cluster?.account : undefined;
  const kept: Record<string, string | undefined> = { region: cluster?.region, account, eniMode };
  for (const flag of FLAGS) {
    const wanted = given[flag.name];
    const value = kept[flag.name];
    if (typeof wanted !== 'string' || value === undefined || wanted === value) continue;
    const has = `the ${flag.name} ${value} instead of ${wanted}`;
    refuse(has, `give ${formatFlag(flag, value).join(' ')}`);
  }
}

function refuse(has: string, remedy: string): never {
  const message = `This home has ${has}, and that cannot change. Use a new home, or ${remedy}.`;
  throw new KeyspanError('KeyspanConfig', message);
}
