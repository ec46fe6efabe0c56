import { expect, test } from 'vitest';
import { findBestBackup } from '../../../src/cluster/backups/best-backup.js';
import { newClusterId, newHsmKeyId, type BackupId } from '../../../src/core/ids.js';
import { backupRecord } from '../../support/cluster/backup-content.js';

const cluster = newClusterId();
const BACKUPS = {
  own: backupRecord({ cluster, watermark: 10 }),
  imported: backupRecord({ cluster, watermark: 20, copiedMs: 1 }),
};
const [first, second, ...foreign] = Array.from({ length: 5 }, newHsmKeyId);
const ledger = new Map([first, second].map((key) => [key, { state: 'live' }] as const));

test.each([
  { has: 'more live keys', own: [first], imported: [first, second], best: 'imported' },
  { has: 'the same keys', own: [first], imported: [first], best: 'own' },
  {
    has: 'fewer live keys, and many that this home never had',
    own: [first, second],
    imported: [first, ...foreign],
    best: 'own',
  },
] as const)('if a newer import has $has, the $best backup is the best', async (row) => {
  const readKeys = async (id: BackupId) =>
    new Map((id === BACKUPS.own.id ? row.own : row.imported).map((key) => [key, {}] as const));
  const backups = { present: () => Object.values(BACKUPS), readKeys };
  expect(await findBestBackup(cluster, ledger, backups)).toBe(BACKUPS[row.best].id);
});
