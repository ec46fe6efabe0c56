import { Command, CommanderError } from 'commander';
import { KeyspanError } from '../core/errors.js';
import { readVersion } from '../core/package-file.js';
import { addAttest } from './definitions/attest.js';
import { addAudit } from './definitions/audit.js';
import { addAws, addCeremony, addCloudhsmCli } from './definitions/aws.js';
import { addBackups } from './definitions/backups.js';
import { addCertificates } from './definitions/certificates.js';
import { addClock } from './definitions/clock.js';
import { addCloudhsmClient } from './definitions/cloudhsm-client.js';
import { addCluster, addStore } from './definitions/cluster.js';
import { addCompletion } from './definitions/completion.js';
import { addConsole, addLoad } from './definitions/console.js';
import { addCryptography } from './definitions/cryptography.js';
import { addFaults } from './definitions/faults.js';
import { addHsm } from './definitions/hsm.js';
import { addLifecycle, addInformation } from './definitions/installation.js';
import { addKeys } from './definitions/keys.js';
import { addMachines } from './definitions/machines.js';
import { addPkcs11 } from './definitions/pkcs11.js';
import { addPolicy } from './definitions/policy.js';
import { withShared, type Act } from './shared-options.js';
import { addSignatures } from './definitions/signatures.js';
import { addSnapshots } from './definitions/snapshots.js';
import { addRun, addUp } from './definitions/start.js';
import { addXks } from './definitions/xks.js';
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
  let code: number = EXIT.ok;
  const act: Act = async (run) => {
    code = await run();
  };
  handleUncaughtErrors();
  exitOnOutputError(() => code);
  const program = buildProgram(act, args);
  let current = program;
  Object.assign(errorStyle, { json: wantsJson(args), command: program.name() });
  followSubcommands(program, (command) => {
    current = command;
    errorStyle.command += ` ${command.name()}`;
  });
  try {
    await program.parseAsync([...args], { from: 'user' });
    return code;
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
function followSubcommands(parent: Command, reached: (command: Command) => void): void {
  parent.hook('preSubcommand', (_, command) => {
    reached(command);
    followSubcommands(command, reached);
  });
}

/** Prints one of commander's errors like any other error, with its suggestion as the hint. */
async function explainUsageError(error: CommanderError, command: Command): Promise<void> {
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

/**
 * The functions that register commands, with the command names they register. Completion and the
 * man page need all other commands to be registered.
 */
const COMMANDS: readonly (readonly [names: string, add: (program: Command, act: Act) => void])[] = [
  ['up start', addUp],
  ['run', addRun],
  ['down stop status version', addLifecycle],
  ['credentials env top logs', addInformation],
  ['console', addConsole],
  ['load', addLoad],
  ['aws', addAws],
  ['ceremony', addCeremony],
  ['cloudhsm-cli', addCloudhsmCli],
  ['cloudhsm-client', addCloudhsmClient],
  ['pkcs11 doctor', addPkcs11],
  ['key', addKeys],
  ['call encrypt decrypt', addCryptography],
  ['sign verify', addSignatures],
  ['hsm', addHsm],
  ['cluster', addCluster],
  ['store', addStore],
  ['invite machine', addMachines],
  ['backup', addBackups],
  ['policy', addPolicy],
  ['clock', addClock],
  ['snapshot', addSnapshots],
  ['fault', addFaults],
  ['cert', addCertificates],
  ['attest', addAttest],
  ['xks', addXks],
  ['audit', addAudit],
  ['', addCompletion],
];

/**
 * @param args the command line. If it starts with a known command, only that one is registered,
 * because registering all of them takes longer than most commands take to run.
 */
function buildProgram(act: Act, args: readonly string[]): Command {
  const program = new Command('keyspan')
    .description('A CloudHSM on your machine: a cluster of SoftHSM2 tokens')
    .version(readVersion())
    .exitOverride()
    .configureOutput({
      writeErr: (text) => (wantsJson(args) ? undefined : note(text.trimEnd())),
      outputError: (text, write) => (isErrorForPeople() ? undefined : write(text)),
    })
    // arguments after `aws` may look like keyspan's options
    .enablePositionalOptions()
    .configureHelp({ showGlobalOptions: false });
  const [first = ''] = args;
  const own = COMMANDS.filter(([names]) => names.split(' ').includes(first));
  for (const [, add] of first !== '' && own.length > 0 ? own : COMMANDS) add(program, act);
  return withShared(program);
}
