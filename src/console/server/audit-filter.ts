import { lastPart, shortenArn } from '../../core/arn.js';
import { SEAL_START } from '../../core/audit-seal.js';
import { tryOr } from '../../core/fallback.js';
import { isKmsKeyId } from '../../core/ids.js';
import { matchWords } from '../../core/text/list-order.js';
import {
  listActionNames,
  listCallerNames,
  listResourceNames,
  readErrorCode,
  type AuditRecord,
} from '../../protocol/audit-record.js';
import { mentionsDenial } from '../../protocol/aws/denial-codes.js';
import type { CONSOLE_VIEWS } from '../../protocol/console/api.js';
import type { Infer } from '../../protocol/schema.js';

export type AuditSearch = Infer<typeof CONSOLE_VIEWS.AuditSearch.request>;
export type ListAliases = (keyArn: string) => readonly string[];

interface Filter {
  /** rules out most lines, because parsing costs far more than a search of the text */
  readonly mayMatch: (line: string) => boolean;
  /** absent if the text decides */
  readonly matches?: (record: AuditRecord) => boolean;
}

const KEY_ARNS = /arn:aws[a-z-]*:kms:[\w-]+:\d{12}:key\/[\w-]+/g;

/** Returns a function that parses a line of the audit log, if the search wants it. */
export function selectRecords(
  search: AuditSearch,
  listAliases: ListAliases,
): (line: string) => AuditRecord | undefined {
  const filters = listFilters(search, listAliases);
  return (line) => {
    if (line.startsWith(SEAL_START)) return undefined;
    if (!filters.every(({ mayMatch }) => mayMatch(line))) return undefined;
    const record = tryOr(() => JSON.parse(line) as AuditRecord, undefined);
    const isWanted = record && filters.every(({ matches }) => matches?.(record) ?? true);
    return isWanted ? record : undefined;
  };
}

function listFilters(search: AuditSearch, listAliases: ListAliases): Filter[] {
  const filters: Filter[] = [];
  if (search.withoutLoad) filters.push({ mayMatch: (line) => !line.includes('"door":"load"') });
  if (search.errorsOnly) filters.push(ERRORS);
  if (search.deniedOnly) filters.push(DENIALS);
  if (search.action) filters.push(filterByAction(search.action));
  if (search.caller) filters.push(filterByCaller(search.caller));
  if (search.key) filters.push(filterByKey(search.key, listAliases));
  if (search.text) filters.push({ mayMatch: matchWords(search.text) });
  return filters;
}

const ERRORS: Filter = {
  mayMatch: (line) => line.includes('"errorCode":') || line.includes('"code":'),
  matches: (record) => readErrorCode(record) !== undefined,
};

const DENIALS: Filter = {
  mayMatch: ERRORS.mayMatch,
  matches: (record) => mentionsDenial(readErrorCode(record) ?? ''),
};

/** Case does not matter, as in a policy. */
function filterByAction(given: string): Filter {
  const action = given.toLowerCase();
  return {
    // a record has the service and the action in separate fields
    mayMatch: matchWords(action.replaceAll(':', ' ')),
    matches: (record) => listActionNames(record).some((name) => name.toLowerCase() === action),
  };
}

const isNamed = (name: string, wanted: string): boolean =>
  name === wanted || shortenArn(name) === wanted;

function filterByCaller(given: string): Filter {
  // a session's records name its role without the path
  const caller = given.replace(/(?<=(?:^|:)role\/).*\//, '');
  return {
    // a record without a caller says "Unknown", and its row says "unknown"
    mayMatch: matchWords(lastPart(caller)),
    matches: (record) =>
      listCallerNames(record).some((name) => isNamed(name, caller) || isNamed(name, given)),
  };
}

function filterByKey(given: string, listAliases: ListAliases): Filter {
  const prefix = isKmsKeyId(given) ? 'key/' : 'alias/';
  const wanted = /^(?:arn:|alias\/|key\/)/.test(given) ? given : prefix + given;
  const targets = new Map<string, boolean>();
  const isTarget = (arn: string): boolean => {
    if (!targets.has(arn)) targets.set(arn, listAliases(arn).includes(wanted));
    return targets.get(arn) === true;
  };
  const namesTarget = (text: string): boolean =>
    wanted.startsWith('alias/') && (text.match(KEY_ARNS) ?? []).some(isTarget);
  const isWanted = (name: string): boolean =>
    name === given || isNamed(name, wanted) || namesTarget(name);
  return {
    mayMatch: (line) => line.includes(given) || namesTarget(line),
    matches: (record) => listResourceNames(record).some(isWanted),
  };
}
