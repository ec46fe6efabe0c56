import { CommanderError, type Command as AnyCommand } from 'commander';
import { KeyspanError } from '../core/errors.js';
import { unwrapError } from '../core/errors/suppressed.js';
import { findDetail } from '../core/errors/released-wording.js';
import { readTimeoutFactor, TIMEOUT_FACTOR_RULE } from '../core/limits/timeouts.js';
import { readVersion } from '../core/package-file.js';
import { reportLockWaits } from '../home/home-lock.js';
import { reportSuspension } from '../installation/operator-transport.js';
import { Command } from './command.js';
import { configureHelp } from './help/layout.js';
import {
  describeError,
  errorStyle,
  EXIT,
  getExitCode,
  note,
  printError,
  handleUncaughtErrors,
  exitOnOutputError,
} from '../terminal/output.js';
import { applyClientFolderRule } from './client-folder-rule.js';
import { setAdvisedHome } from '../terminal/advised-home.js';
import { refuseRepeatedFiles } from '../terminal/repeated-files.js';

/**
 * Runs one command line. The module of a command is loaded only when needed.
 * @returns the exit code
 */
export async function runProgram(args: readonly string[]): Promise<number> {
  handleUncaughtErrors();
  const program = await loadProgram(args);
  exitOnOutputError(() => program.outcome.code);
  let current: AnyCommand = program;
  Object.assign(errorStyle, {
    json: hasFlag(args, '--json'),
    command: program.name(),
    isRemote: false,
  });
  setAdvisedHome(undefined);
  if (!errorStyle.json) reportSuspension(note);
  reportLockWaits(errorStyle.json ? undefined : note);
  const [first = 'help', ...words] = args.filter((arg) => arg !== '--all');
  if (args.length > 0 && first === 'help' && !words.some((word) => word.startsWith('-'))) {
    return (await import('./help/usage-error.js')).printHelp(program, words);
  }
  followSubcommands(program, (command) => {
    current = command;
    errorStyle.command += ` ${command.name()}`;
  });
  refuseRepeatedFiles(program);
  const findHomeOption = (): string | undefined =>
    current.optsWithGlobals<{ home?: string }>().home;
  program.hook('preAction', () => {
    setAdvisedHome(findHomeOption());
    applyClientFolderRule(errorStyle.command.replace(/^keyspan /, ''), findHomeOption());
  });
  try {
    if (readTimeoutFactor() === undefined) {
      throw new KeyspanError('KeyspanUsage', `${TIMEOUT_FACTOR_RULE}.`);
    }
    await program.parseAsync([...args], { from: 'user' });
    return program.outcome.code;
  } catch (thrown) {
    const error = unwrapError(thrown);
    // parsing may have failed before the hook ran
    setAdvisedHome(findHomeOption());
    if (error instanceof CommanderError) {
      if (error.exitCode === 0) return EXIT.ok;
      const { reportUsageError } = await import('./help/usage-error.js');
      await reportUsageError(error, current, () => loadProgram([]));
      return EXIT.usage;
    }
    if (!errorStyle.isRemote && error instanceof Error) await addDiagnosis(error, findHomeOption());
    printError(error);
    if (thrown instanceof SuppressedError) {
      note(`The clean-up failed too: ${describeError(thrown.error).error.message}`);
    }
    return getExitCode(error);
  }
}

/** Asks the daemon for the reason behind one of KMS's vague errors, which becomes the hint. */
async function addDiagnosis(error: Error, home: string | undefined): Promise<void> {
  const detail = findDetail(error);
  if (detail?.kind === 'proxy-failure') {
    const { explainProxyError } = await import('./key-stores/proxy-hint.js');
    await explainProxyError(error, detail.advice, home);
  } else if (detail?.kind === 'unusable-key') {
    const { explainKeyError } = await import('./kms/trouble-hint.js');
    await explainKeyError(error, detail, home);
  }
}

/** Reports each subcommand as parsing reaches it. */
function followSubcommands(parent: AnyCommand, reached: (command: AnyCommand) => void): void {
  parent.hook('preSubcommand', (_, command) => {
    reached(command);
    followSubcommands(command, reached);
  });
}

/** Looks at the arguments themselves, because parsing may fail before it reaches the option. */
function hasFlag(args: readonly string[], flag: string): boolean {
  return args.find((arg) => arg === flag || arg === '--') === flag;
}

type Noun = readonly [names: string, load: () => Promise<{ define(program: Command): void }>];

