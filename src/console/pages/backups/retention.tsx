// How long a backup stays.
import type { ListedBackup } from '../../../protocol/keyspan/backup-actions.js';
import { ActionButton } from '../components/action-button.js';
import { Details, Panel } from '../components/layout.js';
import { formatDate, formatDateTime } from '../state/format.js';
import { setNeverExpires } from './backup-actions.js';

/** A few words for a list. */
export function describeEnd({ expires, purges, neverExpires }: ListedBackup): string {
  if (purges) return `Purged on ${formatDate(purges)}`;
  if (expires) return `Expires on ${formatDate(expires)}`;
  return neverExpires ? 'Never expires' : 'Kept';
}

function describeExpiry({ expires, neverExpires }: ListedBackup): string {
  if (expires) return `${formatDateTime(expires)} UTC`;
  if (neverExpires) return 'Never';
  return "No date. A cluster's latest backup is kept, and so is a copy from another region.";
}

export function Retention({ backup }: { backup: ListedBackup }) {
  const { state, purges, neverExpires } = backup;
  return (
    <Panel title="Retention" aside={state === 'READY' && <Keeping backup={backup} />}>
      <Details
        items={[
          purges ? ['Purge', `${formatDateTime(purges)} UTC`] : ['Expiry', describeExpiry(backup)],
          ['NeverExpires', neverExpires ? 'Set' : 'Not set'],
        ]}
      />
    </Panel>
  );
}

/** The button turns into its opposite in place, so that it keeps the keyboard's focus. */
const Keeping = ({ backup }: { backup: ListedBackup }) =>
  backup.neverExpires ? (
    <ActionButton
      action={setNeverExpires(backup, false)}
      confirm={[
        `Let ${backup.id} expire?`,
        "If it is already older than its cluster's retention period, it is destroyed now.",
      ]}
    >
      Let it expire
    </ActionButton>
  ) : (
    <ActionButton action={setNeverExpires(backup, true)}>Keep it</ActionButton>
  );
