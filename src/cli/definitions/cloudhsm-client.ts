import type { Command } from 'commander';
import { withShared, type Act } from '../shared-options.js';

const withPrefix = (command: Command): Command =>
  withShared(command).option('--prefix <path>', "the client's folder", '/opt/cloudhsm');

/** `keyspan cloudhsm-client …` */
export function addCloudhsmClient(program: Command, act: Act): void {
  const group = program
    .command('cloudhsm-client')
    .description(
      "put cloudhsm-cli, the configure tools and the library where AWS's client has them",
    )
    .enablePositionalOptions();
  withPrefix(group.command('install'))
    .description('write the programs and configuration files (needs a C compiler)')
    .option('--endpoint <url>', 'the AWS endpoint of an installation on another machine')
    .option(
      '--store-access-key',
      'connect with the access key in the environment; all users can read it',
    )
    .action(async (_: unknown, command: Command) => {
      const { install } = await import('../cloudhsm-client/install.js');
      await act(() => install(command.optsWithGlobals()));
    });
  withPrefix(group.command('uninstall'))
    .description('remove the files that install wrote')
    .action(async (_: unknown, command: Command) => {
      const { uninstall } = await import('../cloudhsm-client/install.js');
      await act(async () => uninstall(command.optsWithGlobals()));
    });
  // the installed programs call this
  group
    .command('exec <prefix> <tool> [args...]', { hidden: true })
    .helpOption(false)
    .passThroughOptions()
    .action(async (prefix: string, tool: string, args: string[]) => {
      const { runTool } = await import('../cloudhsm-client/tools.js');
      await act(() => runTool(prefix, tool, args));
    });
}
