import { link } from '../state/route.js';
import { Empty, Page } from './layout.js';

/** Showing another cluster in its place would aim the page's buttons at that one. */
export const ClusterNotFound = ({ id }: { id: string }) => (
  <Page title="Cluster not found">
    <div class="panel">
      <Empty
        title={`There is no cluster ${id}`}
        action={<a href={link('cluster')}>All clusters</a>}
      >
        If it was deleted, you can restore one of{' '}
        <a href={link('backups', { 'backups.filter': id })}>its backups</a>.
      </Empty>
    </div>
  </Page>
);
