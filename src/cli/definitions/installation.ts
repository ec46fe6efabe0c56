import { Option, type Command } from 'commander';
import { readVersion } from '../../core/package-file.js';
import { integer } from '../terminal/option-values.js';
import { printResult } from '../terminal/output.js';
import { clusterOption, withRouting, withShared, type Act } from '../shared-options.js';

export function addLifecycle(program: Command, act: Act): void {
  withShared(program.command('down').alias('stop'))
    .description('stop the installation')
    .option('--delete', 'also delete its home with every key')
    .option('--yes', 'do not ask for confirmation')
    .option(
      '--timeout <seconds>',
      'how long to wait until it has stopped; 30 by default',
      integer(1, 3600),
    )
    .action(async (_: unknown, command: Command) => {
      await act(async () => (await import('../installation/down.js')).down(command.optsWithGlobals()));
    });
  withShared(program.command('status'))
    .description('show what is running; exit code 3 if nothing is')
    .action(async (_: unknown, command: Command) => {
      await act(async () =>
        (await import('../installation/status.js')).status(command.optsWithGlobals()),
      );
    });
  withShared(program.command('version'))
    .description('print the version')
    .action(async (_: unknown, command: Command) => {
      const version = readVersion();
      await act(async () => printResult(command.optsWithGlobals(), { version }, version));
    });
}

export function addInformation(program: Command, act: Act): void {
  withShared(program.command('credentials'))
    .description("show the HSM users' passwords and the root access key")
    .addOption(clusterOption())
    .action(async (_: unknown, command: Command) => {
      await act(async () =>
        (await import('../installation/credentials.js')).credentials(command.optsWithGlobals()),
      );
    });
  withRouting(withShared(program.command('env')))
    .description('print environment variables for clients: eval "$(keyspan env)"')
    .addOption(new Option('--shell', 'export lines (the default)').conflicts('github'))
    .option('--github', 'lines for "$GITHUB_ENV"')
    .addOption(clusterOption())
    .option('--tls', 'HTTPS for the AWS endpoint')
    .addOption(
      new Option('--unset', 'unset the variables: eval "$(keyspan env --unset)"').conflicts(
        'github',
      ),
    )
    .action(async (_: unknown, command: Command) => {
      await act(async () => (await import('../client-variables.js')).env(command.optsWithGlobals()));
    });
  withShared(program.command('top'))
    .description('show HSMs, rates and latencies live; q quits')
    .addOption(clusterOption())
    .option('--once', 'print a single frame (the default without a terminal)')
    .action(async (_: unknown, command: Command) => {
      await act(async () => (await import('../installation/top.js')).top(command.optsWithGlobals()));
    });
  withShared(program.command('logs'))
    .description('print the logs of the daemon and all HSMs, merged by time')
    .option('-f, --follow', 'wait for new lines')
    .option('--hsm <id>', 'only lines about this HSM')
    .option('--request <id>', 'only lines about this request, from all processes')
    .action(async (_: unknown, command: Command) => {
      await act(async () => (await import('../installation/logs.js')).logs(command.optsWithGlobals()));
    });
}
