import { Option, type Command } from 'commander';
import { isRegion } from '../../core/arn.js';
import { formatActionHelp } from '../kms/action-help.js';
import { checked, onePair } from '../terminal/option-values.js';
import { caller, entryOption, keyOption, withShared, type Act } from '../shared-options.js';

export function addCryptography(program: Command, act: Act): void {
  withShared(program.command('call'))
    .description('call a KMS operation: keyspan call DescribeKey \'{"KeyId": "alias/a"}\'')
    .argument('<action>', 'name of the operation in the KMS API')
    .argument(
      '[params]',
      'parameters in JSON, or file://PATH; a field can be fileb://PATH for a blob',
      '{}',
    )
    .option('--debug', 'print which HSM served the request')
    .addHelpText('after', ({ command }) =>
      formatActionHelp(command.args.find((word) => !word.startsWith('-'))),
    )
    .addOption(caller())
    .addOption(entryOption())
    .addOption(
      new Option('--region <region>', "call KMS in this region instead of the cluster's")
        .argParser(checked(isRegion, 'a region'))
        .conflicts(['cluster', 'debug']),
    )
    .action(async (action: string, params: string, _: unknown, command: Command) => {
      const { call } = await import('../kms/call.js');
      await act(() => call({ ...command.optsWithGlobals(), action, params }));
    });
  withShared(program.command('encrypt'))
    .description('encrypt a file of any size under a data key')
    .argument('<file>', 'file to encrypt; - is standard input')
    .option('-o, --output <file>', 'output file; by default standard output')
    .addOption(keyOption().makeOptionMandatory())
    .option(
      '--context <name=value>',
      'add a pair to the encryption context; repeatable',
      onePair,
      {},
    )
    .addOption(caller())
    .addOption(entryOption())
    .action(async (file: string, _: unknown, command: Command) => {
      const { encrypt } = await import('../kms/encrypt.js');
      await act(() => encrypt({ ...command.optsWithGlobals<{ key: string }>(), file }));
    });
  withShared(program.command('decrypt'))
    .description('decrypt the output of encrypt')
    .argument('<file>', 'file to decrypt; - is standard input')
    .option('-o, --output <file>', 'output file; written only if the whole input is authentic')
    .addOption(keyOption('reject files encrypted under any other key'))
    .option(
      '--context <name=value>',
      'require this pair in the encryption context; repeatable',
      onePair,
      {},
    )
    .addOption(caller())
    .addOption(entryOption())
    .action(async (file: string, _: unknown, command: Command) => {
      const { decrypt } = await import('../kms/decrypt.js');
      await act(() => decrypt({ ...command.optsWithGlobals(), file }));
    });
}
