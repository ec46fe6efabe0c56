import type { Command } from 'commander';
import { withShared, type Act } from '../shared-options.js';

/** `keyspan snapshot …` */
export function addSnapshots(program: Command, act: Act): void {
  const load = (): Promise<typeof import('../simulation/snapshot.js')> =>
    import('../simulation/snapshot.js');
  const snapshot = withShared(program.command('snapshot')).description(
    'undo what a test changed: keys, policies, users and the simulated time',
  );
  withShared(snapshot.command('take'))
    .description("save the current state and print the snapshot's id")
    .action((options) => act(async () => (await load()).takeSnapshot(options)));
  withShared(snapshot.command('restore'))
    .description('undo everything since a snapshot, including deletions')
    .argument('<id>', 'snapshot-…')
    .action((id: string, options) =>
      act(async () => (await load()).restoreSnapshot({ ...options, id })),
    );
  withShared(snapshot.command('list'))
    .description('list the snapshots, which last until the daemon stops')
    .action((options) => act(async () => (await load()).listSnapshots(options)));
  withShared(snapshot.command('delete'))
    .description('delete a snapshot and free its memory')
    .argument('<id>', 'snapshot-…')
    .action((id: string, options) =>
      act(async () => (await load()).deleteSnapshot({ ...options, id })),
    );
}
