import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { firstPage, readToken, type Page } from '../codecs/pagination.js';
import { integer, list, type Fields, type ParamsOf } from '../../protocol/aws/shapes.js';
import type { Kind } from '../../cluster/vpc/kinds.js';
import type { Network } from '../../cluster/vpc/network.js';
import type { Resource } from '../../cluster/vpc/records.js';
import {
  chooseNetwork,
  TEXT,
  type ActionContext,
  type Ec2Action,
  type Ec2Result,
} from './action.js';
import { FILTERS, filterTable, readFilters } from './filters.js';

/** For actions whose MaxResults has no bounds in AWS's model. A page still has a maximum size. */
export const PAGING = { MaxResults: integer({ min: 1 }), NextToken: TEXT };

/** A described item, and its position in the order of all items. */
type Positioned = readonly [position: string, item: Ec2Result];

/**
 * Returns one page of items, or all of them without MaxResults.
 * @throws KeyspanError InvalidPaginationToken
 */
export const takePage = (
  all: readonly Positioned[],
  params: ParamsOf<typeof PAGING>,
): Page<Positioned> => describePage(all, params, (item) => item);

/** @param describe is called only until the page is full, and returns nothing to skip an item */
function describePage<T>(
  all: readonly (readonly [position: string, source: T])[],
  { MaxResults, NextToken }: ParamsOf<typeof PAGING>,
  describe: (source: T) => Ec2Result | undefined,
): Page<Positioned> {
  const after = NextToken === undefined ? '' : readToken(NextToken);
  if (after === undefined) throw new KeyspanError('InvalidPaginationToken', 'Invalid NextToken.');
  const rest = all.filter(([position]) => position > after).sort(([a], [b]) => (a < b ? -1 : 1));
  const size = MaxResults === undefined ? Infinity : Math.min(MaxResults, LIMITS.ec2_page_max);
  const described: Positioned[] = [];
  for (const [position, source] of rest) {
    const item = describe(source);
    if (item && described.push([position, item]) > size) break;
  }
  return firstPage(described, size, ([position]) => position);
}

const toResult = (element: string, { items, next }: Page<Positioned>): Ec2Result => ({
  [element]: items.map(([, item]) => item),
  nextToken: next,
});

/**
 * Builds the response for one page.
 * @param element the name of the list in the response
 */
export function paginate(
  element: string,
  all: readonly Positioned[],
  params: ParamsOf<typeof PAGING>,
): Ec2Result {
  return toResult(element, takePage(all, params));
}

export interface Description<K extends Kind> {
  /** the parameter that lists ids */
  readonly ids: string;
  /** other parameters that list resources, each with the function that finds one */
  readonly names?: Readonly<Record<string, (network: Network, name: string) => Resource<K>>>;
  /** further parameters, or other bounds for the common ones */
  readonly fields?: Fields;
  /** the name of the list in the response */
  readonly element: string;
  /** see `filterTable` */
  readonly filters: string;
  readonly describe: (resource: Resource<K>, network: Network, context: ActionContext) => Ec2Result;
}

const COMMON = {
  ...PAGING,
  MaxResults: integer({ min: LIMITS.ec2_page_min, max: LIMITS.ec2_page_max }),
  Filter: FILTERS,
};

/** Defines the Describe… action for a kind of resource. */
export function describeAction<K extends Kind>(kind: K, description: Description<K>): Ec2Action {
  const { ids, names, element, describe } = description;
  const table = filterTable(`tag ${description.filters}`);
  const finders = Object.entries(names ?? {});
  const lists = Object.fromEntries(
    [ids, ...Object.keys(names ?? {})].map((name) => [name, list(TEXT)]),
  );
  const run: Ec2Action<ParamsOf<typeof COMMON>>['run'] = (context, params) => {
    const { network } = context;
    const isWanted = readFilters(table, params.Filter);
    const given = params as Readonly<Record<string, readonly string[] | undefined>>;
    const locate = (id: string): Network => chooseNetwork(context, kind, id);
    const named = [
      ...(given[ids] ?? []).map((id) => locate(id).require(kind, id)),
      ...finders.flatMap(([name, find]) => given[name]?.map((one) => find(network, one)) ?? []),
    ];
    if (named.length > 0 && params.MaxResults !== undefined) {
      const message = `The parameter MaxResults cannot be used with the parameter ${ids}`;
      throw new KeyspanError('InvalidParameterCombination', message);
    }
    const resources = named.length > 0 ? [...new Set(named)] : network.list(kind);
    const positioned = resources.map((one) => [one.id, one] as const);
    const page = describePage(positioned, params, (one) => {
      const item = describe(one, locate(one.id), context);
      return isWanted(item) ? item : undefined;
    });
    return toResult(element, page);
  };
  return { request: { ...COMMON, ...lists, ...description.fields }, access: {}, run };
}
