import { CommanderError, type Command as AnyCommand } from 'commander';
import { KeyspanError } from '../core/errors.js';
import { readVersion } from '../core/package-file.js';
import { Command } from './command.js';
import { withHint } from './terminal/error-text.js';
import {
  errorStyle,
  EXIT,
  isErrorForPeople,
  getExitCode,
  note,
  printError,
  handleUncaughtErrors,
  exitOnOutputError,
} from './terminal/output.js';

/**
 * Runs one command line. The module of a command is loaded only when needed.
 * @returns the exit code
 */
export async function runProgram(args: readonly string[]): Promise<number> {
  const program = createProgram(args);
  handleUncaughtErrors();
  exitOnOutputError(() => program.outcome.code);
  await defineCommands(program, args);
  let current: AnyCommand = program;
  Object.assign(errorStyle, { json: wantsJson(args), command: program.name() });
  followSubcommands(program, (command) => {
    current = command;
    errorStyle.command += ` ${command.name()}`;
  });
  try {
    await program.parseAsync([...args], { from: 'user' });
    return program.outcome.code;
  } catch (error) {
    if (error instanceof CommanderError) {
      if (error.exitCode === 0) return EXIT.ok;
      if (wantsJson(args)) printError(toUsageError(error));
      else if (isErrorForPeople()) await explainUsageError(error, current);
      return EXIT.usage;
    }
    printError(error);
    return getExitCode(error);
  }
}

/** Reports each subcommand as parsing reaches it. */
function followSubcommands(parent: AnyCommand, reached: (command: AnyCommand) => void): void {
  parent.hook('preSubcommand', (_, command) => {
    reached(command);
    followSubcommands(command, reached);
  });
}

/** Prints one of commander's errors like any other error, with its suggestion as the hint. */
async function explainUsageError(error: CommanderError, command: AnyCommand): Promise<void> {
  // the help has been printed already
  if (error.code === 'commander.help') return;
  const [, message = '', similar] =
    /^(?:error: )?([^]*?)(?:\n\((Did you mean .*)\))?$/.exec(error.message) ?? [];
  const { suggestCommand } = await import('./usage-hints.js');
  const isCommand = error.code === 'commander.unknownCommand';
  const meant = isCommand ? suggestCommand(command, command.args[0] ?? '') : undefined;
  const hint = meant === undefined ? similar : `Did you mean \`${meant}\`?`;
  printError(withHint(new KeyspanError('KeyspanUsage', message), hint));
}

/** Looks at the arguments themselves, because parsing may fail before it reaches the option. */
function wantsJson(args: readonly string[]): boolean {
  return args.find((arg) => arg === '--json' || arg === '--') === '--json';
}

function toUsageError({ code, message }: CommanderError): KeyspanError {
  if (code === 'commander.help') {
    return new KeyspanError('KeyspanUsage', 'a command is missing; --help lists them');
  }
  return new KeyspanError('KeyspanUsage', message.replace(/^error: /, '').replaceAll('\n', ' '));
}

type Noun = readonly [names: string, load: () => Promise<{ define(program: Command): void }>];

/**
 * The file of each noun, with the commands that it defines, in the order of the help. Completion
 * and the man page have no names here, because they need all the others.
 */
const NOUNS: readonly Noun[] = [
  ['up start', () => import('./installation/up.js')],
  ['run', () => import('./run/run.js')],
  ['down stop', () => import('./installation/down.js')],
  ['status version', () => import('./installation/status.js')],
  ['credentials', () => import('./installation/credentials.js')],
  ['env', () => import('./installation/env.js')],
  ['top', () => import('./installation/top.js')],
  ['logs', () => import('./installation/logs.js')],
  ['console', () => import('./installation/console.js')],
  ['load', () => import('./simulation/load.js')],
  ['aws', () => import('./run/aws.js')],
  ['ceremony', () => import('./clusters/ceremony.js')],
  ['cloudhsm-cli', () => import('./cloudhsm/cloudhsm-cli.js')],
  ['cloudhsm-client', () => import('./cloudhsm-client/cloudhsm-client.js')],
  ['pkcs11 doctor', () => import('./pkcs11/pkcs11.js')],
  ['softhsm', () => import('./softhsm/softhsm.js')],
  ['key', () => import('./kms/key.js')],
  ['call', () => import('./kms/call.js')],
  ['encrypt', () => import('./kms/encrypt.js')],
  ['decrypt', () => import('./kms/decrypt.js')],
  ['sign verify', () => import('./kms/sign.js')],
  ['hsm', () => import('./clusters/hsm.js')],
  ['cluster', () => import('./clusters/cluster.js')],
  ['store', () => import('./installation/store.js')],
  ['invite machine', () => import('./installation/machine.js')],
  ['backup', () => import('./clusters/backup.js')],
  ['policy', () => import('./kms/policy.js')],
  ['clock', () => import('./simulation/clock.js')],
  ['snapshot', () => import('./simulation/snapshot.js')],
  ['fault', () => import('./simulation/fault.js')],
  ['cert', () => import('./clusters/cert.js')],
  ['attest', () => import('./kms/attest.js')],
  ['xks', () => import('./xks/xks.js')],
  ['audit', () => import('./audit/audit.js')],
  ['', () => import('./completion/completion.js')],
];

/**
 * If the command line names a known command, only its noun is loaded, because loading all of them
 * takes longer than most commands take to run.
 */
async function defineCommands(program: Command, args: readonly string[]): Promise<void> {
  const isShared = (word: string, at: number): boolean =>
    /^--(?:json$|home$|home=)/.test(word) || args[at - 1] === '--home';
  const first = args.find((word, at) => !isShared(word, at));
  const own = first && NOUNS.find(([names]) => names.split(' ').includes(first));
  const nouns = await Promise.all((own ? [own] : NOUNS).map(([, load]) => load()));
  for (const noun of nouns) noun.define(program);
}

function createProgram(args: readonly string[]): Command {
  return (
    new Command('keyspan')
      .description('A CloudHSM on your machine: a cluster of SoftHSM2 tokens')
      .version(readVersion())
      .exitOverride()
      .configureOutput({
        writeErr: (text) => (wantsJson(args) ? undefined : note(text.trimEnd())),
        outputError: (text, write) => (isErrorForPeople() ? undefined : write(text)),
      })
      // arguments after `aws` may look like keyspan's options
      .enablePositionalOptions()
      .configureHelp({ showGlobalOptions: false })
      .withSharedOptions()
  );
}
