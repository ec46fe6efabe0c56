import { Option, type Command } from 'commander';
import { LIMITS } from '../../core/limits.js';
import { integer } from '../terminal/option-values.js';
import { withShared, type Act } from '../shared-options.js';

export function addConsole(program: Command, act: Act): void {
  withShared(program.command('console'))
    .description('open the web console in the browser, signed in')
    .option('--url', 'only print the address')
    .option('--bind <address>', 'listen on this IP address instead of 127.0.0.1; 0.0.0.0 for all')
    .option('--port <port>', 'listen on this port; by default any free one', integer(0, 65_535))
    .addOption(
      new Option('--close', 'stop serving the console, and sign out every page').conflicts([
        'url',
        'bind',
        'port',
      ]),
    )
    .action(async (_: unknown, command: Command) => {
      const { runConsole } = await import('../installation/console.js');
      await act(() => runConsole(command.optsWithGlobals()));
    });
}

export function addLoad(program: Command, act: Act): void {
  const load = withShared(program.command('load')).description(
    'generate steady requests, to watch a failover',
  );
  withShared(load.command('start'))
    .description('make the daemon send requests to all HSMs, in the background')
    .option(
      '--rate <n>',
      'requests per second; 30 by default',
      integer(1, LIMITS.load_rate_max_per_s),
    )
    .option(
      '--seconds <s>',
      'stop after this time; 600 by default',
      integer(1, LIMITS.load_duration_max_s),
    )
    .option('--key <key>', 'call Encrypt with this key, instead of GenerateRandom')
    .action(async (_: unknown, command: Command) => {
      const { startLoad } = await import('../simulation/load.js');
      await act(() => startLoad(command.optsWithGlobals()));
    });
  withShared(load.command('stop'))
    .description('stop the requests, and show how many failed')
    .action(async (_: unknown, command: Command) => {
      const { stopLoad } = await import('../simulation/load.js');
      await act(() => stopLoad(command.optsWithGlobals()));
    });
}
