import { Command, CommanderError, InvalidArgumentError, Option } from 'commander';
import type { TailOptions } from './commands/audit.js';
import type { FaultOptions } from './commands/fault.js';
import { isRegion } from '../core/arn.js';
import { KeyspanError } from '../core/errors.js';
import { LIMITS } from '../core/limits.js';
import { readVersion } from '../core/package-file.js';
import { addAttest } from './attest-program.js';
import { addCompletion } from './completion/program.js';
import type { Act } from './global-options.js';
import { addHsm } from './hsm-program.js';
import { checked, integer } from './terminal/option-values.js';
import { addPkcs11 } from './pkcs11-program.js';
import { addPolicy } from './policy-program.js';
import { addSignatures } from './signature-program.js';
import { addRun, addUp } from './run/start-program.js';
import {
  EXIT,
  getExitCode,
  note,
  printError,
  handleUncaughtErrors,
  exitOnOutputError,
} from './terminal/output.js';
import { addSnapshots } from './snapshots/program.js';
import { addXks } from './xks-program.js';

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
  try {
    await buildProgram(act, args).parseAsync([...args], { from: 'user' });
    return code;
  } catch (error) {
    if (error instanceof CommanderError) {
      if (error.exitCode === 0) return EXIT.ok;
      if (wantsJson(args)) printError(toUsageError(error));
      return EXIT.usage;
    }
    printError(error);
    return getExitCode(error);
  }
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
  ['up', (program, act) => addUp(program, act, withShared)],
  ['run', addRun],
  ['down status', addLifecycle],
  ['credentials env top logs', addInformation],
  ['aws', addAws],
  ['ceremony', addCeremony],
  ['cloudhsm-cli', addCloudhsmCli],
  ['pkcs11 doctor', (program, act) => addPkcs11(program, act, withShared)],
  ['call encrypt decrypt', addCryptography],
  ['sign verify', (program, act) => addSignatures(program, act, withCaller)],
  ['hsm', (program, act) => addHsm(program, act, withShared)],
  ['cluster', addCluster],
  ['store', addStore],
  ['backup', addBackups],
  ['policy', (program, act) => addPolicy(program, act, withShared)],
  ['clock', addClock],
  ['snapshot', (program, act) => addSnapshots(program, act, withShared)],
  ['fault', addFaults],
  ['cert', addCertificates],
  ['attest', (program, act) => addAttest(program, act, withShared)],
  ['xks', (program, act) => addXks(program, act, withShared)],
  ['audit', addAudit],
  ['', addCompletion],
];

const withCaller = (command: Command): Command => withShared(command).addOption(caller());

/**
 * @param args the command line. If it starts with a known command, only that one is registered,
 * because registering all of them takes longer than most commands take to run.
 */
function buildProgram(act: Act, args: readonly string[]): Command {
  const program = new Command('keyspan')
    .description('A CloudHSM on your machine: a cluster of SoftHSM2 tokens')
    .version(readVersion())
    .exitOverride()
    .configureOutput({ writeErr: (text) => (wantsJson(args) ? undefined : note(text.trimEnd())) })
    // arguments after `aws` may look like keyspan's options
    .enablePositionalOptions()
    .configureHelp({ showGlobalOptions: false });
  const [first = ''] = args;
  const own = COMMANDS.filter(([names]) => names.split(' ').includes(first));
  for (const [, add] of first !== '' && own.length > 0 ? own : COMMANDS) add(program, act);
  return withShared(program);
}

function addLifecycle(program: Command, act: Act): void {
  withShared(program.command('down'))
    .description('stop the installation')
    .option('--delete', 'also delete its home with every key')
    .option('--yes', 'do not ask for confirmation')
    .option(
      '--timeout <seconds>',
      'how long to wait until it has stopped; 30 by default',
      integer(1, 3600),
    )
    .action(async (_: unknown, command: Command) => {
      await act(async () => (await import('./commands/down.js')).down(command.optsWithGlobals()));
    });
  withShared(program.command('status'))
    .description('show what is running; exit code 3 if nothing is')
    .action(async (_: unknown, command: Command) => {
      await act(async () =>
        (await import('./commands/status.js')).status(command.optsWithGlobals()),
      );
    });
}

