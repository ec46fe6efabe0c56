/** The simulated clock, which the operator can move. */
export interface ClockStatus {
  /** the simulated time: ISO 8601, UTC */
  readonly simulated: string;
  /** the machine's time */
  readonly real: string;
  /** how far the simulated time is ahead of the machine's, in milliseconds */
  readonly offsetMs: number;
  /** only after a move of the clock that has destroyed something */
  readonly destroyed?: ClockLosses;
  /** what the move would have destroyed, if the store were not an old copy */
  readonly postponed?: KeyLosses;
  /** the backups whose retention has ended in the move, and that stay only while they are needed */
  readonly overdueBackups?: readonly NamedBackup[];
}

export type ClockEffects = Pick<ClockStatus, 'destroyed' | 'postponed' | 'overdueBackups'>;

/** What a move would do. The move can be made to depend on this still being so. */
export interface ClockPreview extends ClockEffects {
  /** identifies the losses */
  readonly digest: string;
}

/** Identifies each loss. A key can lose its material first, and be destroyed later. */
export const listLosses = ({
  destroyed,
  postponed,
  overdueBackups = [],
}: ClockEffects): string[] => [
  ...[destroyed, postponed].flatMap((losses) => [
    ...(losses?.keys ?? []).map(({ arn }) => `key ${arn}`),
    ...(losses?.materials ?? []).map(({ arn }) => `material ${arn}`),
  ]),
  ...(destroyed?.backups ?? []),
  ...overdueBackups.map(({ id }) => `overdue ${id}`),
];

export interface KeyLosses {
  /** the KMS keys that have reached their deletion date */
  readonly keys: readonly NamedKmsKey[];
  /** the KMS keys of which imported material has expired */
  readonly materials: readonly NamedKmsKey[];
}

export interface ClockLosses extends KeyLosses {
  /** the ids of the backups that have expired, or whose deletion can no longer be undone */
  readonly backups: readonly string[];
  /** the same backups, in the same order */
  readonly backupDetails: readonly NamedBackup[];
}

export interface NamedKmsKey {
  readonly arn: string;
  readonly aliases: readonly string[];
}

export interface NamedBackup {
  readonly id: string;
  readonly cluster: string;
  /** ISO 8601, UTC */
  readonly created: string;
}
