import type { Command } from 'commander';
import { caller, withShared, type Act } from '../shared-options.js';

/** All remaining arguments go to the AWS CLI, including options and `help`. */
export function addAws(program: Command, act: Act): void {
  program
    .command('aws')
    .description(
      'run the AWS CLI against this installation: keyspan aws cloudhsmv2 describe-clusters',
    )
    .argument('[args...]', 'arguments of the AWS CLI')
    .option('--home <path>', 'the installation; must come before the arguments of the AWS CLI')
    .addOption(caller())
    .helpOption(false)
    .allowUnknownOption()
    .passThroughOptions()
    .action(async (args: string[], _: unknown, command: Command) => {
      const { aws } = await import('../run/aws.js');
      await act(() => aws({ ...command.optsWithGlobals(), args }));
    });
}

export function addCeremony(program: Command, act: Act): void {
  const ceremony = withShared(program.command('ceremony')).description(
    "AWS's cluster initialization ceremony",
  );
  withShared(ceremony.command('rehearse'))
    .description(
      'run the ceremony on a new cluster, showing each command (needs the AWS CLI, openssl ' +
        'and curl)',
    )
    .option('--folder <path>', 'directory for keys and certificates; by default the current one')
    .action(async (_: unknown, command: Command) => {
      const { rehearse } = await import('../clusters/ceremony.js');
      await act(() => rehearse(command.optsWithGlobals()));
    });
}

/** All remaining arguments go to `cloudhsm-cli`. */
export function addCloudhsmCli(program: Command, act: Act): void {
  program
    .command('cloudhsm-cli')
    .description("manage HSM users and keys as in CloudHSM's CLI: keyspan cloudhsm-cli user list")
    .argument('[args...]', 'arguments of cloudhsm-cli')
    .helpOption(false)
    .allowUnknownOption()
    .passThroughOptions()
    .action(async (args: string[], _: unknown, command: Command) => {
      const { runCloudhsmCli } = await import('../cloudhsm/run.js');
      const { home } = command.optsWithGlobals<{ home?: string }>();
      await act(() => runCloudhsmCli(home === undefined ? args : ['--home', home, ...args]));
    });
}
