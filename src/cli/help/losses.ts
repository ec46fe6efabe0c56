// What each command can destroy, for its help and for the manual.

export interface Loss {
  /** the way that keeps the data */
  readonly harmless: string;
  /** what the command destroys */
  readonly lost: string;
}

const SNAPSHOT_FIRST =
  'To be able to undo this until Keyspan stops, run `keyspan snapshot take` first.';
const KEEP_BACKUP = 'To keep a backup, set NeverExpires on it, or run `keyspan backup export`.';

const ADOPTION: Loss = {
  harmless: 'If you have the current store, stop Keyspan and put it back, which keeps every key.',
  lost:
    'Once you adopt an old store, newer keys cannot be used, and deletions that you have ' +
    'canceled since will go ahead.',
};

/** By the command's words. `test/cli/losses.test.ts` fails for a command that it does not list. */
export const LOSSES: Readonly<Record<string, Loss>> = {
  up: {
    harmless: 'Without --ephemeral and --adopt-store, the keys are kept.',
    lost: `With --ephemeral, every key and backup is deleted when Keyspan stops. ${ADOPTION.lost}`,
  },
  down: {
    harmless: 'Without --delete, a persistent installation keeps its keys and backups.',
    lost: 'With --delete, they are all destroyed. Snapshots end in either case.',
  },
  restart: {
    harmless: 'The keys and backups are kept.',
    lost: 'Snapshots end, and so do their copies of deleted keys.',
  },
  'machine remove': {
    harmless: 'Without --force, a machine is removed only if the others have every key.',
    lost: 'With --force, the keys that only this machine has are lost.',
  },
  'store adopt': ADOPTION,
  'snapshot restore': {
    harmless: SNAPSHOT_FIRST,
    lost: 'A restore destroys the keys, key versions and tokens that are newer than the snapshot.',
  },
  'snapshot delete': {
    harmless: 'Keep the snapshot if you may need a key that was deleted after it was taken.',
    lost: 'The last copy of such a key may be destroyed with it.',
  },
  'clock advance': {
    harmless:
      'To leave your own data alone, test in a temporary installation, with `keyspan run`. ' +
      `To keep a key, run \`keyspan key delete KEY --cancel\`. ${KEEP_BACKUP}`,
    lost:
      'Advancing the clock destroys the keys that reach their deletion date, imported material ' +
      'that expires, and backups that outlive their retention period (90 days by default).',
  },
  'clock reset': {
    harmless: 'If `keyspan clock show` says that the clock is ahead, a reset destroys nothing.',
    lost: 'If it is behind, a reset destroys the keys, material and backups that become due.',
  },
  'token delete': {
    harmless: SNAPSHOT_FIRST,
    lost: 'Every key and other object on the token is destroyed.',
  },
  'key delete': {
    harmless: 'If you may need the key again, run `keyspan key disable` instead.',
    lost:
      'After the waiting period, every version of the key is destroyed, and nothing that it has ' +
      'encrypted can be read.',
  },
  'hsm wipe': {
    harmless: "To test an outage, run `keyspan hsm kill`, which keeps the HSM's files.",
    lost: 'A wipe destroys them, with any key that only this HSM holds.',
  },
  'backup create': {
    harmless: KEEP_BACKUP,
    lost: 'If the cluster has reached its limit of backups, the oldest one is deleted.',
  },
  'cluster delete': {
    harmless:
      'To get the keys back later, keep the last backup, and pass it to ' +
      '`keyspan cluster create --from-backup`.',
    lost: "The cluster's HSMs are destroyed with all their keys.",
  },
  'cluster discard-unknown': {
    harmless:
      'Unknown copies do no harm, and can stay. If you have adopted an old store, ' +
      '`keyspan cluster check` says how to use the newer keys again.',
    lost: 'This command destroys them for good, even if they are the only copies.',
  },
  'cluster recover-lost': {
    harmless: 'If you have a later backup elsewhere, run `keyspan backup import` first.',
    lost: 'With --earlier-versions, the later changes to a lost token or object are given up.',
  },
  'cluster discard-lost': {
    harmless: 'Run `keyspan cluster recover-lost` first, which brings back what the backups have.',
    lost:
      'A discarded key, version or token counts as deleted, and cannot be recovered in this ' +
      'cluster even if you find a copy.',
  },
};

export function describeLoss(command: string): string | undefined {
  const loss = LOSSES[command];
  return loss && `${loss.harmless} ${loss.lost}`;
}
