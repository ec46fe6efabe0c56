// The one decision on what to do about a cluster that has lost its HSMs or some of its keys
// (src/cluster/recovery/DESIGN.md).

export interface HsmEvidence {
  readonly id: string;
  /** as users see it */
  readonly state: string;
  /** `stopped` by the operator; `failing` after several starts in a row have failed */
  readonly health: 'serving' | 'stopped' | 'starting' | 'failing';
  /** set if it cannot start because its daemon has lost Node.js or Keyspan's files */
  readonly lacksProgram?: true;
}

/** What happened when an HSM was started on a copy of a token. */
export type TokenCondition =
  | { readonly kind: 'intact' | 'missing' | 'damaged' }
  /** the trial proves nothing, as when the files cannot be read or the machine is too slow */
  | { readonly kind: 'unknown'; readonly reason: string };

export type TokenFinding = TokenCondition & { readonly hsm: string };

/** Where new HSMs can get the cluster's masking keys: a backup, or a token that was set aside. */
export type RestoreOrigin = { readonly backup: string } | { readonly folder: string };

/** The results of the trials for a cluster of which no HSM starts. */
export type Examination =
  /** why an HSM does not even start on a new token */
  | { readonly machineFault: string }
  | {
      readonly tokens: readonly TokenFinding[];
      readonly origin: RestoreOrigin | undefined;
      readonly unreadableBackups: readonly string[];
      readonly closedSources: readonly ClosedSource[];
    };

/** A backup or an old token that may be intact, but could not be searched. */
export interface ClosedSource {
  readonly path: string;
  readonly reason: string;
}

/** What is known about some live keys that no HSM in service has. */
export interface LossEvidence {
  /** false if only a failed request has shown the loss, and no repair has yet */
  readonly isConfirmed: boolean;
  /** false while a backup or a folder has not been tried yet */
  readonly isSearched: boolean;
  /** the names of the backups and folders that have some of the keys */
  readonly sources: readonly string[];
  readonly hasAll: boolean;
  readonly hasEarlierVersions: boolean;
  readonly unreadableBackups: readonly string[];
  readonly closedSources: readonly ClosedSource[];
}

export interface RecoveryEvidence {
  readonly hsms: readonly HsmEvidence[];
  readonly isStoreShared: boolean;
  /** why the store may be an old copy; absent if nothing suggests that */
  readonly oldStore?: string | undefined;
  /** absent until the trials have run */
  readonly examination?: Examination | undefined;
  /** absent if no key is known to be missing */
  readonly loss?: LossEvidence | undefined;
}

interface PlanToCopy {
  readonly step: 'copy-keys';
  readonly sources: readonly string[];
  readonly hasAll: boolean;
}

export interface PlanForAbsent {
  readonly step: 'restart-daemon' | 'start-hsms' | 'wait' | 'fix-hsms';
  readonly hsms: readonly HsmEvidence[];
  /** a harmless way to the keys that does not need those HSMs */
  readonly alternative?: PlanToCopy | { readonly step: 'search' };
}

/** The next step. Of these, `replace-hsms`, `revert` and `give-up` cannot be undone. */
export type RecoveryPlan =
  | { readonly step: 'none' | 'add-hsm' | 'examine-tokens' | 'leave-etcd' }
  | PlanForAbsent
  | { readonly step: 'fix-machine' | 'adopt-store'; readonly reason: string }
  | { readonly step: 'fix-access'; readonly tokens: readonly TokenFinding[] }
  | { readonly step: 'open-sources'; readonly closed: readonly ClosedSource[] }
  | { readonly step: 'supply-backup'; readonly unreadable: readonly string[] }
  | { readonly step: 'replace-hsms'; readonly origin: RestoreOrigin }
  | { readonly step: 'confirm-loss' | 'search' | 'revert' | 'give-up' }
  | PlanToCopy
  | {
      readonly step: 'put-backups-back';
      readonly unreadable: readonly string[];
      /** the step for someone who has no intact copies of those */
      readonly otherwise: 'revert' | 'give-up';
    };

export function planRecovery(evidence: RecoveryEvidence): RecoveryPlan {
  const { hsms, loss } = evidence;
  if (hsms.length === 0) return { step: 'add-hsm' };
  if (!hsms.some(({ health }) => health === 'serving')) return planForOutage(evidence);
  return loss ? planForLoss(evidence, loss) : { step: 'none' };
}

/** An HSM that may still come into service may have every key. */
function planForAbsent(all: readonly HsmEvidence[]): PlanForAbsent | undefined {
  const hsms = all.filter(({ health }) => health !== 'serving');
  const stranded = hsms.filter(({ lacksProgram }) => lacksProgram);
  if (stranded.length > 0) return { step: 'restart-daemon', hsms: stranded };
  if (hsms.some(({ health }) => health === 'stopped')) return { step: 'start-hsms', hsms };
  if (hsms.some(({ health }) => health === 'starting')) return { step: 'wait', hsms };
  return undefined;
}

function planForOutage(evidence: RecoveryEvidence): RecoveryPlan {
  const { hsms, examination, isStoreShared, oldStore } = evidence;
  const forAbsent = planForAbsent(hsms);
  if (forAbsent) return forAbsent;
  if (!examination) return { step: isStoreShared ? 'leave-etcd' : 'examine-tokens' };
  if ('machineFault' in examination) {
    return { step: 'fix-machine', reason: examination.machineFault };
  }

  const { tokens, origin, unreadableBackups, closedSources } = examination;
  const undamaged = tokens.filter(({ kind }) => kind !== 'missing' && kind !== 'damaged');
  if (undamaged.length > 0) return { step: 'fix-access', tokens: undamaged };
  if (isStoreShared) return { step: 'leave-etcd' };
  if (!hsms.every(({ id }) => tokens.some(({ hsm }) => hsm === id))) {
    return { step: 'examine-tokens' };
  }
  if (oldStore !== undefined) return { step: 'adopt-store', reason: oldStore };
  if (origin) return { step: 'replace-hsms', origin };
  if (closedSources.length > 0) return { step: 'open-sources', closed: closedSources };
  return { step: 'supply-backup', unreadable: unreadableBackups };
}

function planForLoss({ hsms, oldStore }: RecoveryEvidence, loss: LossEvidence): RecoveryPlan {
  const { sources, hasAll, unreadableBackups, closedSources } = loss;
  const forAbsent = planForAbsent(hsms);
  const copy = sources.length > 0 && ({ step: 'copy-keys', sources, hasAll } as const);
  if (forAbsent)
    return { ...forAbsent, ...(copy && oldStore === undefined && { alternative: copy }) };
  if (oldStore !== undefined) return { step: 'adopt-store', reason: oldStore };
  if (!loss.isConfirmed) return { step: 'confirm-loss' };
  if (copy) return copy;

  const failing = hsms.filter(({ health }) => health === 'failing');
  const search = !loss.isSearched && ({ step: 'search' } as const);
  if (failing.length > 0) {
    return { step: 'fix-hsms', hsms: failing, ...(search && { alternative: search }) };
  }
  if (search) return search;
  if (closedSources.length > 0) return { step: 'open-sources', closed: closedSources };
  const lastResort = loss.hasEarlierVersions ? 'revert' : 'give-up';
  if (unreadableBackups.length === 0) return { step: lastResort };
  return { step: 'put-backups-back', unreadable: unreadableBackups, otherwise: lastResort };
}
