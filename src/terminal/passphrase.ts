// Reads backup passphrases from a prompt, a pipe or the first line of a file.
import { KeyspanError } from '../core/errors.js';
import { readInputFile, readInputBytes } from '../core/text/input-file.js';
import { decodeText, InputError } from '../core/text/input-text.js';
import { LIMITS } from '../core/limits.js';
import { Terminal } from './terminal.js';

const MAX_BYTES = LIMITS.passphrase_file_max_bytes;
const isInteractive = (): boolean => process.stdin.isTTY && process.stderr.isTTY;

/**
 * Reads the passphrase for a new file.
 * @throws KeyspanError KeyspanUsage, FileError, InputError
 */
export async function newPassphrase(file: string | undefined): Promise<string> {
  if (file !== undefined) return checked(splitLines(readInputFile(file, MAX_BYTES))[0] ?? '');
  const [first = '', second] = isInteractive()
    ? await ask('Passphrase:', 'Passphrase again:')
    : splitLines(decodeText(await readPiped(2)));
  if (checked(first) === second) return first;
  throw new KeyspanError('KeyspanUsage', 'The passphrases do not match.');
}

/**
 * Returns the passphrases that a file may be encrypted with, most likely first. There can be more
 * than one because Keyspan 0.1.0 kept a byte-order mark in the passphrase and replaced invalid
 * UTF-8 with replacement characters.
 * @throws KeyspanError KeyspanUsage, FileError
 */
export async function knownPassphrases(file: string | undefined): Promise<readonly string[]> {
  if (file === undefined && isInteractive()) return (await ask('Passphrase:')).map(checked);
  const bytes = file === undefined ? await readPiped(1) : readInputBytes(file, MAX_BYTES);
  if (file === undefined && bytes.length === 0) {
    const message = 'There is no terminal to ask for the passphrase. Use --passphrase-file.';
    throw new KeyspanError('KeyspanUsage', message);
  }
  const old = bytes.toString('utf8').split(/\r?\n/, 1)[0] ?? '';
  const all = [...new Set([firstLine(bytes) ?? old, old])];
  const fitting = all.filter(hasValidLength);
  return fitting.length > 0 ? fitting : all.map(checked);
}

/** The first line; undefined for an unknown encoding. */
function firstLine(bytes: Uint8Array): string | undefined {
  try {
    return splitLines(decodeText(bytes))[0];
  } catch (error) {
    if (error instanceof InputError) return undefined;
    throw error;
  }
}

const splitLines = (text: string): string[] => text.split(/\r\n?|\n/);

const hasValidLength = ({ length }: string): boolean =>
  length >= LIMITS.backup_passphrase_min_chars && length <= LIMITS.backup_passphrase_max_chars;

function checked(passphrase: string): string {
  if (hasValidLength(passphrase)) return passphrase;
  const { backup_passphrase_min_chars: min, backup_passphrase_max_chars: max } = LIMITS;
  throw new KeyspanError('KeyspanUsage', `A passphrase must have ${min} to ${max} characters.`);
}

async function ask(...questions: readonly string[]): Promise<string[]> {
  using terminal = new Terminal();
  const answers: string[] = [];
  for (const question of questions) answers.push((await terminal.secret(question)) ?? '');
  return answers;
}

/** Reads `lines` lines from standard input without waiting for it to close. */
async function readPiped(lines: number): Promise<Buffer> {
  const chunks: Buffer[] = [];
  let ends = 0;
  let length = 0;
  for await (const chunk of process.stdin as AsyncIterable<Buffer>) {
    chunks.push(chunk);
    length += chunk.length;
    for (const byte of chunk) if (byte === 0x0a) ends += 1;
    if (ends >= lines || length > MAX_BYTES) break;
  }
  return Buffer.concat(chunks);
}
