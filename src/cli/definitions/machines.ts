import type { Command } from 'commander';
import { withShared, type Act } from '../shared-options.js';

const load = (): Promise<typeof import('../installation/machine.js')> =>
  import('../installation/machine.js');

export function addMachines(program: Command, act: Act): void {
  withShared(program.command('invite'))
    .description('print an invitation for one more machine; it works once, for an hour')
    .option('-o, --output <file>', 'write it to a file that only you can read')
    .action(async (_: unknown, command: Command) => {
      await act(async () => (await load()).invite(command.optsWithGlobals()));
    });
  const machine = withShared(program.command('machine')).description(
    'the machines of an installation in etcd',
  );
  withShared(machine.command('list'))
    .description('list the machines, with their zones and the leader')
    .action(async (_: unknown, command: Command) => {
      await act(async () => (await load()).listMachines(command.optsWithGlobals()));
    });
  withShared(machine.command('remove'))
    .description('remove a machine that is down, and its HSMs')
    .argument('<name>', 'from machine list')
    .option('--force', 'give up keys that are only on this machine and in no backup')
    .action(async (name: string, _: unknown, command: Command) => {
      await act(async () => (await load()).removeMachine({ ...command.optsWithGlobals(), name }));
    });
}
