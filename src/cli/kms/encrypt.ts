import { encryptStream } from '../../client/client.js';
import { sendFile } from '../cluster-client.js';
import { isStandardOutput, refuseTerminal, writeOutput } from './file-stream.js';
import { EXIT, printJson } from '../terminal/output.js';
import type { CallerOptions } from '../caller.js';

export interface EncryptOptions extends CallerOptions {
  readonly file: string;
  readonly output?: string;
  readonly key: string;
  readonly context?: Readonly<Record<string, string>>;
}

export async function encrypt(options: EncryptOptions): Promise<number> {
  refuseTerminal(options.output, 'ciphertext');
  const { key: keyId, context = {}, output, json } = options;
  const bytes = await sendFile(options, (kms, content) =>
    writeOutput(encryptStream(kms, content, { keyId, context }), output),
  );
  if (json && !isStandardOutput(output)) printJson({ output, bytes });
  return EXIT.ok;
}