/**
 * The file of each noun, with the commands that it defines, under its heading in the help.
 * Completion and the man page have no names here, because they need all the others.
 */
const NOUNS: Readonly<Record<string, readonly Noun[]>> = {
  'Starting and watching:': [
    ['run', () => import('./run/run.js')],
    ['check', () => import('./run/check-command.js')],
    ['drill', () => import('./run/drill-command.js')],
    ['permissions', () => import('./run/permissions-command.js')],
    ['report', () => import('./run/report-command.js')],
    ['up', () => import('./installation/up.js')],
    ['container', () => import('./container/container.js')],
    ['restart', () => import('./installation/restart/restart.js')],
    ['down', () => import('./installation/down.js')],
    ['status version', () => import('./installation/status.js')],
    ['env', () => import('./installation/env.js')],
    ['credentials', () => import('./installation/credentials.js')],
    ['console', () => import('./installation/console.js')],
    ['logs', () => import('./installation/logs.js')],
    ['audit', () => import('./audit/audit.js')],
    ['top', () => import('./installation/top.js')],
  ],
  'PKCS #11 and SoftHSM2:': [
    ['token', () => import('./softhsm/token.js')],
    ['pkcs11 doctor', () => import('./pkcs11/pkcs11.js')],
    ['softhsm', () => import('./softhsm/softhsm.js')],
    ['cloudhsm-client', () => import('./cloudhsm-client-command.js')],
  ],
  'KMS and other AWS services:': [
    ['key', () => import('./kms/key.js')],
    ['key-store', () => import('./key-stores/key-store.js')],
    ['encrypt', () => import('./kms/encrypt.js')],
    ['decrypt', () => import('./kms/decrypt.js')],
    ['sign verify', () => import('./kms/sign.js')],
    ['policy', () => import('./policies/policy.js')],
    ['call', () => import('./kms/call.js')],
    ['aws', () => import('./run/aws.js')],
    ['xks', () => import('./xks/xks.js')],
    ['attest', () => import('./kms/attest.js')],
  ],
  'Clusters and HSMs:': [
    ['cluster', () => import('./clusters/cluster.js')],
    ['hsm', () => import('./hsms/hsm.js')],
    ['user', () => import('./users/user.js')],
    ['backup', () => import('./clusters/backup.js')],
    ['cloudhsm-cli', () => import('./cloudhsm-cli-command.js')],
    ['cert', () => import('./clusters/cert.js')],
    ['ceremony', () => import('./clusters/ceremony.js')],
  ],
  'Simulation:': [
    ['snapshot', () => import('./simulation/snapshot.js')],
    ['clock', () => import('./simulation/clock.js')],
    ['fault', () => import('./simulation/fault.js')],
    ['kit', () => import('./kit.js')],
    ['load', () => import('./simulation/load.js')],
  ],
  'Several machines:': [
    ['invite machine', () => import('./installation/machine.js')],
    ['store', () => import('./installation/store.js')],
  ],
  'Help:': [['', () => import('./completion/completion.js')]],
};

/**
 * If the command line names a known command, only its noun is loaded, because loading all of them
 * takes longer than most commands take to run.
 */
export async function loadProgram(args: readonly string[]): Promise<Command> {
  const isShared = (word: string, at: number): boolean =>
    /^--(?:json$|home$|home=)/.test(word) || args[at - 1] === '--home';
  const first = args.find((word, at) => !isShared(word, at));
  const all = Object.entries(NOUNS).flatMap(([heading, nouns]) =>
    nouns.map(([names, load]) => ({ heading, names, load })),
  );
  const own = first && all.find(({ names }) => names.split(' ').includes(first));
  const loaded = await Promise.all(
    (own ? [own] : all).map(async ({ heading, load }) => ({ heading, noun: await load() })),
  );
  const program = createProgram(args);
  for (const { heading, noun } of loaded) noun.define(program.commandsGroup(heading));
  return program.helpCommand('help [command]', "show a command's options and examples");
}

function createProgram(args: readonly string[]): Command {
  return new Command('keyspan')
    .description('An emulator of AWS CloudHSM and KMS, and a stand-in for SoftHSM2')
    .version(readVersion())
    .exitOverride()
    .configureOutput({
      writeErr: (text) => (hasFlag(args, '--json') ? undefined : note(text.trimEnd())),
      // reportUsageError prints it
      outputError: () => undefined,
    })
    // arguments after `aws` may look like keyspan's options
    .enablePositionalOptions()
    .configureHelp(configureHelp({ showsAll: hasFlag(args, '--all') }))
    .withSharedOptions();
}
