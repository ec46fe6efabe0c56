// The key behind an alias that is gone, according to the audit log.
import { isKmsKeyId } from '../core/ids.js';
import { LogFiles } from '../core/logs/log-files.js';
import { listAuditPaths } from '../core/logs/log-paths.js';
import { parseRecord, toAlias } from './audit-filter.js';
import { listResourceNames } from './audit-record.js';

export const mayBeAlias = (given: string): boolean =>
  given !== '' && !isKmsKeyId(given) && toAlias(given).includes('alias/');

/**
 * @param maxBytes how much of the log's end to read
 * @returns the ARN of the key for which the alias was last used, if there is one
 */
export async function findLoggedTargets(
  directory: string,
  given: string,
  maxBytes = Infinity,
): Promise<string[]> {
  await using log = await LogFiles.open(listAuditPaths(directory));
  const alias = toAlias(given);
  const name = alias.slice(alias.indexOf('alias/'));
  for await (const { lines, next } of log.read(log.size, 'backward')) {
    for (const { bytes } of lines.filter((one) => one.bytes.includes(name))) {
      const names = listResourceNames(parseRecord(bytes.toString()) ?? {});
      const keys = new Set(names.filter((one) => /^arn:.*:key\//.test(one)));
      const isNamed = names.some((one) => one === alias || one.endsWith(`:${alias}`));
      if (isNamed && keys.size === 1) return [...keys];
    }
    if (log.size - next >= maxBytes) break;
  }
  return [];
}
