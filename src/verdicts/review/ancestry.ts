// The clusters from which the one under review descends, by one restore after another.
import { findOrigin, type Case } from './case.js';
import { isOther, type IsIrrelevant } from './evidence.js';
import type { Item } from './outputs.js';

export interface Ancestry {
  /** nearest first */
  readonly ancestors: readonly string[];
  /** whether the last of them may have been restored too, from a cluster that is not shown */
  readonly hasGap: boolean;
}

const summarize = (cluster: Item<'clusters'>): Item<'region'> => ({
  ...cluster,
  ...cluster.Certificates,
  HsmCount: cluster.Hsms.length,
  ActiveHsmCount: cluster.Hsms.filter(({ State }) => State === 'ACTIVE').length,
  showsSource: true,
});

/** Finds another cluster in describe-clusters, or else in the list of the region's clusters. */
export function findCluster({ evidence }: Case, id: string): Item<'region'> | undefined {
  const isAnother: IsIrrelevant = (unread) => isOther(unread['ClusterId'], id);
  const described = evidence.listKnown('clusters', isAnother).map(summarize);
  const listed = evidence.listKnown('region', isAnother);
  return [...described, ...listed].find(({ ClusterId }) => ClusterId === id);
}

/** @returns undefined if the evidence does not show it */
export function judgeCluster(
  given: Case,
  id: string,
): 'is gone' | 'has no HSMs' | 'has no active HSM' | 'has HSMs' | undefined {
  const cluster = findCluster(given, id);
  if (!cluster) return given.evidence.find('region') ? 'is gone' : undefined;
  if (cluster.State.startsWith('DELETE')) return 'is gone';
  if (cluster.HsmCount === 0) return 'has no HSMs';
  return cluster.ActiveHsmCount === 0 ? 'has no active HSM' : 'has HSMs';
}

/** Each link takes a cluster's description and its source backup, and AWS forgets both in time. */
export function traceAncestry(given: Case): Ancestry {
  const ancestors: string[] = [];
  let cluster = summarize(given.cluster);
  while (cluster.SourceBackupId !== undefined) {
    const origin = findOrigin({ evidence: given.evidence, cluster });
    if (origin === undefined || ancestors.includes(origin)) return { ancestors, hasGap: true };
    ancestors.push(origin);
    const parent = findCluster(given, origin);
    if (!parent?.showsSource) return { ancestors, hasGap: true };
    cluster = parent;
  }
  return { ancestors, hasGap: false };
}