function addInformation(program: Command, act: Act): void {
  withShared(program.command('credentials'))
    .description("show the HSM users' passwords and the root access key")
    .action(async (_: unknown, command: Command) => {
      await act(async () =>
        (await import('./commands/credentials.js')).credentials(command.optsWithGlobals()),
      );
    });
  withShared(program.command('env'))
    .description('print environment variables for clients: eval "$(keyspan env)"')
    .addOption(new Option('--shell', 'export lines (the default)').conflicts('github'))
    .option('--github', 'lines for "$GITHUB_ENV"')
    .option('--tls', 'HTTPS for the AWS endpoint')
    .addOption(
      new Option('--unset', 'unset the variables: eval "$(keyspan env --unset)"').conflicts(
        'github',
      ),
    )
    .action(async (_: unknown, command: Command) => {
      await act(async () => (await import('./commands/env.js')).env(command.optsWithGlobals()));
    });
  withShared(program.command('top'))
    .description('show HSMs, rates and latencies live; q quits')
    .option('--once', 'print a single frame (the default without a terminal)')
    .action(async (_: unknown, command: Command) => {
      await act(async () => (await import('./commands/top.js')).top(command.optsWithGlobals()));
    });
  withShared(program.command('logs'))
    .description('print the logs of the daemon and all HSMs, merged by time')
    .option('-f, --follow', 'wait for new lines')
    .option('--hsm <id>', 'only lines about this HSM')
    .option('--request <id>', 'only lines about this request, from all processes')
    .action(async (_: unknown, command: Command) => {
      await act(async () => (await import('./commands/logs.js')).logs(command.optsWithGlobals()));
    });
}

/** All remaining arguments go to the AWS CLI, including options and `help`. */
function addAws(program: Command, act: Act): void {
  program
    .command('aws')
    .description(
      'run the AWS CLI against this installation: keyspan aws cloudhsmv2 describe-clusters',
    )
    .argument('[args...]', 'arguments of the AWS CLI')
    .option('--home <path>', 'the installation; must come before the arguments of the AWS CLI')
    .addOption(caller())
    .helpOption(false)
    .allowUnknownOption()
    .passThroughOptions()
    .action(async (args: string[], _: unknown, command: Command) => {
      const { aws } = await import('./commands/aws.js');
      await act(() => aws({ ...command.optsWithGlobals(), args }));
    });
}

function addCeremony(program: Command, act: Act): void {
  const ceremony = withShared(program.command('ceremony')).description(
    "AWS's cluster initialization ceremony",
  );
  withShared(ceremony.command('rehearse'))
    .description(
      'run the ceremony on a new cluster, showing each command (needs the AWS CLI, openssl ' +
        'and curl)',
    )
    .option('--folder <path>', 'directory for keys and certificates; by default the current one')
    .action(async (_: unknown, command: Command) => {
      const { rehearse } = await import('./commands/ceremony.js');
      await act(() => rehearse(command.optsWithGlobals()));
    });
}

/** All remaining arguments go to `cloudhsm-cli`. */
function addCloudhsmCli(program: Command, act: Act): void {
  program
    .command('cloudhsm-cli')
    .description("manage HSM users and keys as in CloudHSM's CLI: keyspan cloudhsm-cli user list")
    .argument('[args...]', 'arguments of cloudhsm-cli')
    .helpOption(false)
    .allowUnknownOption()
    .passThroughOptions()
    .action(async (args: string[], _: unknown, command: Command) => {
      const { runCloudhsmCli } = await import('./cloudhsm/run.js');
      const { home } = command.optsWithGlobals<{ home?: string }>();
      await act(() => runCloudhsmCli(home === undefined ? args : ['--home', home, ...args]));
    });
}

