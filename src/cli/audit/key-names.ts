// The names under which a key appears in the audit log.
import { isKmsKeyId } from '../../core/ids.js';
import { LogFiles } from '../../core/logs/log-files.js';
import { listAuditPaths } from '../../core/logs/log-paths.js';
import type { Home } from '../../core/home-paths.js';
import { callOperator } from '../../installation/operator-client.js';
import { selectAliasTargets, toAlias } from '../../protocol/audit-filter.js';
import { listResourceNames } from '../../protocol/audit-record.js';
import type { NamedKey } from '../../protocol/keyspan/key-actions.js';
import { parseEntry } from '../../terminal/audit-line.js';

/** Finds the keys behind an alias, because most applications name a key by its id or ARN. */
export async function findAliasTargets(home: Home, given: string): Promise<string[]> {
  const alias = toAlias(given);
  if (isKmsKeyId(given) || !alias.includes('alias/')) return [];
  const present = selectAliasTargets(alias, await listKeys(home, alias).catch(() => []));
  if (present.length > 0) return present;
  // the daemon has stopped, or the alias was deleted
  const latest = await findLatestTarget(home, alias);
  return latest === undefined ? [] : [latest];
}

async function listKeys(home: Home, search: string, after?: string): Promise<NamedKey[]> {
  const { keys, next } = await callOperator(home, 'KeyList', { search, after });
  return next === undefined ? [...keys] : [...keys, ...(await listKeys(home, search, next))];
}

async function findLatestTarget(home: Home, alias: string): Promise<string | undefined> {
  await using log = await LogFiles.open(listAuditPaths(home.audit));
  const name = alias.slice(alias.indexOf('alias/'));
  for await (const { lines } of log.read(log.size, 'backward')) {
    for (const { bytes } of lines.filter((one) => one.bytes.includes(name))) {
      const names = listResourceNames(parseEntry(bytes.toString()) ?? {});
      const keys = names.filter((one) => /^arn:.*:key\//.test(one));
      const isNamed = names.some((one) => one === alias || one.endsWith(`:${alias}`));
      if (isNamed && new Set(keys).size === 1) return keys[0];
    }
  }
  return undefined;
}
