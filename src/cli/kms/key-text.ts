import { printable } from '../../core/text/printable-text.js';
import { formatConstraints } from '../../protocol/aws/grant-constraints.js';
import type { KeyDetails, KeySummary } from '../../protocol/keyspan/key-actions.js';
import { table } from '../../terminal/output.js';
import { formatUsage } from './key-kinds.js';
import { formatTrouble } from './trouble-text.js';
import { addHome } from '../../terminal/advised-home.js';

type Column = readonly [head: string, cell: (key: KeySummary) => string];

/** On a terminal, further aliases are only counted, so that one key cannot widen every row. */
const ALIASES_MAX = 2;
const DESCRIPTION_MIN_CHARS = 20;

const KEY_STORE: Column = ['KEY STORE', (key) => key.keyStoreName ?? key.keyStore ?? '-'];

/** A date to the minute. */
export const formatDate = (iso: string): string => `${iso.slice(0, 16).replace('T', ' ')} UTC`;

/** The name by which people know a key. */
export const nameKey = ({ aliases, id }: KeySummary): string => aliases[0] ?? id;

/**
 * Formats keys as a table. Accounts and regions are shown if they differ between keys.
 * @param width of the terminal; without it, nothing is shortened
 */
export function formatKeyTable(keys: readonly KeySummary[], width?: number): string {
  const varying = (head: string, cell: Column[1]): Column[] =>
    new Set(keys.map(cell)).size > 1 ? [[head, cell]] : [];
  const columns: Column[] = [
    ['KEY', ({ id }) => id],
    ['ALIASES', ({ aliases }) => formatAliases(aliases, width ? ALIASES_MAX : Infinity)],
    ['STATE', ({ state }) => state],
    ['SPEC', ({ spec }) => spec],
    ['USAGE', ({ usage }) => formatUsage(usage)],
    ...(keys.some(({ keyStore }) => keyStore !== undefined) ? [KEY_STORE] : []),
    ...varying('REGION', ({ region }) => region),
    ...varying('ACCOUNT', ({ account }) => account),
  ];
  const head = columns.map(([name]) => name);
  const rows = keys.map((key) => columns.map(([, cell]) => cell(key)));
  if (keys.every(({ description }) => description === '')) return table(head, rows);
  const used = table([...head, '|'], rows).indexOf('|');
  const room = width ? Math.max(width - used, DESCRIPTION_MIN_CHARS) : Infinity;
  const described = rows.map((row, at) => [...row, shorten(keys[at]?.description ?? '', room)]);
  return table([...head, 'DESCRIPTION'], described);
}

function formatAliases(aliases: readonly string[], max: number): string {
  const more = aliases.length > max ? [`+${aliases.length - max}`] : [];
  return [...aliases.slice(0, max), ...more].join(',') || '-';
}

function shorten(text: string, room: number): string {
  const shown = printable(text);
  // a cut must not split a surrogate pair
  return shown.length > room ? `${shown.slice(0, room - 1).replace(/\p{Cs}$/u, '')}…` : shown;
}

/** Formats everything about one key. */
export function formatKey(key: KeyDetails): string {
  const { rotation, deletionDate } = key;
  const fields: [string, string | false | undefined][] = [
    ['key', key.id],
    ['arn', key.arn],
    ['aliases', key.aliases.join(', ')],
    ['description', key.description],
    ['state', key.state + (deletionDate ? `, until ${formatDate(deletionDate)}` : '')],
    ['spec', key.spec + (key.multiRegion ? ', multi-Region' : '')],
    ['usage', `${formatUsage(key.usage)}: ${key.algorithms.join(', ')}`],
    ['origin', key.origin + (key.manager === 'AWS' ? ', managed by AWS' : '')],
    ['key store', key.keyStore],
    ['external key', key.externalKey],
    ['created', formatDate(key.created)],
    [
      'rotation',
      rotation && `every ${rotation.periodDays} days, next ${formatDate(rotation.next)}`,
    ],
    ...Object.entries(key.tags).map((tag): [string, string] => ['tag', tag.join('=')]),
  ];
  const lines = fields.flatMap(([name, value]) =>
    value ? [name.padEnd(13) + printable(value)] : [],
  );
  const policy = `policy\n${JSON.stringify(JSON.parse(key.policy), null, 2)}`;
  const trouble = key.trouble ? formatTrouble(key.trouble) : '';
  const parts = [lines.join('\n'), trouble, formatMaterials(key), formatGrants(key), policy];
  return parts.filter((part) => part !== '').join('\n\n');
}

function formatMaterials({ materials }: KeyDetails): string {
  const rows = materials.map(({ id, created, current, hsms }) => [
    `${id.slice(0, 16)}…`,
    formatDate(created),
    current ? 'yes' : 'no',
    hsms.join(',') || '-',
  ]);
  return rows.length === 0 ? '' : table(['MATERIAL', 'CREATED', 'CURRENT', 'ACTIVE HSMS'], rows);
}

function formatGrants({ grants, hasMoreGrants }: KeyDetails): string {
  const rows = grants.map((grant) => [
    `${grant.id.slice(0, 16)}…`,
    grant.name ?? '-',
    grant.grantee,
    grant.operations.join(','),
    formatConstraints(grant) || '-',
  ]);
  const head = ['GRANT', 'NAME', 'GRANTEE', 'OPERATIONS', 'CONSTRAINTS'];
  const more = hasMoreGrants
    ? addHome('\nThere are more grants: see `keyspan call ListGrants`.')
    : '';
  return rows.length === 0 ? '' : table(head, rows) + more;
}
