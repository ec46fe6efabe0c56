// Turns what the daemon knows about a cluster into the input of `planRecovery`.
import type { HsmKeyId } from '../../core/ids.js';
import type {
  HsmEvidence,
  LossEvidence,
  RecoveryEvidence,
} from '../../core/recovery/recovery-rule.js';
import { nameBackup } from '../../protocol/keyspan/repair-actions.js';
import type { SearchResult } from '../backups/backup-search.js';
import { isInService } from '../keys/key-diagnosis.js';
import type { Member } from '../records/member.js';
import type { ServedCluster } from '../served-cluster.js';
import { isFailing } from '../startup/readiness.js';
import type { FolderSearch } from './old-tokens.js';

function getHealth(member: Member): HsmEvidence['health'] {
  if (isInService(member)) return 'serving';
  if (member.supervisor.intent !== 'run') return 'stopped';
  return isFailing(member) ? 'failing' : 'starting';
}

/** Reads only memory, so it also works on a follower. */
export const observeCluster = (cluster: ServedCluster): RecoveryEvidence => ({
  hsms: cluster.members.map((member) => ({
    id: member.id,
    state: member.supervisor.state,
    health: getHealth(member),
    ...(member.supervisor.lacksProgram && { lacksProgram: true }),
  })),
  isStoreShared: cluster.isStoreShared,
  oldStore: cluster.isStoreBehind ? 'a token is newer than it' : undefined,
});

/** A field is absent until that search has been made. */
export interface Searches {
  readonly backups?: SearchResult | undefined;
  readonly folders?: FolderSearch | undefined;
}

export function summarizeSearches(
  wanted: readonly HsmKeyId[],
  { backups, folders }: Searches,
): Omit<LossEvidence, 'isConfirmed'> {
  const holders = backups?.holders ?? [];
  const sources = wanted.map((key) => {
    const backup = holders.find(({ keys }) => keys.has(key));
    return backup ? nameBackup(backup) : folders?.tokens.find(({ keys }) => keys.has(key))?.path;
  });
  return {
    isSearched: backups !== undefined && folders !== undefined,
    sources: [...new Set(sources.filter((source) => source !== undefined))],
    hasAll: !sources.includes(undefined),
    hasEarlierVersions: holders.some(({ earlier }) => wanted.some((key) => earlier.has(key))),
    unreadableBackups: backups?.unreadable ?? [],
    closedSources: [...(backups?.closed ?? []), ...(folders?.closed ?? [])],
  };
}
