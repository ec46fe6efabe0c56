// Selects lines of the audit log, for `keyspan audit tail` and the console.
import { lastPart, parseArn, shortenArn } from '../core/arn.js';
import { SEAL_START } from '../core/audit-seal.js';
import { tryOr } from '../core/fallback.js';
import { matchWords } from '../core/text/list-order.js';
import {
  listActionNames,
  listCallerNames,
  listResourceNames,
  readErrorCode,
  readFault,
  type AuditRecord,
} from './audit-record.js';
import { mentionsDenial } from './aws/denial-codes.js';
import type { NamedKey } from './keyspan/key-actions.js';

/** A line must meet all the conditions that are given. */
export interface AuditFilter {
  /** words, each of which may occur anywhere in the record */
  readonly text?: string | undefined;
  /** all or part of an alias, an ARN or an id */
  readonly key?: string | undefined;
  /** the ARNs of the keys that `key` points to, if it is a whole alias */
  readonly aliasTargets?: readonly string[] | undefined;
  /** as the console shows it, in any case */
  readonly action?: string | undefined;
  /** exactly as the record has it. Seals are selected only by this */
  readonly event?: string | undefined;
  /** an ARN, its last part, or a name. A role stands for all its sessions */
  readonly caller?: string | undefined;
  readonly deniedOnly?: boolean | undefined;
  readonly errorsOnly?: boolean | undefined;
  readonly withoutLoad?: boolean | undefined;
}

interface Filter {
  /** rules out most lines, because parsing costs far more than a search of the text */
  readonly mayMatch: (line: string) => boolean;
  /** absent if the text decides */
  readonly matches?: (record: AuditRecord) => boolean;
}

/** Returns a function that says whether the filter wants a line. */
export function matchLines(search: AuditFilter): (line: string) => boolean {
  const filters = listFilters(search);
  const ofRecords = filters.flatMap(({ matches }) => matches ?? []);
  return (line) => {
    if (line === '' || (line.startsWith(SEAL_START) && search.event !== 'audit.seal')) return false;
    if (!filters.every(({ mayMatch }) => mayMatch(line))) return false;
    if (ofRecords.length === 0) return true;
    const record = parseRecord(line);
    return record !== undefined && ofRecords.every((matches) => matches(record));
  };
}

export const parseRecord = (line: string): AuditRecord | undefined =>
  tryOr(() => JSON.parse(line) as AuditRecord, undefined);

function listFilters(search: AuditFilter): Filter[] {
  const filters: Filter[] = [];
  if (search.withoutLoad) filters.push({ mayMatch: (line) => !line.includes('"door":"load"') });
  if (search.errorsOnly) filters.push(ERRORS);
  if (search.deniedOnly) filters.push(DENIALS);
  if (search.action) filters.push(filterByAction(search.action));
  if (search.event) filters.push(filterByEvent(search.event));
  if (search.caller) filters.push(filterByCaller(search.caller));
  if (search.key) filters.push(filterByKey(search.key, search.aliasTargets));
  if (search.text) filters.push({ mayMatch: matchWords(search.text) });
  return filters;
}

const mentionsCode = (line: string): boolean =>
  line.includes('"errorCode":') || line.includes('"code":');

const ERRORS: Filter = {
  mayMatch: (line) => mentionsCode(line) || line.includes('"failsCall":'),
  matches: (record) => readErrorCode(record) !== undefined || readFault(record)?.failsCall === true,
};

const DENIALS: Filter = {
  mayMatch: (line) => mentionsCode(line) && mentionsDenial(line),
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

const EVENT_FIELDS = ['eventName', 'event', 'action'];

const filterByEvent = (event: string): Filter => ({
  mayMatch: mentionsAny([event]),
  matches: (record) => EVENT_FIELDS.some((name) => record[name] === event),
});

function mentionsAny(texts: readonly string[]): Filter['mayMatch'] {
  const escaped = texts.map((text) => JSON.stringify(text).slice(1, -1));
  return (line) => escaped.some((text) => line.includes(text));
}

const isNamed = (name: string, wanted: string): boolean =>
  name === wanted || shortenArn(name) === wanted;

function filterByCaller(given: string): Filter {
  const caller = given
    // a report joins the sessions of a role like this, if it has no room for each
    .replace(/:sts(::\d+):assumed-(role\/[^/]+)\/\*$/, ':iam$1:$2')
    // a session's records name its role without the path
    .replace(/(?<=(?:^|:)role\/).*\//, '');
  const isCaller = (name: string): boolean =>
    isNamed(name, caller) || isNamed(name, given) || lastPart(name) === given;
  return {
    // a record without a caller says "Unknown", and its row says "unknown"
    mayMatch: matchWords(lastPart(caller)),
    matches: (record) => listCallerNames(record).some(isCaller),
  };
}

/** Reads `app` as `alias/app`. */
export const toAlias = (given: string): string =>
  /^(?:alias\/|arn:)/.test(given) ? given : `alias/${given}`;

/** Selects the ARNs of the keys that have an alias. Its name may exist in several regions. */
export function selectAliasTargets(given: string, keys: readonly NamedKey[]): string[] {
  const alias = toAlias(given);
  const hasAlias = ({ arn, aliases }: NamedKey): boolean =>
    aliases.some((name) =>
      isNamed(
        arn.replace(shortenArn(arn), () => name),
        alias,
      ),
    );
  return keys.filter(hasAlias).map(({ arn }) => arn);
}

/** A whole alias selects its keys, and no longer alias. Nor does an object's ARN select others. */
function filterByKey(given: string, aliasTargets: readonly string[] = []): Filter {
  const { service, resource } = parseArn(given) ?? {};
  const isWhole = aliasTargets.length > 0 || service === 's3' || resource?.startsWith('alias/');
  const isWanted = (name: string): boolean =>
    (isWhole ? name === given || isNamed(name, toAlias(given)) : name.includes(given)) ||
    aliasTargets.some((arn) => name.includes(arn));
  return {
    mayMatch: mentionsAny([given, ...aliasTargets]),
    matches: (record) => listResourceNames(record).some(isWanted),
  };
}
