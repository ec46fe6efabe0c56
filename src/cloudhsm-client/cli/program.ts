import { Command, CommanderError } from 'commander';
import { KeyspanError } from '../../core/errors.js';
import { refuseRepeatedFiles } from '../../terminal/repeated-files.js';
import type { ClusterOptions, Context } from './context.js';
import { addCrypto } from './commands/crypto-options.js';
import { addKeys } from './commands/key-options.js';
import {
  hasDefaultLogin,
  loginByEnvironment,
  explainMissingRole,
} from './commands/login-handlers.js';
import { addQuorum } from './commands/quorum-options.js';
import { reportExtensions } from './extensions.js';
import { OperatorTransport } from './transport.js';
import { addVersion, clusterCommand, type Outcome, type Tree } from './tree.js';
import { addCluster, addLogin, addUsers } from './commands/user-options.js';

export interface ProgramOptions {
  readonly context: Context;
  /**
   * whether the process runs a single command, in which case CLOUDHSM_ROLE and CLOUDHSM_PIN apply
   */
  readonly single: boolean;
}

/**
 * Runs one command.
 * @throws KeyspanError KeyspanUsage for an unknown command, or any error from the command
 */
export async function runLine(words: readonly string[], options: ProgramOptions): Promise<Outcome> {
  let outcome: Outcome | undefined;
  const program = buildProgram(options, (found) => (outcome = found));
  // commander would also find -V among a command's values, as in the password -Very-secret
  if (words.length === 1) addVersion(program);
  refuseRepeatedFiles(program);
  program.hook('postAction', (_program, command) =>
    reportExtensions(command, options.context.session),
  );
  let help = '';
  forEachCommand(program, (command) =>
    command.exitOverride().configureOutput({
      writeOut: (text) => (help += text),
      writeErr: () => undefined,
    }),
  );
  try {
    await program.parseAsync([...words], { from: 'user' });
  } catch (error) {
    if (!(error instanceof CommanderError)) throw error;
    if (error.exitCode === 0) return { help };
    throw new KeyspanError('KeyspanUsage', formatUsageError(error));
  }
  return outcome ?? { help };
}

/** Returns the help text for the program, or for the command that `words` names. */
function getHelpText(program: Command, words: readonly string[]): string {
  let found = program;
  for (const word of words) {
    const next = found.commands.find((command) => command.name() === word);
    if (!next) throw new KeyspanError('KeyspanUsage', `Unknown command ${words.join(' ')}`);
    found = next;
  }
  return found.helpInformation();
}

function formatUsageError({ code, message }: CommanderError): string {
  if (code === 'commander.help') return 'No command was given; run help to list the commands';
  return message.replace(/^error: /, '').replaceAll('\n', ' ');
}

function forEachCommand(command: Command, change: (command: Command) => unknown): void {
  change(command);
  for (const one of command.commands) forEachCommand(one, change);
}

type Found = (outcome: Outcome) => void;

/** Builds the tree of commands. */
export function buildProgram({ context, single }: ProgramOptions, found: Found): Command {
  const program = new Command('cloudhsm-cli')
    .description("Manage a cluster's users, keys and approvals, like the CloudHSM CLI")
    .helpCommand(false)
    .configureHelp({ showGlobalOptions: true });
  const { session } = context;
  if (single && session.transport.takesHome) {
    program
      .option('--home <path>', 'the installation; by default $KEYSPAN_HOME or ~/.keyspan')
      .on('option:home', (path: string) => (session.transport = new OperatorTransport(path)));
  }
  if (single) {
    clusterCommand(program, 'interactive', 'read commands from standard input until quit').action(
      (options: ClusterOptions) => found({ begin: options }),
    );
  }
  const runOpen = async (work: () => Promise<unknown>): Promise<void> =>
    found({ data: await work() });
  const tree: Tree = {
    context,
    runOpen,
    runPublic: (options, work) => (hasDefaultLogin() ? runOpen(work) : tree.run(options, work)),
    run: async (options, work) => {
      if (!single) return await runOpen(work);
      await loginByEnvironment(context, options);
      await runOpen(work).catch((error: unknown) => {
        throw explainMissingRole(error);
      });
    },
  };
  addLogin(program, tree);
  addCluster(program, tree);
  addUsers(program, tree);
  addQuorum(program, tree);
  addKeys(program, tree);
  addCrypto(program, tree);
  program
    .command('help')
    .argument('[command...]')
    .description('show the help of a command')
    .action((words: string[]) => found({ help: getHelpText(program, words) }));
  program
    .command('quit')
    .description('leave interactive mode')
    .action(() => found({ quit: true }));
  return program;
}
