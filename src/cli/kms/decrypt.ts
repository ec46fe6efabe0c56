import type { KmsActions, KmsRequest, KmsResponse } from '../../client/kms-actions.js';
import { decryptStream } from '../../client/envelope/envelope.js';
import { ServiceError } from '../../client/service-error.js';
import { formatBase64 } from '../../core/bytes.js';
import { isKeyspanError, KeyspanError } from '../../core/errors.js';
import { findClientFolderPath } from '../../core/home-paths.js';
import type { Command } from '../command.js';
import { caller, entryOption, keyOption, regionOption } from '../shared-options.js';
import { withHint } from '../../terminal/error-text.js';
import { onePair } from '../../terminal/option-values.js';
import { EXIT, printJson } from '../../terminal/output.js';
import { inputName, isStandardOutput, writeOutput } from '../../terminal/file-stream.js';
import { chooseRegion, findCiphertextRegion, type RegionOptions } from './key-region.js';
import { sendFile, withKms } from './kms-connection.js';

export interface DecryptOptions extends RegionOptions {
  readonly file: string;
  readonly output?: string;
  readonly key?: string;
  readonly context?: Readonly<Record<string, string>>;
}

export function define(program: Command): void {
  program
    .add('decrypt', 'decrypt a file that the `encrypt` command wrote')
    .argument('<file>', 'file to decrypt; - is standard input')
    .option('-o, --output <file>', 'output file; written only if the whole input is authentic')
    .addOption(keyOption('reject files encrypted under any other key'))
    .option(
      '--context <name=value>',
      'require this pair in the encryption context; repeatable',
      onePair,
      {},
    )
    .addOption(
      regionOption(
        "the key's region; Keyspan finds it for you, except when KEYSPAN_CLIENT_DIR is set",
      ),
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
    const bytes = await sendFile(options, (kms, content) => {
      const located = {
        decrypt: (request: KmsRequest<'Decrypt'>) => decryptKey(kms, options, request),
      };
      return writeOutput(decryptStream(located, content, settings), output);
    });
    if (json && !isStandardOutput(output)) printJson({ output, bytes });
    return EXIT.ok;
  } catch (cause) {
    if (!isKeyspanError(cause, 'KeyspanFileFormat')) throw cause;
    const message = `${inputName(options.file)}: ${cause.message}`;
    throw new KeyspanError(cause.code, message, { cause });
  }
}

const REMOTE_HINT =
  '`keyspan audit tail --denied` shows why. If the key is in another region, add --region here.';

/** Decrypts a file's data key in the region of its KMS key. */
async function decryptKey(
  kms: KmsActions,
  options: DecryptOptions,
  request: KmsRequest<'Decrypt'>,
): Promise<KmsResponse<'Decrypt'>> {
  const region = await findCiphertextRegion(options, formatBase64(request.CiphertextBlob));
  if (region !== undefined) {
    return await withKms({ ...options, region }, (regional) => regional.decrypt(request));
  }
  try {
    return await kms.decrypt(request);
  } catch (error) {
    // KMS does not disclose that a ciphertext's key is in another region
    const isDenied = error instanceof ServiceError && error.code === 'AccessDeniedException';
    const isRemote = findClientFolderPath(options.home) !== undefined;
    throw isDenied && isRemote && !chooseRegion(options) ? withHint(error, REMOTE_HINT) : error;
  }
}
