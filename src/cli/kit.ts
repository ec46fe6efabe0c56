import { Option } from 'commander';
import type { Command } from './command.js';
import { FLAGS_WITHOUT_RECOVERY } from '../settings/flags.js';
import { withRouting } from './shared-options.js';
import { MACHINE_OPTIONS, withStartOptions } from './start-options.js';

/** `keyspan kit`: the engine of the kits for other languages (kits/DESIGN.md). */
export function define(program: Command): void {
  const command = program
    .command('kit')
    .description(
      'run the helper process of a test kit; it exchanges JSON on standard input and output',
    )
    .requiredOption('--protocol <version>', 'the version of the interface that the kit speaks')
    .option('--share <run>', 'share the installation with the other workers of this test run')
    .option(
      '--separate',
      'always start a new installation, even inside `run` or if another worker has one',
    );
  const refused = ['ephemeral', ...MACHINE_OPTIONS.split(' ')];
  const flags = FLAGS_WITHOUT_RECOVERY.filter(({ long }) => !refused.includes(long));
  withStartOptions(withRouting(command), flags);
  const ofInstallation = command.options.filter(({ mandatory }) => !mandatory);
  const attempts = new Option('--attempts', "only tell a drill about the tests' attempts");
  command.addOption(attempts.conflicts(ofInstallation.map((option) => option.attributeName())));
  command.handle(async () => {
    const { serveKit } = await import('../testing/kit/server.js');
    return await serveKit(command.opts());
  });
}
