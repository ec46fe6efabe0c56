import { decryptStream } from '../../client/client.js';
import { isKeyspanError, KeyspanError } from '../../core/errors.js';
import { sendFile } from '../cluster-client.js';
import { inputName, isStandardOutput, writeOutput } from './file-stream.js';
import { EXIT, printJson } from '../terminal/output.js';
import type { CallerOptions } from '../caller.js';

export interface DecryptOptions extends CallerOptions {
  readonly file: string;
  readonly output?: string;
  readonly key?: string;
  readonly context?: Readonly<Record<string, string>>;
}

/**
 * Decrypts a file. An output file is created only if the whole input is authentic. Standard output
 * receives each chunk as soon as it is authenticated, so only the exit code shows whether the input
 * was complete.
 */
export async function decrypt(options: DecryptOptions): Promise<number> {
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
