import type { Command } from 'commander';
import { clusterOption, withShared, type Act } from '../shared-options.js';

export function addCluster(program: Command, act: Act): void {
  const cluster = withShared(program.command('cluster')).description('the cluster as a whole');
  withShared(cluster.command('list'))
    .description('list the clusters, with their states and active HSMs')
    .action(async (_: unknown, command: Command) => {
      const { printClusters } = await import('../clusters/cluster-list.js');
      await act(() => printClusters(command.optsWithGlobals()));
    });
  withShared(cluster.command('check'))
    .description(
      'list keys that HSMs lack or should not have; exit code 1 if anything needs repair',
    )
    .option('--repair', 'repair first')
    .addOption(clusterOption())
    .action(async (_: unknown, command: Command) => {
      const { checkCluster } = await import('../clusters/cluster.js');
      await act(() => checkCluster(command.optsWithGlobals()));
    });
  withShared(cluster.command('discard-unknown'))
    .description('destroy copies of keys that are not in the ledger')
    .argument('[key...]', 'ids from cluster check')
    .option('--all', 'all unknown copies')
    .addOption(clusterOption())
    .action(async (keys: string[], _: unknown, command: Command) => {
      const { discardUnknown } = await import('../clusters/cluster.js');
      await act(() => discardUnknown({ ...command.optsWithGlobals(), keys }));
    });
}

export function addStore(program: Command, act: Act): void {
  const store = withShared(program.command('store')).description("the installation's database");
  withShared(store.command('adopt'))
    .description('accept a store that is older than its tokens')
    .addOption(clusterOption())
    .action(async (_: unknown, command: Command) => {
      const { adoptStore } = await import('../installation/store.js');
      await act(() => adoptStore(command.optsWithGlobals()));
    });
  withShared(store.command('move'))
    .description("move a stopped home's records to etcd, or back")
    .requiredOption('--to <store>', 'etcd://HOST:PORT,... or sqlite')
    .action(async (_: unknown, command: Command) => {
      const { moveStore } = await import('../installation/store.js');
      await act(() => moveStore(command.optsWithGlobals()));
    });
}
