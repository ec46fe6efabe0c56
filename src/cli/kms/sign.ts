import { Option } from 'commander';
import { ServiceError } from '../../client/service-error.js';
import { ecdsaFromDer, ecdsaToDer } from '../../core/cryptography/der.js';
import { LIMITS } from '../../core/limits.js';
import { readInputFile } from '../../core/text/input-file.js';
import { readSignature } from '../../core/text/input-pem.js';
import { SIGNING_ALGORITHMS } from '../../protocol/aws/kms-fields.js';
import type { Command } from '../command.js';
import { entryOption, keyOption, caller, regionOption } from '../shared-options.js';
import { EXIT, printJson, printResult } from '../../terminal/output.js';
import {
  inputName,
  isStandardOutput,
  refuseTerminal,
  writeOutput,
} from '../../terminal/file-stream.js';
import { requireDistinct } from '../../terminal/file-target.js';
import { sendFile } from './kms-connection.js';
import { readSignedFile, type SignedFileOptions } from './signed-file.js';

export interface SignOptions extends SignedFileOptions {
  readonly out?: string;
}

const DEFAULTS = `
The algorithm follows from the key: RSASSA_PSS_SHA_256 for RSA, else the key's own. An Ed25519 key
signs files of up to 4096 bytes with ED25519_SHA_512, and longer ones with ED25519_PH_SHA_512, whose
message is the file's SHA-512 digest.`;

export function define(program: Command): void {
  program
    .add('sign', 'sign a file of any size with a KMS key')
    .addOption(caller())
    .argument('<file>', 'file to sign; - is standard input')
    .addOption(keyOption().makeOptionMandatory())
    .option('-o, --out <file>', 'file for the signature; by default standard output')
    .addOption(algorithm())
    .addOption(regionOption())
    .addOption(entryOption())
    .addHelpText('after', DEFAULTS)
    .handle(sign);
  program
    .add('verify', 'verify the signature of a file; exit code 254 if it is invalid')
    .addOption(caller())
    .argument('<file>', 'signed file; - is standard input')
    .requiredOption('--signature <file>', 'file with the signature')
    .addOption(keyOption().makeOptionMandatory())
    .addOption(algorithm())
    .addOption(regionOption())
    .addOption(entryOption())
    .addHelpText('after', DEFAULTS)
    .handle(verify);
}

const algorithm = (): Option =>
  new Option('--algorithm <name>', 'a signing algorithm that the key supports').choices(
    SIGNING_ALGORITHMS.filter((name) => name !== 'SM2DSA'),
  );

/** Writes the signature as KMS returns it: DER for ECDSA, raw bytes for other algorithms. */
async function sign(options: SignOptions): Promise<number> {
  const { out } = options;
  refuseTerminal(out, 'a signature');
  requireDistinct([out], [options.file === '-' ? '/dev/stdin' : options.file]);
  const files = { ...options, output: out };
  const { KeyId, Signature, SigningAlgorithm } = await sendFile(files, async (kms, content) =>
    kms.sign(await readSignedFile(kms, content, options)),
  );
  await writeOutput([Signature], out);
  if (options.json && !isStandardOutput(out)) printJson({ output: out, KeyId, SigningAlgorithm });
  return EXIT.ok;
}

export interface VerifyOptions extends SignedFileOptions {
  readonly signature: string;
}

async function verify(options: VerifyOptions): Promise<number> {
  const { file, signature } = options;
  const given = readInputFile(signature, LIMITS.pem_file_max_bytes, readSignature);
  const answer = await sendFile(options, async (kms, content) => {
    const request = await readSignedFile(kms, content, options);
    const Signature = toKmsSignature(given, request.SigningAlgorithm);
    return await kms.verify({ ...request, Signature }).catch((error: unknown) => {
      const what = `the ${request.SigningAlgorithm} signature of ${inputName(file)}`;
      throw withMessage(error, `${signature} is not ${what}`);
    });
  });
  return printResult(options, answer, `valid: ${answer.SigningAlgorithm} by ${answer.KeyId}`);
}

const COORDINATE_BYTES: Readonly<Record<string, number>> = {
  ECDSA_SHA_256: 32,
  ECDSA_SHA_384: 48,
  ECDSA_SHA_512: 66,
};

/** KMS takes ECDSA signatures in DER, while PKCS #11 tools and JOSE write r and s side by side. */
function toKmsSignature(signature: Buffer, algorithm: string): Buffer {
  const bytes = COORDINATE_BYTES[algorithm];
  if (bytes === undefined || signature.length !== 2 * bytes) return signature;
  return ecdsaFromDer(signature, bytes) ? signature : ecdsaToDer(signature);
}

/** Adds a message to the error, because KMS rejects an invalid signature without one. */
const withMessage = (error: unknown, message: string): unknown =>
  error instanceof ServiceError && error.message === ''
    ? new ServiceError(error.code, message)
    : error;
