import { encryptStream } from '../../client/envelope/envelope.js';
import type { Command } from '../command.js';
import { caller, entryOption, keyOption, regionOption } from '../shared-options.js';
import { onePair } from '../../terminal/option-values.js';
import { EXIT, printJson } from '../../terminal/output.js';
import { isStandardOutput, refuseTerminal, writeOutput } from '../../terminal/file-stream.js';
import type { RegionOptions } from './key-region.js';
import { sendFile } from './kms-connection.js';

export interface EncryptOptions extends RegionOptions {
  readonly file: string;
  readonly output?: string;
  readonly key: string;
  readonly context?: Readonly<Record<string, string>>;
}

export function define(program: Command): void {
  program
    .add('encrypt', 'encrypt a file of any size under a data key')
    .argument('<file>', 'file to encrypt; - is standard input')
    .option('-o, --output <file>', 'output file; by default standard output')
    .addOption(keyOption().makeOptionMandatory())
    .option(
      '--context <name=value>',
      'add a pair to the encryption context; repeatable',
      onePair,
      {},
    )
    .addOption(regionOption())
    .addOption(caller())
    .addOption(entryOption())
    .handle(encrypt);
}

async function encrypt(options: EncryptOptions): Promise<number> {
  refuseTerminal(options.output, 'ciphertext');
  const { key: keyId, context = {}, output, json } = options;
  const bytes = await sendFile(options, (kms, content) =>
    writeOutput(encryptStream(kms, content, { keyId, context }), output),
  );
  if (json && !isStandardOutput(output)) printJson({ output, bytes });
  return EXIT.ok;
}
