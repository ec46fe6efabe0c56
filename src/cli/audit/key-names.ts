// The names under which a key appears in the audit log.
import { isKmsKeyId } from '../../core/ids.js';
import { LogFiles } from '../../core/logs/log-files.js';
import { listAuditPaths } from '../../core/logs/log-paths.js';
import type { Home } from '../../core/home-paths.js';
import { callOperator } from '../../installation/operator-client.js';
import { listResourceNames } from '../../protocol/audit-record.js';
import { parseEntry } from '../../terminal/audit-line.js';

/** Adds the key behind an alias, because most applications name a key by its id or ARN. */
export async function listKeyNames(home: Home, given: string): Promise<string[]> {
  const alias = /^(?:alias\/|arn:)/.test(given) ? given : `alias/${given}`;
  if (isKmsKeyId(given) || !alias.includes('alias/')) return [given];
  const arn = await callOperator(home, 'KeyShow', { key: alias }).then(
    (key) => key.arn,
    // the daemon has stopped, the alias was deleted, or it is in another region
    () => findLatestTarget(home, alias),
  );
  return arn === undefined ? [given] : [given, arn];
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
