import { shownState } from '../../cluster/records/cluster-states.js';
import { describeCluster, type ClusterView } from '../../cluster/records/api-description.js';
import { firstPage } from '../codecs/pagination.js';
import { on } from '../../auth/policies/service-authorization.js';
import * as field from '../../protocol/aws/cloudhsm.js';
import { integer, list } from '../../protocol/aws/shapes.js';
import type { AwsCaller } from '../endpoint/service.js';
import { readFilters, type FilterTable } from './filters.js';
import {
  action,
  isOwn,
  parsePageToken,
  type CloudHsmParts,
  type CloudHsmActions,
} from './operation.js';
import { selectPolled } from './waits.js';

/**
 * The filters of DescribeClusters (CloudHSM V2 API), each with the value that it matches against.
 */
const FILTERS: FilterTable<ClusterView> = {
  clusterIds: ({ record }) => record.id,
  vpcIds: ({ record }) => record.vpcId,
  states: ({ record }, nowMs) => shownState(record, nowMs),
};
const PER_PAGE = 25;

/** The clusters of the caller's account and region. */
export const ownClusters = (parts: CloudHsmParts, caller: AwsCaller): ClusterView[] =>
  parts.clusters().filter(({ record }) => isOwn(record, caller));

/** The caller's clusters, including recently deleted ones, sorted by id. */
async function listWithDeleted(parts: CloudHsmParts, caller: AwsCaller): Promise<ClusterView[]> {
  const views = new Map(ownClusters(parts, caller).map((view) => [view.record.id, view]));
  for (const record of await parts.control.deleted()) {
    if (isOwn(record, caller)) views.set(record.id, { record, members: [] });
  }
  return [...views.values()].sort((a, b) => (a.record.id < b.record.id ? -1 : 1));
}

export const CLUSTER_ACTIONS: CloudHsmActions = {
  DescribeClusters: action({
    request: {
      Filters: field.FILTERS,
      NextToken: field.NEXT_TOKEN,
      MaxResults: integer({ min: 1, max: 25 }),
    },
    response: { Clusters: list(field.CLUSTER), NextToken: field.NEXT_TOKEN },
    access: on.everything,
    run: async (parts, params, caller, call) => {
      const { Filters, MaxResults = PER_PAGE, NextToken } = params;
      const isWanted = readFilters(Filters, FILTERS);
      const after = parsePageToken(NextToken, (id) => id) ?? '';
      const listRemaining = async (): Promise<ClusterView[]> =>
        (await listWithDeleted(parts, caller)).filter(({ record }) => record.id > after);
      if (parts.waits && !call.isPassive) {
        const page = { table: FILTERS, filters: Filters, size: MaxResults };
        const polled = selectPolled(await listRemaining(), page, parts.steady());
        const ids = new Set(polled.map(({ record }) => record.id));
        await parts.waits.poll(parts.control.listSlowSteps(({ id }) => ids.has(id)));
      }
      const nowMs = parts.steady();
      const selected = (await listRemaining()).filter((view) => isWanted(view, nowMs));
      const { items, next } = firstPage(selected, MaxResults, ({ record }) => record.id);
      const Clusters = await Promise.all(
        items.map((view) => describeClusterWithTags(parts, view, nowMs)),
      );
      return { Clusters, ...(next !== undefined && { NextToken: next }) };
    },
  }),
};

export async function describeClusterWithTags(
  { tags, rewound, waits }: CloudHsmParts,
  view: ClusterView,
  nowMs: number,
): Promise<field.CloudHsmCluster> {
  const cluster = describeCluster(view, await tags.of(view.record.id), nowMs, rewound());
  const isCsrEarly =
    cluster.State === 'UNINITIALIZED' && cluster.Hsms?.[0]?.State === 'CREATE_IN_PROGRESS';
  // under a time scale, scripts may rely on the early CSR
  return waits && isCsrEarly ? { ...cluster, Certificates: {} } : cluster;
}