function addCryptography(program: Command, act: Act): void {
  withShared(program.command('call'))
    .description('call a KMS operation: keyspan call DescribeKey \'{"KeyId": "alias/a"}\'')
    .argument('<action>', 'name of the operation in the KMS API')
    .argument(
      '[params]',
      'parameters in JSON, or file://PATH; a field can be fileb://PATH for a blob',
      '{}',
    )
    .option('--debug', 'print which HSM served the request')
    .addOption(caller())
    .action(async (action: string, params: string, _: unknown, command: Command) => {
      const { call } = await import('./commands/call.js');
      await act(() => call({ ...command.optsWithGlobals(), action, params }));
    });
  withShared(program.command('encrypt'))
    .description('encrypt a file of any size under a data key')
    .argument('<file>', 'file to encrypt; - is standard input')
    .option('-o, --output <file>', 'output file; by default standard output')
    .requiredOption('--key <id>', 'key id, ARN or alias')
    .option('--context <name=value>', 'add a pair to the encryption context; repeatable', pairs, {})
    .addOption(caller())
    .action(async (file: string, _: unknown, command: Command) => {
      const { encrypt } = await import('./commands/encrypt.js');
      await act(() => encrypt({ ...command.optsWithGlobals<{ key: string }>(), file }));
    });
  withShared(program.command('decrypt'))
    .description('decrypt the output of encrypt')
    .argument('<file>', 'file to decrypt; - is standard input')
    .option('-o, --output <file>', 'output file; written only if the whole input is authentic')
    .option('--key <id>', 'reject files encrypted under any other key')
    .option(
      '--context <name=value>',
      'require this pair in the encryption context; repeatable',
      pairs,
      {},
    )
    .addOption(caller())
    .action(async (file: string, _: unknown, command: Command) => {
      const { decrypt } = await import('./commands/decrypt.js');
      await act(() => decrypt({ ...command.optsWithGlobals(), file }));
    });
}

function addCluster(program: Command, act: Act): void {
  const cluster = withShared(program.command('cluster')).description('the cluster as a whole');
  withShared(cluster.command('check'))
    .description(
      'list keys that HSMs lack or should not have; exit code 1 if anything needs repair',
    )
    .option('--repair', 'repair first')
    .action(async (_: unknown, command: Command) => {
      const { checkCluster } = await import('./commands/cluster.js');
      await act(() => checkCluster(command.optsWithGlobals()));
    });
  withShared(cluster.command('discard-unknown'))
    .description('destroy copies of keys that are not in the ledger')
    .argument('[key...]', 'ids from cluster check')
    .option('--all', 'all unknown copies')
    .action(async (keys: string[], _: unknown, command: Command) => {
      const { discardUnknown } = await import('./commands/cluster.js');
      await act(() => discardUnknown({ ...command.optsWithGlobals(), keys }));
    });
}

function addStore(program: Command, act: Act): void {
  const store = withShared(program.command('store')).description("the installation's database");
  withShared(store.command('adopt'))
    .description('accept a store that is older than its tokens')
    .action(async (_: unknown, command: Command) => {
      const { adoptStore } = await import('./commands/store.js');
      await act(() => adoptStore(command.optsWithGlobals()));
    });
}

function addBackups(program: Command, act: Act): void {
  const backup = withShared(program.command('backup')).description('backups of clusters');
  const file = '--passphrase-file <file>';
  const fromFile = 'file whose first line is the passphrase; prompted for by default';
  withShared(backup.command('list'))
    .description('list the backups of all clusters')
    .action((options) =>
      act(async () => await (await import('./commands/backup.js')).listBackups(options)),
    );
  withShared(backup.command('export'))
    .description('write a backup to a file, encrypted with a passphrase')
    .argument('<id>', 'backup-…')
    .requiredOption('-o, --out <file>', 'output file')
    .option(file, fromFile)
    .action((id: string, options) =>
      act(
        async () => await (await import('./commands/backup.js')).exportBackup({ ...options, id }),
      ),
    );
  withShared(backup.command('import'))
    .description('add an exported backup to this installation')
    .argument('<file>', 'file written by `backup export`')
    .option('--region <region>', 'the region to import it into', checked(isRegion, 'a region'))
    .option(file, fromFile)
    .action((path: string, options) =>
      act(
        async () =>
          await (await import('./commands/backup.js')).importBackup({ ...options, file: path }),
      ),
    );
}

function addClock(program: Command, act: Act): void {
  const clock = withShared(program.command('clock')).description(
    'the simulated clock, which drives deletions, rotations, backups and dates in policies',
  );
  const force = '--force';
  withShared(clock.command('show'))
    .description("show the simulated time and its offset from the machine's clock")
    .action((options) => act(async () => (await import('./commands/clock.js')).showClock(options)));
  withShared(clock.command('advance'))
    .description('advance the simulated clock and wait for rotations and deletions that become due')
    .argument('<duration>', '30d, 12h, 2w, or a combination of w, d, h, m and s')
    .option(force, 'allow moving back: keyspan clock advance --force -- -1d')
    .action((by: string, options) =>
      act(async () => (await import('./commands/clock.js')).advanceClock({ ...options, by })),
    );
  withShared(clock.command('reset'))
    .description("reset the simulated clock to the machine's clock")
    .option(force, 'allow moving back')
    .action((options) =>
      act(async () => (await import('./commands/clock.js')).resetClock(options)),
    );
}

