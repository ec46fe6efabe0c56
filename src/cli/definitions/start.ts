import { resolve } from 'node:path';
import { InvalidArgumentError, Option, type Command } from 'commander';
import { FLAGS } from '../../settings/flags.js';
import type { SettingType } from '../../settings/setting-types.js';
import type { RunOptions } from '../run/run.js';
import { each, integer } from '../terminal/option-values.js';
import { withRouting, withShared, type Act } from '../shared-options.js';

/** `keyspan up` */
export function addUp(program: Command, act: Act): void {
  const up = withShared(program.command('up').alias('start'))
    .description('start the installation, or print its status if it is already running')
    .option('-d, --detach', 'return when it is ready, and leave it running');
  withStartOptions(up, FLAGS).action(async (_: unknown, command: Command) => {
    await act(async () => (await import('../installation/up.js')).up(command.optsWithGlobals()));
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
    .addOption(
      new Option(
        '--check <target>',
        'report the PKCS #11 calls that CloudHSM would refuse',
      ).choices(['cloudhsm']),
    )
    .option('--check-report <file>', 'also write that report as JSON')
    .option('--check-fail', 'exit with 1 if that report has findings')
    .passThroughOptions();
  // the installation of `run` is always ephemeral
  const flags = FLAGS.filter(({ name }) => name !== 'ephemeral');
  withStartOptions(withRouting(run), flags).action(
    async (words: string[], _: unknown, command: Command) => {
      const { run: runCommand } = await import('../run/run.js');
      await act(() => runCommand({ ...command.opts<RunOptions>(), command: words }));
    },
  );
}

/** Adds the options that `up` and `run` pass to the daemon. */
function withStartOptions(command: Command, flags: typeof FLAGS): Command {
  for (const { name, flag, help, type } of flags) {
    if (help === undefined) continue;
    const option = new Option(flag, help);
    if (type.choices) option.choices(type.choices);
    else if (type.range) option.argParser(integer(...type.range));
    else if (type.kind === 'list') option.argParser(each);
    // the daemon runs in the home; a seed may be a pipe, and is opened separately
    else if (type.kind === 'path' && name !== 'seed') option.argParser((path) => resolve(path));
    else if (type.expected) option.argParser((text) => parseValue(type, text));
    command.addOption(option);
  }
  const token = 'create a token as in SoftHSM2, and select the softhsm profile; repeatable';
  command.option('--token <label:pin[:so_pin]>', token, each);
  const help = 'how long to wait until it is ready; 60 by default';
  return command.option('--timeout <seconds>', help, integer(1, 3600));
}

function parseValue({ schema, expected }: SettingType, text: string): unknown {
  try {
    return schema(text);
  } catch {
    throw new InvalidArgumentError(`It must be ${expected}.`);
  }
}
