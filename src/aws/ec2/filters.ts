import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { ANY, codeUnits, matchesPattern, ONE, type Pattern } from '../../auth/policies/wildcard.js';
import type { XmlValue } from '../../core/text/xml.js';
import { list, required, string, structure, type ValueOf } from '../../protocol/aws/shapes.js';
import type { Tag } from '../../cluster/vpc/records.js';
import type { Ec2Result } from './action.js';

export const FILTERS = list(
  structure({ Name: required(string()), Value: list(string({ max: 256 })) }),
);

/** Returns the values of a described resource that a filter looks at. */
type Selector = (item: Ec2Result) => readonly XmlValue[];

/** The filters of an action, by name. */
export type FilterTable = (name: string) => Selector | undefined;

/**
 * Reads a table of filters. Each word is a filter's name, such as `attachment.vpc-id`, which
 * selects the elements `attachment` (or `attachmentSet`) and then `vpcId`. Where the XML has other
 * names, the word is `NAME=PATH`. The word `tag` stands for the filters on tags.
 */
export function filterTable(words: string): FilterTable {
  const paths = new Map<string, string[]>();
  for (const word of words.trim().split(/\s+/)) {
    const [name = '', path = toCamelCase(name)] = word.split('=');
    paths.set(name, path.split('.'));
  }
  const hasTags = paths.delete('tag');
  if (hasTags) paths.set('tag-key', ['tag', 'key']).set('tag-value', ['tag', 'value']);
  return (name) => {
    if (hasTags && name.startsWith('tag:')) return (item) => selectTag(item, name.slice(4));
    const path = paths.get(name);
    return path && ((item) => path.reduce(selectChildren, [item]));
  };
}

const toCamelCase = (name: string): string =>
  name.replaceAll(/-(.)/g, (_, letter: string) => letter.toUpperCase());

const selectChildren = (parents: readonly XmlValue[], name: string): XmlValue[] =>
  (parents as readonly Ec2Result[]).flatMap((one) => one[name] ?? one[`${name}Set`] ?? []);

const selectTag = (item: Ec2Result, wanted: string): string[] =>
  (selectChildren([item], 'tag') as Tag[]).flatMap(({ key, value }) =>
    key === wanted ? value : [],
  );

/**
 * Returns a test for described resources. A resource must match all filters, and one value of each.
 * @throws KeyspanError InvalidParameterValue, FilterLimitExceeded
 */
export function readFilters(
  table: FilterTable,
  filters: ValueOf<typeof FILTERS> = [],
): (item: Ec2Result) => boolean {
  const max = LIMITS.ec2_filter_values_max;
  if (filters.reduce((sum, { Value = [] }) => sum + Value.length, 0) > max) {
    throw new KeyspanError('FilterLimitExceeded', `The filters can have at most ${max} values.`);
  }
  const tests = filters.map(({ Name, Value = [] }) => {
    const select = table(Name);
    if (!select) throw new KeyspanError('InvalidParameterValue', `The filter '${Name}' is invalid`);
    const patterns = Value.map(parsePattern);
    const matches = (value: XmlValue): boolean =>
      typeof value !== 'object' && patterns.some((one) => matchesPattern(one, String(value)));
    return (item: Ec2Result): boolean => select(item).some(matches);
  });
  return (item) => tests.every((test) => test(item));
}

/** `*` and `?` are wildcards, unless a backslash escapes them. */
const parsePattern = (value: string): Pattern =>
  (value.match(/\\[*?\\]|[^]/g) ?? []).flatMap((one) =>
    one === '*' ? ANY : one === '?' ? ONE : codeUnits(one.slice(-1)),
  );
