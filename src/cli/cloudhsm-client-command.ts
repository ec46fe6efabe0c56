import type { Command } from './command.js';

const JCE_VERSION = [
  '--jce-version <version>',
  "the version number to put in the file name of the JCE provider's jar",
] as const;

const withPrefix = (command: Command): Command =>
  command.option('--prefix <path>', "the client's folder", '/opt/cloudhsm');

export function define(program: Command): void {
  const group = program
    .command('cloudhsm-client')
    .description(
      "put cloudhsm-cli, the configure tools and the libraries where AWS's client has them",
    )
    .enablePositionalOptions();
  withPrefix(
    group.add(
      'install',
      "install Keyspan's versions of the CloudHSM client's programs, libraries and configuration",
    ),
  )
    .option('--endpoint <url>', 'the AWS endpoint of an installation on another machine')
    .option(
      '--store-access-key',
      'save the access key from the environment in a client file that every local user can read',
    )
    .option(...JCE_VERSION)
    .handleLazily(async () => (await import('../cloudhsm-client/install.js')).install);
  withPrefix(
    group.add('uninstall', 'remove the files that `cloudhsm-client install` wrote'),
  ).handleLazily(async () => (await import('../cloudhsm-client/install.js')).uninstall);
  group
    .add('jar', "print the path of the JCE provider's jar")
    .option(
      '--copy-to <folder>',
      "copy the jar to this folder under AWS's file name, and print the new path",
    )
    .option(...JCE_VERSION)
    .handleLazily(async () => (await import('../cloudhsm-client/jar.js')).printJar);
  // the installed programs call this
  group
    .command('exec <prefix> <tool> [args...]', { hidden: true })
    .helpOption(false)
    .passThroughOptions()
    .handle(async ({ prefix, tool, args }: { prefix: string; tool: string; args: string[] }) => {
      const { runTool } = await import('../cloudhsm-client/tools.js');
      return await runTool(prefix, tool, args);
    });
}
