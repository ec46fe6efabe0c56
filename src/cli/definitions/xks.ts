import type { Command } from 'commander';
import { integer } from '../terminal/option-values.js';
import { clusterOption, withShared, type Act } from '../shared-options.js';

const PREFIX = '--prefix <path>';
const prefixText = 'the URI path prefix, such as /team-a; none by default';

/** `keyspan xks …` */
export function addXks(program: Command, act: Act): void {
  const xks = withShared(program.command('xks')).description('external key stores of AWS KMS');
  addCheck(xks, act);
  const credential = withShared(xks.command('credential')).description(
    'credentials with which AWS KMS uses the keys of a crypto-user (needs `up --xks-port`)',
  );
  withShared(credential.command('create'))
    .description('print a new credential in the JSON format that the AWS console accepts')
    .option('-o, --out <file>', 'write it to a file that only you can read')
    .option(PREFIX, prefixText)
    .addOption(clusterOption("the crypto-user's cluster; by default the installation's own"))
    .option('--user <name>', 'the crypto-user; by default the one that `up` created')
    .option(
      '--password-file <file>',
      "file whose first line is the user's password; prompted for by default",
    )
    .option(
      '--policy <file>',
      'JSON policy that says which requests are allowed (docs/external-key-stores.md)',
    )
    .action(async (_: unknown, command: Command) => {
      const { createCredential } = await import('../xks/xks.js');
      await act(() => createCredential(command.optsWithGlobals()));
    });
  withShared(credential.command('list'))
    .description('list the credentials, without their secrets')
    .action(async (_: unknown, command: Command) => {
      const { listCredentials } = await import('../xks/xks.js');
      await act(() => listCredentials(command.optsWithGlobals()));
    });
  withShared(credential.command('delete'))
    .description('delete a credential, effective immediately')
    .argument('<id>', 'its access key id')
    .action(async (id: string, _: unknown, command: Command) => {
      const { deleteCredential } = await import('../xks/xks.js');
      await act(() => deleteCredential({ ...command.optsWithGlobals(), id }));
    });
  withShared(xks.command('policy'))
    .description('set which requests a path allows; without a file, all are allowed')
    .argument('[file]', 'a policy in JSON (docs/external-key-stores.md)')
    .option(PREFIX, prefixText)
    .action(async (file: string | undefined, _: unknown, command: Command) => {
      const { setPolicy } = await import('../xks/xks.js');
      await act(() => setPolicy({ ...command.optsWithGlobals(), file }));
    });
}

function addCheck(xks: Command, act: Act): void {
  withShared(xks.command('check'))
    .description('check any XKS proxy; exit code 1 if it violates the specification')
    .argument('<url>', 'https://HOST or https://HOST:PORT')
    .requiredOption(
      '--credential <file>',
      'credential file in the JSON format that the AWS console accepts',
    )
    .requiredOption('--key <id>', 'an external key that may encrypt and decrypt test data')
    .option('--region <name>', 'the region used to sign requests; us-east-1 by default')
    .option('--ca <file>', "PEM file with the CA of the proxy's certificate")
    .option('--certificate <file>', 'PEM file with a client certificate')
    .option('--private-key <file>', 'PEM file with its private key')
    .option(
      '--rate <n>',
      'requests per second while measuring latency; 50 by default',
      integer(1, 5_000),
    )
    .option('--seconds <n>', 'how long to measure latency; 2 by default', integer(1, 60))
    .action(async (url: string, _: unknown, command: Command) => {
      const { checkXksProxy } = await import('../xks/check.js');
      const options = command.optsWithGlobals<{ credential: string; key: string }>();
      await act(() => checkXksProxy({ ...options, url }));
    });
}
