import type { BackupStatus, ListedBackup } from '../../../protocol/keyspan/backup-actions.js';
import { ActionButton, ActionForm } from '../components/action-button.js';
import { Choice, useField } from '../components/fields.js';
import { Details, Notice, Page, Panel } from '../components/layout.js';
import { Status } from '../components/status.js';
import { formatDateTime } from '../state/format.js';
import { nameCluster } from '../state/cluster-name.js';
import { clusters } from '../state/live.js';
import { link } from '../state/route.js';
import { createFromBackup, deleteBackup, undeleteBackup } from './backup-actions.js';
import { Retention } from './retention.js';

/** The cluster that a backup was taken of. */
export function Source({ id }: { id: string }) {
  if (clusters.value.some((one) => one.id === id)) {
    return <a href={link('cluster', { id })}>{nameCluster(id)}</a>;
  }
  // an imported backup's cluster never existed here
  return (
    <>
      <span class="mono">{id}</span> <span class="muted">deleted or elsewhere</span>
    </>
  );
}

export function BackupPage({ backup }: { backup: ListedBackup }) {
  const { id, state, cluster, account, region, created } = backup;
  return (
    <Page
      title={id}
      badge={<Status state={state} />}
      summary={<a href={link('backups')}>All backups</a>}
      actions={<Deletion backup={backup} />}
    >
      {state === 'PENDING_DELETION' && (
        <Notice tone="warn">
          This backup is purged seven days after its deletion. Until then you can undo that.
        </Notice>
      )}
      <div class="columns">
        <Panel title="Overview">
          <Details
            items={[
              ['Cluster', <Source id={cluster} />],
              ['Created', `${formatDateTime(created)} UTC`],
              ['Location', `${region}, account ${account}`],
            ]}
          />
        </Panel>
        <Retention backup={backup} />
      </div>
      {state === 'READY' && <Restore backup={backup} />}
    </Page>
  );
}

/** The button turns into its opposite in place, so that it keeps the keyboard's focus. */
const Deletion = ({ backup }: { backup: BackupStatus }) =>
  backup.state === 'PENDING_DELETION' ? (
    <ActionButton action={undeleteBackup(backup)}>Undo the deletion</ActionButton>
  ) : (
    <ActionButton
      class="danger"
      action={deleteBackup(backup)}
      blocked={backup.state !== 'READY' && 'The backup is not complete yet.'}
      confirm={[
        `Delete ${backup.id}?`,
        'To keep a copy, run keyspan backup export first. No cluster can be created from a ' +
          'deleted backup. You can undo this for seven days, and then it is destroyed.',
      ]}
    >
      Delete
    </ActionButton>
  );

function Restore({ backup }: { backup: BackupStatus }) {
  const hsms = useField('2');
  return (
    <Panel title="Restore">
      <p class="muted">
        As in AWS, restoring creates a new cluster with the backup's keys and users. A key store
        needs two HSMs.
      </p>
      <ActionForm
        submit="Create a cluster from it"
        action={createFromBackup(backup, Number(hsms.value))}
        onDone={({ id }) => (location.hash = link('cluster', { id }))}
      >
        <div class="toolbar">
          <Choice label="HSMs" choices={['1', '2', '3']} {...hsms} />
        </div>
      </ActionForm>
    </Panel>
  );
}
