// Reads backup passphrases from a prompt, a pipe or the first line of a file.
import { KeyspanError } from '../core/errors.js';
import { readInputFile } from '../core/text/input-file.js';
import { createDecoder, decodeText } from '../core/text/input-text.js';
import { LIMITS } from '../core/limits.js';
import { line } from '../core/text/printable-text.js';
import { Terminal } from './terminal.js';

const MAX_BYTES = LIMITS.passphrase_file_max_bytes;
const isInteractive = (): boolean => process.stdin.isTTY && process.stderr.isTTY;

/**
 * Reads the passphrase for a new file.
 * @throws KeyspanError KeyspanUsage, FileError, InputError
 */
export async function newPassphrase(file: string | undefined): Promise<string> {
  if (file !== undefined) {
    return requireValidLength(splitLines(readInputFile(file, MAX_BYTES))[0] ?? '', file);
  }
  const [first = '', second = ''] = isInteractive()
    ? await ask('Passphrase:', 'Passphrase again:')
    : splitLines(decodeText(await readPiped(2)));
  if (requireValidLength(first) === second) return first;
  if (isInteractive()) return refuse('The passphrases do not match. Type the same one twice.');
  const problem = second
    ? 'The passphrases on standard input do not match.'
    : 'Standard input has the passphrase only once.';
  return refuse(`${problem} Give the same one on two lines, or use --passphrase-file.`);
}

/**
 * Returns the passphrases that a file may be encrypted with, most likely first. Existing backups
 * were encrypted with other readings too: with the byte-order mark, with replacement characters for
 * invalid UTF-8, and as UTF-16 without a mark.
 * @throws KeyspanError KeyspanUsage, FileError
 */
export async function knownPassphrases(file: string | undefined): Promise<readonly string[]> {
  const check = (passphrase: string): string => requireValidLength(passphrase, file);
  if (file === undefined && isInteractive()) return (await ask('Passphrase:')).map(check);
  const bytes =
    file === undefined ? await readPiped(1) : readInputFile(file, MAX_BYTES, (all) => all);
  const raw = bytes.toString('utf8').split(/\r?\n/, 1)[0] ?? '';
  const all = [...new Set([splitLines(chooseDecoder(bytes).decode(bytes))[0] ?? '', raw])];
  const fitting = all.filter(hasValidLength);
  return fitting.length > 0 ? fitting : all.map(check);
}

function chooseDecoder(bytes: Uint8Array): ReturnType<typeof createDecoder> {
  if (bytes[0] === 0) return new TextDecoder('utf-16be');
  return bytes[1] === 0 ? new TextDecoder('utf-16le') : createDecoder(bytes, { fatal: false });
}

const splitLines = (text: string): string[] => text.split(/\r\n?|\n/);

const hasValidLength = ({ length }: string): boolean =>
  length >= LIMITS.backup_passphrase_min_chars && length <= LIMITS.backup_passphrase_max_chars;

/** @param file the file that it was read from, if any */
function requireValidLength(passphrase: string, file?: string): string {
  if (hasValidLength(passphrase)) return passphrase;
  const { backup_passphrase_min_chars: min, backup_passphrase_max_chars: max } = LIMITS;
  const rule = `A passphrase must have ${min} to ${max} characters.`;
  const misfit = passphrase.length < min ? 'too short' : 'too long';
  return refuse(`${describeSource(file)} is ${passphrase === '' ? 'empty' : misfit}. ${rule}`);
}

function describeSource(file: string | undefined): string {
  if (file !== undefined) return line`The first line of --passphrase-file ${file}`;
  return isInteractive() ? 'The passphrase' : 'The passphrase on standard input';
}

function refuse(message: string): never {
  throw new KeyspanError('KeyspanUsage', message);
}

async function ask(...questions: readonly string[]): Promise<string[]> {
  using terminal = new Terminal();
  const answers: string[] = [];
  for (const question of questions) answers.push((await terminal.secret(question)) ?? '');
  return answers;
}

/**
 * Reads `lines` lines from standard input without waiting for it to close.
 * @throws KeyspanError KeyspanUsage if it is empty
 */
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
  if (length === 0)
    refuse('There is no terminal to ask for the passphrase. Use --passphrase-file.');
  return Buffer.concat(chunks);
}
