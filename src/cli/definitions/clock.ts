import type { Command } from 'commander';
import { withShared, type Act } from '../shared-options.js';

export function addClock(program: Command, act: Act): void {
  const clock = withShared(program.command('clock')).description(
    'the simulated clock, which drives deletions, rotations, backups and dates in policies',
  );
  const force = '--force';
  withShared(clock.command('show'))
    .description("show the simulated time and its offset from the machine's clock")
    .action((options) =>
      act(async () => (await import('../simulation/clock.js')).showClock(options)),
    );
  withShared(clock.command('advance'))
    .description('advance the simulated clock and wait for rotations and deletions that become due')
    .argument('<duration>', '30d, 12h, 2w, or a combination of w, d, h, m and s')
    .option(force, 'allow moving back: keyspan clock advance --force -- -1d')
    .action((by: string, options) =>
      act(async () => (await import('../simulation/clock.js')).advanceClock({ ...options, by })),
    );
  withShared(clock.command('reset'))
    .description("reset the simulated clock to the machine's clock")
    .option(force, 'allow moving back')
    .action((options) =>
      act(async () => (await import('../simulation/clock.js')).resetClock(options)),
    );
}
