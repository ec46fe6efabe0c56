import { useState } from 'preact/hooks';
import type { ListedBackup } from '../../../protocol/keyspan/backup-actions.js';
import { ActionForm } from '../components/action-button.js';
import { Choice, useChoice } from '../components/fields.js';
import { Empty, ErrorNotice, Page, Panel } from '../components/layout.js';
import { List } from '../components/list.js';
import { NewButton } from '../components/new-button.js';
import { NotFound } from '../components/not-found.js';
import { Status } from '../components/status.js';
import type { Column } from '../components/table.js';
import { formatRegion } from '../state/callers.js';
import { formatDateTime } from '../state/format.js';
import { nameCluster } from '../state/cluster-name.js';
import { clusters } from '../state/live.js';
import { useQuery } from '../state/query.js';
import { link, params } from '../state/route.js';
import { BackupPage, Source } from './backup-page.js';
import { createBackup } from './backup-actions.js';
import { describeEnd } from './retention.js';
import { isUsable } from '../../../protocol/cloudhsm/usable-states.js';

interface Row extends ListedBackup {
  /** its place in the order in which the backups were taken */
  readonly order: number;
}

const COLUMNS: readonly Column<Row>[] = [
  {
    title: 'Backup',
    value: ({ id }) => id,
    cell: (backup) => (
      <>
        <a class="mono" href={link('backups', { id: backup.id })}>
          {backup.id}
        </a>
        <span class="backup-dates muted">{formatDateTime(backup.created)}</span>
        <span class="backup-dates muted">{describeEnd(backup)}</span>
      </>
    ),
  },
  { title: 'State', value: ({ state }) => state, cell: ({ state }) => <Status state={state} /> },
  {
    title: 'Cluster',
    class: 'wide fill wrap',
    value: ({ cluster }) => nameCluster(cluster),
    cell: ({ cluster }) => <Source id={cluster} />,
  },
  { title: 'Region', class: 'wide muted', value: formatRegion, cell: formatRegion },
  {
    title: 'Created',
    class: 'wide muted',
    value: ({ order }) => order,
    cell: ({ created }) => formatDateTime(created),
  },
  {
    title: 'Retention',
    class: 'wide muted',
    value: ({ expires, purges }) => expires ?? purges ?? 'never',
    cell: describeEnd,
  },
  {
    title: 'Actions',
    class: 'wide end',
    cell: ({ id, state }) =>
      state === 'READY' && (
        <a href={link('backups', { id })}>
          Restore<span class="unseen"> {id}</span>
        </a>
      ),
  },
];

const hasDatesOutOfOrder = (backups: readonly ListedBackup[]): boolean =>
  backups.some(({ created }, at) => created < (backups[at - 1]?.created ?? ''));

export function BackupsPage() {
  const [isCreating, setCreating] = useState(false);
  const { data, error } = useQuery('BackupList', {});
  const wanted = params.value['id'];
  if (wanted && data) {
    const backup = data.backups.find(({ id }) => id === wanted);
    if (backup) return <BackupPage key={wanted} backup={backup} />;
    return (
      <NotFound noun="backup" name={wanted} list={<a href={link('backups')}>All backups</a>} />
    );
  }
  const create = (
    <NewButton isOpen={isCreating} setOpen={setCreating}>
      New backup
    </NewButton>
  );
  return (
    <Page
      title="Backups"
      summary="Each cluster's keys and users are backed up daily, and whenever its HSMs change."
      actions={create}
    >
      <ErrorNotice error={error} />
      {isCreating && <CreateBackup onDone={() => setCreating(false)} />}
      {data && hasDatesOutOfOrder(data.backups) && (
        <p class="muted">
          The clock was moved back, so some backups have later dates than those taken after them.
          Created sorts by the order in which they were taken.
        </p>
      )}
      {data && (
        <List
          title="All backups"
          noun="backup"
          name="backups"
          sort="-Created"
          columns={COLUMNS}
          rows={data.backups.map((backup, order) => ({ ...backup, order }))}
          rowKey={({ id }) => id}
          empty={
            <Empty title="No backups yet">
              The first one is taken shortly after a cluster becomes active.
            </Empty>
          }
        />
      )}
    </Page>
  );
}

function CreateBackup({ onDone }: { onDone: () => void }) {
  const active = clusters.value.filter(({ state }) => isUsable(state)).map(({ id }) => id);
  const cluster = useChoice(active[0]);
  return (
    <Panel title="New backup" aside="AWS has no call for this, and takes backups by itself">
      {active.length > 0 ? (
        <ActionForm submit="Take the backup" action={createBackup(cluster.value)} onDone={onDone}>
          <div class="toolbar">
            <Choice
              label="Cluster"
              choices={active.map((id) => [id, nameCluster(id)])}
              {...cluster}
            />
          </div>
        </ActionForm>
      ) : (
        <Empty title="No cluster is active">Only an active cluster can be backed up.</Empty>
      )}
    </Panel>
  );
}
