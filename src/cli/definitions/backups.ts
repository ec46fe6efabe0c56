import type { Command } from 'commander';
import { isRegion } from '../../core/arn.js';
import { checked } from '../terminal/option-values.js';
import { withShared, type Act } from '../shared-options.js';

export function addBackups(program: Command, act: Act): void {
  const backup = withShared(program.command('backup')).description('backups of clusters');
  const file = '--passphrase-file <file>';
  const fromFile = 'file whose first line is the passphrase; prompted for by default';
  withShared(backup.command('list'))
    .description('list the backups of all clusters')
    .action((options) =>
      act(async () => await (await import('../clusters/backup.js')).listBackups(options)),
    );
  withShared(backup.command('export'))
    .description('write a backup to a file, encrypted with a passphrase')
    .argument('<id>', 'backup-…')
    .requiredOption('-o, --out <file>', 'output file')
    .option(file, fromFile)
    .action((id: string, options) =>
      act(
        async () => await (await import('../clusters/backup.js')).exportBackup({ ...options, id }),
      ),
    );
  withShared(backup.command('import'))
    .description('add an exported backup to this installation')
    .argument('<file>', 'file written by `backup export`')
    .option('--region <region>', 'the region to import it into', checked(isRegion, 'a region'))
    .option(file, fromFile)
    .action((path: string, options) =>
      act(
        async () =>
          await (await import('../clusters/backup.js')).importBackup({ ...options, file: path }),
      ),
    );
}
