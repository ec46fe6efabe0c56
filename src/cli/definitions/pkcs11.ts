import { Argument, Option, type Command } from 'commander';
import { clusterOption, withShared, type Act } from '../shared-options.js';

const TOOLS = [
  'p11-kit',
  'openssl-engine',
  'openssl-provider',
  'java',
  'nss',
  'openssh',
  'gnutls',
  'module',
] as const;

const load = (): Promise<typeof import('../pkcs11/pkcs11.js')> => import('../pkcs11/pkcs11.js');

const loadModules = (): Promise<typeof import('../pkcs11/module-commands.js')> =>
  import('../pkcs11/module-commands.js');

/** `keyspan pkcs11 …` and `keyspan doctor`. */
export function addPkcs11(program: Command, act: Act): void {
  const group = program.command('pkcs11').description('connect PKCS #11 applications');
  withShared(group.command('env'))
    .description('print the environment variables for applications: eval "$(keyspan pkcs11 env)"')
    .addOption(new Option('--shell', 'export lines (the default)').conflicts('github'))
    .option('--github', 'lines for "$GITHUB_ENV"')
    .option(
      '--socket <path>',
      'the socket of `pkcs11 forward`, on a machine without an installation',
    )
    .addOption(clusterOption().conflicts('socket'))
    .addOption(stock())
    .action(async (_: unknown, command: Command) => {
      await act(async () => (await load()).pkcs11Env(command.optsWithGlobals()));
    });
  withShared(group.command('config'))
    .description('print the configuration of a tool for this machine')
    .addArgument(new Argument('<tool>').choices(TOOLS))
    .option('--out <file>', 'write it to a file')
    .addOption(stock())
    .action(async (tool: (typeof TOOLS)[number], _: unknown, command: Command) => {
      await act(async () => (await load()).pkcs11Config(tool, command.optsWithGlobals()));
    });
  for (const parent of [group, program]) {
    withShared(parent.command('doctor'))
      .description(
        'check SoftHSM2, native modules and PKCS #11 applications (exit code 1: problems)',
      )
      .action(async (_: unknown, command: Command) => {
        await act(async () => (await load()).pkcs11Doctor(command.optsWithGlobals()));
      });
  }
  withShared(group.command('show'))
    .description('show the slots, tokens, mechanisms and objects of a module')
    .option('--module <path>', "any PKCS #11 module; by default Keyspan's own")
    .option('--pin <pin>', 'log in, to see private objects')
    .option('--token <label>', 'the token that the PIN belongs to, if there are several')
    .action(async (_: unknown, command: Command) => {
      await act(async () => (await loadModules()).pkcs11Show(command.optsWithGlobals()));
    });
  addTrace(group, act);
  withShared(group.command('probe'))
    .description(
      'check whether a PKCS #11 module can be used as an HSM backend, and write its profile',
    )
    .argument('<path>', 'the module')
    .option('--directory <path>', 'create the token in this empty directory, and keep it')
    .option('--slot <id>', 'create the token in this slot, which must be empty', Number)
    .option('--name <name>', 'the name of the profile')
    .option('--out <file>', 'write the profile to a file')
    .action(async (path: string, _: unknown, command: Command) => {
      await act(async () => (await loadModules()).pkcs11Probe(path, command.optsWithGlobals()));
    });
  withRemote(withShared(group.command('forward')))
    .description('connect applications on this machine to a remote cluster')
    .requiredOption('--listen <socket>', 'the unix socket to create for applications')
    .action(async (_: unknown, command: Command) => {
      await act(async () => (await load()).pkcs11Forward(command.optsWithGlobals()));
    });
  withRemote(withShared(group.command('stdio')))
    .description(
      "connect an application through standard input and output (for p11-kit's `remote: |…`)",
    )
    .action(async (_: unknown, command: Command) => {
      await act(async () => (await load()).pkcs11Stdio(command.optsWithGlobals()));
    });
}

function addTrace(group: Command, act: Act): void {
  withShared(group.command('trace'))
    .description('print each call of each application, with the reason for every refusal')
    .option('--errors', 'print only the calls that fail')
    .action(async (_: unknown, command: Command) => {
      const { pkcs11Trace } = await import('../pkcs11/trace.js');
      await act(() => pkcs11Trace(command.optsWithGlobals()));
    });
}

const stock = (): Option =>
  new Option('--stock', "use p11-kit's client instead of Keyspan's own module");

const withRemote = (command: Command): Command =>
  command
    .option('--endpoint <url>', 'ENIs of a cluster on another machine, separated by commas')
    .option('--cluster-id <id>', 'the cluster, if several have an HSM with that private address')
    .option('--ca <file>', 'CA certificate of the cluster')
    .option('--certificate <file>', 'client certificate')
    .option('--private-key <file>', 'private key of the client certificate');
