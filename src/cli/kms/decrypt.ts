import { decryptStream } from '../../client/envelope/envelope.js';
import { isKeyspanError, KeyspanError } from '../../core/errors.js';
import type { CallerOptions } from '../../installation/caller.js';
import { sendFile } from '../../installation/cluster-client.js';
import type { Command } from '../command.js';
import { caller, entryOption, keyOption } from '../shared-options.js';
import { onePair } from '../../terminal/option-values.js';
import { EXIT, printJson } from '../../terminal/output.js';
import { inputName, isStandardOutput, writeOutput } from '../../terminal/file-stream.js';

export interface DecryptOptions extends CallerOptions {
  readonly file: string;
  readonly output?: string;
  readonly key?: string;
  readonly context?: Readonly<Record<string, string>>;
}

export function define(program: Command): void {
  program
    .add('decrypt', 'decrypt the output of encrypt')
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
    .handle(decrypt);
}

/**
 * Decrypts a file. An output file is created only if the whole input is authentic. Standard output
 * receives each chunk as soon as it is authenticated, so only the exit code shows whether the input
 * was complete.
 */
async function decrypt(options: DecryptOptions): Promise<number> {
  const { key: keyId, context = {}, output, json } = options;
  const settings = { context, ...(keyId !== undefined && { keyId }) };
  try {
    const bytes = await sendFile(options, (kms, content) =>
      writeOutput(decryptStream(kms, content, settings), output),
    );
    if (json && !isStandardOutput(output)) printJson({ output, bytes });
    return EXIT.ok;
  } catch (cause) {
    if (!isKeyspanError(cause, 'KeyspanFileFormat')) throw cause;
    const message = `${inputName(options.file)}: ${cause.message}`;
    throw new KeyspanError(cause.code, message, { cause });
  }
}
