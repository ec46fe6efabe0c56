import { readInputFile } from '../../../core/text/input-file.js';
import { readPublicKeyPem } from '../../../core/text/input-keys.js';
import { LIMITS } from '../../../core/limits.js';
import { usageError, type Context } from '../context.js';
import { readSigned, writeUnsigned } from '../files/token-files.js';

/** Tokens from the HSMs. */
type Tokens = Parameters<typeof writeUnsigned>[1];

/**
 * Writes the unsigned tokens and waits for the file with the signatures (CloudHSM CLI, "login
 * mfa-token-sign").
 */
export async function requestSignatures(
  terminal: Context['terminal'],
  tokens: Tokens,
  path: string,
): Promise<{ token: string; signature: string }[]> {
  writeUnsigned(path, tokens);
  const question = 'Enter signed token file path (press enter if same as the unsigned token file):';
  const answer = (await terminal.question(question))?.trim();
  return readSigned(answer === undefined || answer === '' ? path : answer, tokens);
}

/** Prompts for the PEM public key that verifies the signatures. */
export async function requestPublicKey(terminal: Context['terminal']): Promise<string> {
  const path = (await terminal.question('Enter public key PEM file path:'))?.trim();
  if (path === undefined || path === '') throw usageError('No public key was given');
  return readInputFile(path, LIMITS.pem_file_max_bytes, readPublicKeyPem);
}
