// AWS's prefix lists, which stand for the addresses of the services with gateway endpoints.
import { createHash } from 'node:crypto';
import { KeyspanError } from '../../../core/errors.js';
import { list } from '../../../protocol/aws/shapes.js';
import type { Scope } from '../../../cluster/vpc/network.js';
import { action, TEXT, type Ec2Actions } from '../action.js';
import { paginate, PAGING } from '../describe.js';
import { FILTERS, filterTable, readFilters } from '../filters.js';

/** The blocks are reserved for documentation (RFC 5737). */
const BLOCKS = { dynamodb: '192.0.2.0/24', s3: '198.51.100.0/24' };
export const GATEWAY_SERVICES = Object.keys(BLOCKS);

export const getPrefixListId = (serviceName: string): string =>
  `pl-${createHash('sha256').update(serviceName).digest('hex').slice(0, 8)}`;

const listPrefixLists = ({ region }: Scope) =>
  Object.entries(BLOCKS).map(([service, block]) => {
    const prefixListName = `com.amazonaws.${region}.${service}`;
    return { prefixListId: getPrefixListId(prefixListName), prefixListName, cidrSet: [block] };
  });

/** @throws KeyspanError InvalidPrefixListId.NotFound */
export function requirePrefixList(scope: Scope, id: string): string {
  if (listPrefixLists(scope).some(({ prefixListId }) => prefixListId === id)) return id;
  const message = `The prefix list ID '${id}' does not exist`;
  throw new KeyspanError('InvalidPrefixListId.NotFound', message);
}

const LIST_FILTERS = filterTable('prefix-list-id prefix-list-name');

export const PREFIX_LIST_ACTIONS: Ec2Actions = {
  DescribePrefixLists: action({
    request: { PrefixListId: list(TEXT), Filter: FILTERS, ...PAGING },
    run: ({ network }, params) => {
      const isWanted = readFilters(LIST_FILTERS, params.Filter);
      const ids = params.PrefixListId?.map((id) => requirePrefixList(network, id)) ?? [];
      const wanted = listPrefixLists(network)
        .filter((one) => (ids.length === 0 || ids.includes(one.prefixListId)) && isWanted(one))
        .map((one) => [one.prefixListId, one] as const);
      return paginate('prefixListSet', wanted, params);
    },
  }),
};