function addFaults(program: Command, act: Act): void {
  const fault = withShared(program.command('fault')).description(
    'inject faults (needs `up --faults`)',
  );
  withShared(fault.command('add'))
    .description('make an operation slow, fail, hang, or crash its process')
    .requiredOption('--hsm <id>', 'hsm-…, next (the next HSM that starts) or daemon')
    .option('--operation <name>', 'an operation of the HSM, or a step of the daemon', '*')
    .addOption(
      new Option('--when <when>', 'before the operation, or between the operation and its reply')
        .choices(['before', 'after'])
        .default('before'),
    )
    .option('--nth <n>', 'start triggering at the n-th match', integer(1, 999_999_999), 1)
    .option('--times <n>', 'trigger this many times', integer(1, 999_999_999), 1)
    .option('--delay <ms>', 'delay the operation', integer(1, LIMITS.fault_delay_max_ms))
    .option('--error <ckr>', 'fail with a PKCS #11 error, for example CKR_DEVICE_ERROR')
    .option('--drop', 'never reply')
    .option('--crash', 'kill -9 the process')
    .action(async (_: unknown, command: Command) => {
      const { addFault } = await import('./commands/fault.js');
      await act(() => addFault(command.optsWithGlobals<FaultOptions>()));
    });
  withShared(fault.command('list'))
    .description('list pending faults')
    .action(async (_: unknown, command: Command) => {
      const { listFaults } = await import('./commands/fault.js');
      await act(() => listFaults(command.optsWithGlobals()));
    });
  withShared(fault.command('clear'))
    .description('remove all faults')
    .action(async (_: unknown, command: Command) => {
      const { clearFaults } = await import('./commands/fault.js');
      await act(() => clearFaults(command.optsWithGlobals()));
    });
}

function addCertificates(program: Command, act: Act): void {
  const cert = withShared(program.command('cert')).description('client certificates');
  withShared(cert.command('issue'))
    .description('issue a client certificate')
    .requiredOption('--principal <arn>', "ARN of the certificate's owner")
    .option(
      '--out <dir>',
      'directory for client.crt, client.key and customerCA.crt; by default it prints them',
    )
    .option('--days <n>', 'days of validity', integer(1, 3650))
    .action(async (_: unknown, command: Command) => {
      const { issueCertificate } = await import('./commands/cert.js');
      await act(() => issueCertificate(command.optsWithGlobals<{ principal: string }>()));
    });
}

function addAudit(program: Command, act: Act): void {
  const audit = withShared(program.command('audit')).description("the daemon's audit log");
  withShared(audit.command('tail'))
    .description('print the last lines: time, caller, action, resource, result, HSM')
    .option('-f, --follow', 'wait for new lines')
    .option('-n, --lines <n>', 'number of lines', integer(1, LIMITS.audit_tail_max_lines), 20)
    .option('--event <name>', 'only this event: Encrypt, hsm.state, …')
    .option('--key <key>', 'only this key or alias: an ARN, an id, or a part of either')
    .action(async (_: unknown, command: Command) => {
      const { tailAudit } = await import('./commands/audit.js');
      await act(() => tailAudit(command.optsWithGlobals<TailOptions>()));
    });
  withShared(audit.command('verify'))
    .description(
      "check the log's integrity; exit code 1 if a line was altered, removed, moved or cut off",
    )
    .action(async (_: unknown, command: Command) => {
      const { verifyAudit } = await import('./commands/audit.js');
      await act(() => verifyAudit(command.optsWithGlobals()));
    });
}

/** The `--as` option of commands that call AWS APIs. */
const caller = (): Option =>
  new Option(
    '--as <who>',
    'call as a user, role/NAME or ARN instead of the root; env uses the access key in the ' +
      'environment',
  );

/** `--home` and `--json` are accepted before or after the verb. */
function withShared(command: Command): Command {
  return command
    .option('--home <path>', 'the installation; by default $KEYSPAN_HOME or ~/.keyspan')
    .option('--json', 'print JSON');
}

function pairs(text: string, before: Record<string, string>): Record<string, string> {
  const at = text.indexOf('=');
  if (at < 1) throw new InvalidArgumentError('It must be name=value.');
  const name = text.slice(0, at);
  if (Object.hasOwn(before, name)) throw new InvalidArgumentError(`${name} is given twice.`);
  return { ...before, [name]: text.slice(at + 1) };
}
