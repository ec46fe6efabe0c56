import { shownState } from '../../cluster/records/cluster-states.js';
import { describeCluster, type ClusterView } from '../../cluster/records/api-description.js';
import type { CloudHsmCluster } from '../../protocol/aws/cloudhsm.js';
import { firstPage } from '../../protocol/aws/pagination.js';
import type { AwsCaller } from '../endpoint/service.js';
import { readFilters, type FilterTable } from './filters.js';
import { isOwn, parsePageToken, type CloudHsmParts, type Operation } from './operation.js';

/**
 * The filters of DescribeClusters (CloudHSM V2 API), each with the value that it matches against.
 */
const FILTERS: FilterTable<ClusterView> = {
  clusterIds: ({ record }) => record.id,
  vpcIds: ({ record }) => record.vpcId,
  states: ({ record }, nowMs) => shownState(record, nowMs),
};
const PER_PAGE = 25;

/** The clusters of the caller's account and region, sorted by id. */
export const ownClusters = (parts: CloudHsmParts, caller: AwsCaller): ClusterView[] =>
  parts
    .clusters()
    .filter(({ record }) => isOwn(record, caller))
    .toSorted((a, b) => (a.record.id < b.record.id ? -1 : 1));

export const describeClusters: Operation<'DescribeClusters'> = async (parts, params, caller) => {
  const { Filters, MaxResults = PER_PAGE, NextToken } = params;
  const nowMs = parts.simulated();
  const isWanted = readFilters(Filters, FILTERS);
  const after = parsePageToken(NextToken, (id) => id) ?? '';
  const selected = ownClusters(parts, caller)
    .filter((view) => isWanted(view, nowMs))
    .filter(({ record }) => record.id > after);
  const { items, next } = firstPage(selected, MaxResults, ({ record }) => record.id);
  const Clusters = await Promise.all(
    items.map((view) => describeClusterWithTags(parts, view, nowMs)),
  );
  return { Clusters, ...(next !== undefined && { NextToken: next }) };
};

export async function describeClusterWithTags(
  { tags }: CloudHsmParts,
  view: ClusterView,
  nowMs: number,
): Promise<CloudHsmCluster> {
  return describeCluster(view, await tags.of(view.record.id), nowMs);
}
