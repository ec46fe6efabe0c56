import { labelCluster, type NamedCluster } from '../state/cluster-name.js';

interface TabProps {
  readonly title: string;
  readonly detail: string;
  readonly href: string;
  readonly isCurrent: boolean;
}

interface ClusterTabsProps {
  readonly clusters: readonly NamedCluster[];
  readonly current: string | undefined;
  readonly linkTo: (id: string) => string;
  /** a tab before those of the clusters */
  readonly first?: TabProps;
}

const Tab = ({ title, detail, href, isCurrent }: TabProps) => (
  <a href={href} aria-current={isCurrent ? 'true' : undefined}>
    <strong>{title}</strong> <span class="muted">{detail}</span>
  </a>
);

/** Links to a page's view of each cluster. It shows nothing if there is no choice. */
export function ClusterTabs({ clusters, current, linkTo, first }: ClusterTabsProps) {
  const tabs = clusters.map((cluster) => ({
    ...labelCluster(cluster),
    href: linkTo(cluster.id),
    isCurrent: cluster.id === current,
  }));
  if (first) tabs.unshift(first);
  if (tabs.length < 2) return null;
  return (
    <nav class="cluster-tabs" aria-label="Clusters">
      {tabs.map((tab) => (
        <Tab key={tab.href} {...tab} />
      ))}
    </nav>
  );
}
