import { resolve } from 'node:path';
import { Argument, Option } from 'commander';
import { findClientFolderPath, type Home } from '../../core/home-paths.js';
import { findHome } from '../../home/find-home.js';
import { line } from '../../core/text/printable-text.js';
import { callOperator, findAnyStatus } from '../../installation/operator-client.js';
import {
  findDefaultToken,
  formatVariables,
  pkcs11Variables,
} from '../../installation/client-variables.js';
import type { Command } from '../command.js';
import type { Finding } from '../finding.js';
import { writeOutputFile } from '../../terminal/file-target.js';
import type { ClusterOptions, SharedOptions } from '../../terminal/global-options.js';
import { clusterOption } from '../shared-options.js';
import { EXIT, note, print, printJson, printRaw } from '../../terminal/output.js';
import { formatConfiguration, isJavaPath, type Tool } from './configuration.js';
import type { ForwardOptions } from './forward.js';
import { formatSocketAddress, applicationSocket } from '../../native-files/client-module.js';
import { applicationModule, isFoundWithoutSocket } from '../../native-files/own-module.js';
import type { RemoteOptions } from '../../cloudhsm-client/bridge/stdio.js';
import { addHome } from '../../terminal/advised-home.js';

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

const CONFIG_EXAMPLE = `
A certificate request for the key with the label web:
  eval "$(keyspan env)"
  keyspan pkcs11 config openssl-provider --out openssl.cnf
  OPENSSL_CONF=openssl.cnf openssl req -new -subj /CN=web \\
    -key "pkcs11:object=web;type=private;pin-value=$KEYSPAN_P11_PIN"`;

export function define(program: Command): void {
  const group = program.command('pkcs11').description('connect PKCS #11 applications');
  group
    .add('env', 'print the environment variables for applications: eval "$(keyspan pkcs11 env)"')
    .addOption(
      new Option('--shell', 'print export commands for a shell (the default)').conflicts('github'),
    )
    .option('--github', 'print lines to append to "$GITHUB_ENV"')
    .option(
      '--socket <path>',
      'point applications at this socket of `pkcs11 forward`, instead of a local installation',
    )
    .addOption(clusterOption().conflicts('socket'))
    .addOption(stock())
    .handle(pkcs11Env);
  group
    .add('config', 'print the configuration for OpenSSL, Java, OpenSSH or another tool')
    .addArgument(new Argument('<tool>', 'the tool to configure').choices(TOOLS))
    .addHelpText('after', CONFIG_EXAMPLE)
    .option('--out <file>', 'write it to a file')
    .addOption(stock())
    .handle(pkcs11Config);
  for (const parent of [group, program]) {
    parent
      .add(
        'doctor',
        'check SoftHSM2, native modules and PKCS #11 applications; ' +
          'exit code 1 if there is a problem',
      )
      .option('--fix', 'install SoftHSM2 if it is missing, and check only that the HSMs can run')
      .handle(pkcs11Doctor);
  }
  group
    .add('show', 'show the slots, tokens, mechanisms and objects of a module')
    .option('--module <path>', "any PKCS #11 module; by default Keyspan's own")
    .option('--pin <pin>', 'log in, to see private objects')
    .option('--token <label>', 'the token to log in to, if the module has several')
    .handleLazily(async () => (await import('./module-commands.js')).pkcs11Show);
  group
    .add('trace', 'print each call of each application, with the reason for every refusal')
    .option(
      '--errors',
      'print only failed calls; omit those that only ask whether an object has an attribute',
    )
    .handleLazily(async () => (await import('./trace.js')).pkcs11Trace);
  group
    .add(
      'probe',
      'test whether the HSMs can use a PKCS #11 module in place of SoftHSM2, ' +
        'and describe it in JSON',
    )
    .argument('<path>', 'the module')
    .option(
      '--directory <path>',
      'create the test token in this empty directory, and do not delete it afterwards',
    )
    .option('--slot <id>', 'create the test token in this slot, which must be empty', Number)
    .option('--name <name>', "the module's name in the JSON")
    .option('--out <file>', 'write the JSON to a file, for use as KEYSPAN_HSM_MODULE')
    .handleLazily(async () => (await import('./module-commands.js')).pkcs11Probe);
  withRemote(group.add('forward', 'connect applications on this machine to a remote cluster'))
    .requiredOption('--listen <socket>', 'the unix socket to create for applications')
    .handle(pkcs11Forward);
  withRemote(
    group.add(
      'stdio',
      'connect p11-kit to a cluster; p11-kit runs this command through its `remote` setting',
    ),
  ).handle(pkcs11Stdio);
}

