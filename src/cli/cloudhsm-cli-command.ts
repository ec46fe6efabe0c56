import type { Command } from './command.js';

/** All remaining arguments go to `cloudhsm-cli`. */
export function define(program: Command): void {
  program
    .command('cloudhsm-cli')
    .description("manage HSM users and keys as in CloudHSM's CLI: keyspan cloudhsm-cli user list")
    .argument('[args...]', 'arguments of cloudhsm-cli')
    .helpOption(false)
    .allowUnknownOption()
    .passThroughOptions()
    .handle(async ({ home, args }: { home?: string; args: string[] }) => {
      const { runCloudhsmCli } = await import('../cloudhsm-client/cli/run.js');
      return await runCloudhsmCli(home === undefined ? args : ['--home', home, ...args]);
    });
}
