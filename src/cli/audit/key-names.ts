// The names under which a key appears in the audit log.
import type { Home } from '../../core/home-paths.js';
import { callOperator } from '../../installation/operator-client.js';
import { selectAliasTargets, toAlias } from '../../protocol/audit-filter.js';
import type { NamedKey } from '../../protocol/keyspan/key-actions.js';
import { findLoggedTargets, mayBeAlias } from '../../protocol/logged-aliases.js';

/** Finds the keys behind an alias, because most applications name a key by its id or ARN. */
export async function findAliasTargets(home: Home, given: string): Promise<string[]> {
  if (!mayBeAlias(given)) return [];
  const alias = toAlias(given);
  const present = selectAliasTargets(alias, await listKeys(home, alias).catch(() => []));
  // there are none if the daemon has stopped, or the alias was deleted
  return present.length > 0 ? present : await findLoggedTargets(home.audit, alias);
}

async function listKeys(home: Home, search: string, after?: string): Promise<NamedKey[]> {
  const { keys, next } = await callOperator(home, 'KeyList', { search, after });
  return next === undefined ? [...keys] : [...keys, ...(await listKeys(home, search, next))];
}