const stock = (): Option =>
  new Option('--stock', "use p11-kit's client instead of Keyspan's own module");

const withRemote = (command: Command): Command =>
  command
    .option('--endpoint <url>', "the URLs of the remote cluster's HSMs, separated by commas")
    .option(
      '--cluster <id>',
      'the cluster to use; for KEYSPAN_CLIENT_DIR, or if two clusters use the same private IP',
    )
    .option('--ca <file>', 'CA certificate of the cluster')
    .option('--certificate <file>', 'client certificate')
    .option('--private-key <file>', 'private key of the client certificate');

async function pkcs11Env(
  options: ClusterOptions & {
    readonly github?: boolean;
    readonly stock?: boolean;
    readonly socket?: string;
  },
): Promise<number> {
  const home = findHome(options.home);
  const { cluster } = options;
  const isForwarded = options.socket !== undefined;
  const credentials = isForwarded ? {} : await callOperator(home, 'Credentials', { cluster });
  const token = isForwarded ? undefined : await findDefaultToken(home, cluster);
  const socket = isForwarded ? resolve(options.socket) : applicationSocket(home);
  const variables = pkcs11Variables(socket, await moduleFor(options), credentials, token);
  if (options.json) printJson(variables);
  else printRaw(formatVariables(variables, options.github ? 'github' : 'shell'));
  return EXIT.ok;
}

async function pkcs11Config(
  options: SharedOptions & { readonly tool: Tool; readonly out?: string; readonly stock?: boolean },
): Promise<number> {
  const home = findHome(options.home);
  const socket = applicationSocket(home);
  const { tool } = options;
  const isRemote = tool === 'p11-kit' && (options.stock || !isFoundWithoutSocket(home));
  const needsModule = tool !== 'module' && !isRemote;
  const module = needsModule ? await moduleFor(options) : '';
  const entry = isRemote ? `remote: ${formatSocketAddress(socket)}` : `module: ${module}`;
  const isCloudHsm = tool === 'java' && (await findProfile(home)) === 'cloudhsm';
  const text = formatConfiguration(tool, { module, socket, entry, isCloudHsm });
  if (tool === 'java' && !isJavaPath(module)) {
    const advice = 'Link or copy the module to an ASCII path, and put that in the line "library".';
    note(line`Warning: Java's configuration cannot express the path ${module}. ${advice}`);
  }
  const { out } = options;
  if (out === undefined) printRaw(text.trimEnd());
  else writeOutputFile(out, text, { mode: 0o644 });
  return EXIT.ok;
}

/** Unknown if no daemon runs, or if this user may reach only its PKCS #11 socket. */
async function findProfile(home: Home): Promise<unknown> {
  const status = await findAnyStatus(home).catch(() => undefined);
  return status?.settings?.['pkcs11Profile'];
}

/** Returns the module's path, and prints the reason if it had to fall back to p11-kit's client. */
async function moduleFor(options: { readonly stock?: boolean }): Promise<string> {
  const { path, reason } = await applicationModule(options);
  if (reason !== undefined) note(reason);
  return path;
}

type DoctorOptions = SharedOptions & { readonly fix?: boolean };

async function collectFindings({ fix, home }: DoctorOptions): Promise<Finding[]> {
  const { diagnose, diagnoseClient, fixMachine } = await import('./doctor.js');
  if (fix) return await fixMachine();
  const folder = findClientFolderPath(home);
  if (folder !== undefined) return await diagnoseClient(folder, process.env);
  return await diagnose(findHome(home), process.env);
}

async function pkcs11Doctor(options: DoctorOptions): Promise<number> {
  const findings = await collectFindings(options);
  if (options.json) printJson({ findings });
  else {
    for (const { what, isFine, isWarning, advice } of findings) {
      print(line`${isWarning ? 'warning' : isFine ? 'ok     ' : 'WRONG  '} ${what}`);
      if (advice !== undefined) print(line`        ${addHome(advice)}`);
    }
  }
  return findings.every(({ isFine }) => isFine) ? EXIT.ok : 1;
}

async function pkcs11Stdio(options: SharedOptions & RemoteOptions): Promise<number> {
  const { pipeApplication } = await import('../../cloudhsm-client/bridge/stdio.js');
  await pipeApplication(findHome(options.home).pkcs11Socket, options);
  return EXIT.ok;
}

async function pkcs11Forward(options: SharedOptions & ForwardOptions): Promise<number> {
  const { forwardApplications } = await import('./forward.js');
  await forwardApplications(options, (socket) => {
    if (options.json) printJson({ socket });
    else print(line`PKCS #11 applications connect to ${socket}`);
  });
  return EXIT.ok;
}
