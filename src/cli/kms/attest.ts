import { randomBytes } from 'node:crypto';
import { existsSync, readlinkSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { formatBase64 } from '../../core/bytes.js';
import { createFlushedFolder } from '../../core/files/flush.js';
import { KeyspanError } from '../../core/errors.js';
import { tryOr } from '../../core/fallback.js';
import { LIMITS } from '../../core/limits.js';
import { createExclusively } from '../../core/files/exclusive-file.js';
import { findHome } from '../../home/find-home.js';
import { readInputFile, withFile } from '../../core/text/input-file.js';
import { describeKey, readPrivateKey, readPublicKey } from '../../core/text/input-keys.js';
import { InputError } from '../../core/text/input-text.js';
import type { Command } from '../command.js';
import { leaveToOwner } from '../../home/home-owner.js';
import type { SharedOptions } from '../../terminal/global-options.js';
import { onePair } from '../../terminal/option-values.js';
import { EXIT, note, printJson } from '../../terminal/output.js';
import { attest, makeRoot } from './attestation.js';
import { writeOutput } from '../../terminal/file-stream.js';
import { requireDistinct } from '../../terminal/file-target.js';

export interface AttestOptions extends SharedOptions {
  readonly publicKey: string;
  readonly pcr?: Readonly<Record<string, string>>;
  readonly root?: string;
  readonly output?: string;
}

/** The PCR value of an enclave in debug mode. */
const ZEROS = new Uint8Array(48);
const REGISTER = /^(?:[0-9a-f]{2}){32,64}$/i;
const REGISTERS = 32;

export function define(program: Command): void {
  program
    .add('attest', 'create a Nitro enclave attestation document for tests')
    .requiredOption(
      '--public-key <file>',
      "the enclave's RSA public key; KMS encrypts its response with this key",
    )
    .option('--pcr <n=hex>', 'a platform configuration register; repeatable', onePair, {})
    .option(
      '--root <file>',
      'the file of the root CA that signs the document, by default in the home; created if missing',
    )
    .option('-o, --output <file>', 'output file; by default standard output')
    .handle(makeAttestation);
}

/** Writes an attestation document for KMS's Recipient. */
export async function makeAttestation(options: AttestOptions): Promise<number> {
  const { output, pcr, json } = options;
  if (output === undefined && !json && process.stdout.isTTY) {
    throw new KeyspanError('KeyspanUsage', 'refusing to write the document to a terminal; use -o');
  }
  const pcrs = { 0: ZEROS, 1: ZEROS, 2: ZEROS, ...readRegisters(pcr) };
  const path = options.root ?? findHome(options.home).attestationRoot;
  // the root's file has its private key, and the enclave's file may have one too
  requireDistinct([output], [path, options.publicKey]);
  const publicKey = readInputFile(options.publicKey, LIMITS.pem_file_max_bytes, readEnclaveKey);
  const isNewInHome = options.root === undefined && !existsSync(path);
  const root = await readOrCreateRoot(path);
  if (isNewInHome) leaveToOwner(followLink(path));
  const instance = `i-${randomBytes(8).toString('hex')}`;
  const module_id = `${instance}-enc${randomBytes(8).toString('hex')}`;
  const document = await attest(root, { module_id, pcrs, public_key: publicKey });
  if (output === undefined && json) printJson({ attestationDocument: formatBase64(document) });
  else await writeOutput(only(document), output);
  return EXIT.ok;
}

async function* only(document: Buffer): AsyncGenerator<Uint8Array> {
  yield document;
}

/** @throws KeyspanError KeyspanUsage */
function readRegisters(given: Readonly<Record<string, string>> = {}): Record<string, Uint8Array> {
  const read = Object.entries(given).map(([index, value]) => {
    const digits = value.replace(/^0x/, '');
    const isIndex = /^\d{1,2}$/.test(index) && Number(index) < REGISTERS;
    if (isIndex && REGISTER.test(digits)) return [Number(index), Buffer.from(digits, 'hex')];
    const message = '--pcr must be N=HEX, with N from 0 to 31 and 32 to 64 bytes in hexadecimal';
    throw new KeyspanError('KeyspanUsage', message);
  });
  return Object.fromEntries(read) as Record<string, Uint8Array>;
}

function readEnclaveKey(bytes: Buffer): Buffer {
  const key = readPublicKey(bytes, { fromPrivateKey: true });
  if (key.asymmetricKeyType === 'rsa') return key.export({ format: 'der', type: 'spki' });
  throw new InputError(`it holds ${describeKey(key)}, but an enclave needs an RSA key`);
}

/** On several machines, the home has a link to the root in the shared directory. */
const followLink = (path: string): string =>
  tryOr(() => resolve(dirname(path), readlinkSync(path)), path);

/** Reads the root, creating it if it does not exist. */
async function readOrCreateRoot(path: string): Promise<Buffer> {
  if (!existsSync(path)) {
    const root = await makeRoot();
    // if another command creates the root first, that root is used
    const isCreated = withFile(path, 'written', () => {
      createFlushedFolder(dirname(path));
      return createExclusively(followLink(path), root);
    });
    if (isCreated) note(`created the root ${path}`);
  }
  return readInputFile(path, LIMITS.certificate_file_max_bytes, (bytes) => {
    // so that the error for a wrong file names it
    readPrivateKey(bytes);
    return bytes;
  });
}
