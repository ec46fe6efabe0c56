// Which backups a move suggests for a lost key. Its AWS CLI is a stand-in that reads files.
// @module-tag jq
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import { outputIn } from '../../support/programs/installed-project.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const KEY_CREATED = 200;
const SCRIPT = `set -euo pipefail
  source "$PARTS/compare-backups.sh"
  WORK=. NEW=new STORE=cks-shop DEFINITIONS='def word: .;'
  attempt_aws() { cp "$2" output; }
  read_output() { jq -r "$1" output; }
  print_command() { echo "$@"; }
  echo arn > lost-keys
  print_backups`;

const tagged = (Value: string) => ({ TagList: [{ Key: 'key-store-runbook', Value }] });
const cluster = (ClusterId: string, more = {}) => ({
  ClusterId,
  Certificates: { ClusterCertificate: 'shared' },
  ...more,
});
const backup = (ClusterId: string, CreateTimestamp: number, more = {}) => ({
  BackupId: `backup-${CreateTimestamp}`,
  ClusterId,
  CreateTimestamp,
  ...more,
});
const TEMPORARY = { SourceBackupId: 'backup-100', ...tagged('recovers new') };

async function suggest(
  clusters: object[],
  backups: object[],
  STORE_CLUSTER = 'old',
  folder = temporaryDirectory(),
) {
  const answers = {
    'describe-key': { KeyMetadata: { CreationDate: KEY_CREATED } },
    'describe-clusters': { Clusters: [cluster('old'), cluster('new'), ...clusters] },
    'describe-backups': { Backups: [backup('old', 100), ...backups] },
  };
  for (const [name, answer] of Object.entries(answers))
    writeFileSync(join(folder, name), JSON.stringify(answer));
  const env = { PARTS: packageFile('docs/runbook'), STORE_CLUSTER };
  return outputIn(folder, ['bash', '-c', SCRIPT], env);
}

test.each([
  ['is listed', [cluster('other', TEMPORARY)], backup('other', 400)],
  ['is known only from its backup', [], backup('other', 400, tagged('recovers new'))],
])("recover's temporary cluster is no source if it %s", async (_, clusters, itsBackup) => {
  expect(await suggest(clusters, [itsBackup])).toContain('no other backup');
  const withUsefulBackup = await suggest(clusters, [backup('old', 300), itsBackup]);
  expect(withUsefulBackup).toContain('BACKUP=backup-300');
  expect(withUsefulBackup).not.toContain('backup-400');
});

test('a deleted cluster has no tags, but the folder knows that it was temporary', async () => {
  const folder = temporaryDirectory();
  const suggestThere = () =>
    suggest([cluster('other', { State: 'DELETED' })], [backup('other', 400)], 'old', folder);
  expect(await suggestThere()).toContain('BACKUP=backup-400');
  writeFileSync(join(folder, 'temporary-clusters'), 'earlier\nother\n');
  expect(await suggestThere()).toContain('no other backup');
});

test.each([
  ['a temporary cluster to which the store has moved', TEMPORARY, 'other'],
  ['an earlier replacement, which may have got copies', tagged('replaces old'), 'old'],
])('%s is a source', async (_, fields, storeCluster) => {
  const output = await suggest([cluster('other', fields)], [backup('other', 400)], storeCluster);
  expect(output).toContain('BACKUP=backup-400');
});
