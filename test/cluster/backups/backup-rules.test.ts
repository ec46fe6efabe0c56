import { expect, test } from 'vitest';
import {
  findObstacle,
  getQuietMs,
  holdsEveryKey,
  listRestoreSources,
} from '../../../src/cluster/backups/backup-rules.js';
import type { LedgerEntry } from '../../../src/cluster/keys/key-ledger.js';
import type { ClusterRecord } from '../../../src/cluster/records/cluster.js';
import type { Channel } from '../../../src/cluster/supervision/channel.js';
import { newBackupId, newHsmKeyId } from '../../../src/core/ids.js';
import { LIMITS } from '../../../src/core/limits.js';
import { clusterRecord, hsmRecord } from '../../support/cluster/cluster-record.js';

const [SOURCE, ROLLBACK] = [newBackupId(), newBackupId()];
const UP = { record: hsmRecord(), channel: {} as Channel };
const DOWN = { ...UP, channel: undefined };
const JOINING = { ...DOWN, record: hsmRecord({ joined: false }) };
const ROLLING_BACK = { state: 'ROLLBACK_IN_PROGRESS', rollbackBackup: ROLLBACK } as const;

test.each<[Partial<ClusterRecord>, (typeof UP | typeof DOWN)[], string | undefined]>([
  [{}, [DOWN, UP], undefined],
  [{}, [DOWN, DOWN], 'none of its HSMs is in service'],
  [{ state: 'INITIALIZE_IN_PROGRESS' }, [UP], 'it is not active'],
  [{ certificate: null }, [UP], 'it is not active'],
  [{ restoreFrom: SOURCE }, [UP], 'it is still being restored'],
  [ROLLING_BACK, [UP], 'it is still being restored'],
  [{ rollbackBackup: ROLLBACK }, [UP], undefined],
])('the obstacle to a backup, case %#', (changes, members, obstacle) => {
  const record = clusterRecord({ certificate: 'signed', ...changes });
  expect(findObstacle({ record, members })).toBe(obstacle);
});

test('a backup waits longer for an HSM that is joining, but not for one that is down', () => {
  expect(getQuietMs([UP, JOINING])).toBe(LIMITS.backup_joining_wait_ms);
  expect(getQuietMs([UP, DOWN])).toBe(LIMITS.backup_quiet_ms);
  expect(getQuietMs([{ ...JOINING, channel: UP.channel }])).toBe(LIMITS.backup_quiet_ms);
});

test.each<[string, LedgerEntry['state'], number | undefined, boolean]>([
  ['is unchanged', 'live', 2, true],
  ['has lost a share since', 'live', 1, false],
  ['has an older record than in the backup', 'live', 3, false],
  ['is newer than the backup', 'live', undefined, false],
  ['is still being created', 'intent', undefined, true],
  ['was never committed', 'abandoned', undefined, true],
])('whether a backup has every key if the second one %s', (_, state, savedRevision, holds) => {
  const [first, second] = [newHsmKeyId(), newHsmKeyId()];
  const live = (revision: number) => ({ state: 'live' as LedgerEntry['state'], revision });
  const saved = new Map([[first, { entry: live(1) }]]);
  if (savedRevision) saved.set(second, { entry: live(savedRevision) });
  const ledger = new Map([[first, live(1)]]).set(second, { state, revision: 2 });
  expect(holdsEveryKey(saved, ledger)).toBe(holds);
});

test.each<[Partial<ClusterRecord>, string[]]>([
  [{}, []],
  [{ restoreFrom: SOURCE }, [SOURCE]],
  [{ rollbackBackup: ROLLBACK, rollbackUntilMs: 101 }, [ROLLBACK]],
  [{ rollbackBackup: ROLLBACK, rollbackUntilMs: 100 }, []],
  [{ ...ROLLING_BACK, restoreFrom: SOURCE }, [SOURCE, ROLLBACK]],
])('the backups that a cluster may yet restore, case %#', (changes, sources) => {
  expect(listRestoreSources(clusterRecord(changes), 100)).toEqual(sources);
});
