import { Option, type Command } from 'commander';
import { isAccount, isRegion } from '../../core/arn.js';
import { LIMITS } from '../../core/limits.js';
import type { RunOptions } from './run.js';
import { checked, each, fraction, integer } from '../terminal/option-values.js';
import type { Act, WithShared } from '../global-options.js';

/** `keyspan up` */
export function addUp(program: Command, act: Act, withShared: WithShared): void {
  const up = withShared(program.command('up'))
    .description('start the installation, or print its status if it is already running')
    .option('--detach', 'return when it is ready, and leave it running')
    .option('--ephemeral', 'delete the home when it stops');
  withStartOptions(up).action(async (_: unknown, command: Command) => {
    await act(async () => (await import('../commands/up.js')).up(command.optsWithGlobals()));
  });
}

/** `keyspan run`: all arguments after its own options belong to the command. */
export function addRun(program: Command, act: Act): void {
  const run = program
    .command('run')
    .description('run a command with a temporary cluster: keyspan run -- npm test')
    .argument('<command...>', 'the command with its arguments, after --')
    .option('--home <path>', 'home of the cluster; by default a temporary folder')
    .option('--keep-logs <dir>', 'copy the logs to a directory if the command fails')
    .passThroughOptions();
  withStartOptions(run).action(async (words: string[], _: unknown, command: Command) => {
    const { run: runCommand } = await import('./run.js');
    await act(() => runCommand({ ...command.opts<RunOptions>(), command: words }));
  });
}

/** Adds the options that `up` and `run` pass to the daemon. */
function withStartOptions(command: Command): Command {
  return command
    .option(
      '--hsms <n>',
      'number of HSMs of a new cluster',
      integer(1, LIMITS.hsms_per_cluster_max),
    )
    .option('--no-cluster', 'start without a cluster; create one through the CloudHSM API')
    .option(
      '--time-scale <factor>',
      'duration of CloudHSM operations: 0 is instant (default), 1 is as long as on AWS',
      fraction,
    )
    .option('--seed <file>', 'create accounts and keys from a JSON or YAML file (docs/ci.md)')
    .option('--faults', 'allow injected faults, for tests')
    .option(
      '--timeout <seconds>',
      'how long to wait until it is ready; 60 by default',
      integer(1, 3600),
    )
    .option('--region <name>', 'the AWS region', checked(isRegion, 'a region'))
    .option('--account <id>', 'the AWS account', checked(isAccount, '12 digits'))
    .addOption(
      new Option('--eni-mode <mode>', 'give each HSM its own address or its own port').choices([
        'addresses',
        'ports',
      ]),
    )
    .option('--bind <address>', 'an address for other machines, or 0.0.0.0 for all')
    .option('--name <name>', 'an additional name for the HTTPS certificate; repeatable', each, [])
    .option(
      '--port <port>',
      'port of the AWS endpoint; 0 is any free port (up: 4599 unless it is taken)',
      integer(0, 65_535),
    )
    .addOption(
      new Option(
        '--auth <mode>',
        'verify: accept only known access keys; any: treat unknown keys as root without ' +
          'checking (for CI)',
      ).choices(['verify', 'any']),
    )
    .option('--check-principals', 'refuse key policies with unknown users or roles')
    .option(
      '--metrics <port>',
      'serve http://127.0.0.1:PORT/metrics; 0 is any free port',
      integer(0, 65_535),
    )
    .option(
      '--xks-port <port>',
      'serve the XKS proxy API, for external key stores of AWS KMS; 0 is any free port',
      integer(0, 65_535),
    )
    .option('--pkcs11-group <name>', 'let the members of a group use the PKCS #11 socket');
}
