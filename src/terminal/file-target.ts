import {
  closeSync,
  fstatSync,
  lstatSync,
  openSync,
  readdirSync,
  readlinkSync,
  rmSync,
  statSync,
  writeFileSync,
  type Stats,
} from 'node:fs';
import { KeyspanError } from '../core/errors.js';
import { tryOr } from '../core/fallback.js';
import { planWrite, replaceWithContent } from '../core/files/content-to-file.js';
import { findTarget, type FileTarget } from '../core/files/path-target.js';
import { isWriteDenied, rehearse } from '../core/files/replacement.js';
import { FileError, withFile } from '../core/text/input-file.js';
import { printable } from '../core/text/printable-text.js';

/** What a command gets for `-` as its output file. It works even if /dev lacks this link. */
export const STANDARD_OUTPUT = '/dev/stdout';

const isSameFile = (a: Stats, b: Stats): boolean => a.dev === b.dev && a.ino === b.ino;

/**
 * Like `findTarget`, but for an output path.
 * @throws FileError
 */
export function findOutput(
  given: string,
  { isSecret = false } = {},
): Exclude<FileTarget, { kind: 'folder' }> {
  if (given === STANDARD_OUTPUT) return { kind: 'descriptor', fd: 1 };
  const target = withFile(given, 'written', () => findTarget(given, { isSecret }));
  if (target.kind === 'folder') throw new FileError(given, 'written', 'EISDIR');
  if (target.kind === 'stream' && isOwnPipe(target.path)) {
    throw new FileError(given, 'written', 'EBADF');
  }
  return target;
}

/**
 * Whether this process reads the unnamed pipe itself. If the shell did not open /dev/fd/N, it may
 * be one of Node.js's internal pipes.
 */
function isOwnPipe(path: string): boolean {
  const pipe = readLink(path);
  if (!pipe?.startsWith('pipe:')) return false;
  return readdirSync('/proc/self/fd')
    .map((fd) => `/proc/self/fd/${fd}`)
    .some((other) => readLink(other) === pipe && (lstatSync(other).mode & 0o200) === 0);
}

function readLink(path: string): string | undefined {
  return tryOr(() => readlinkSync(path), undefined);
}

/** Whether output to `path` would get mixed with what the command prints. */
export function reachesStandardOutput(path: string): boolean {
  if (path === STANDARD_OUTPUT) return true;
  try {
    return findTarget(path).kind !== 'file' && isSameFile(statSync(path), fstatSync(1));
  } catch {
    // the error is reported later, when the path is written to
    return false;
  }
}

/** Whether reading `path` would take data from standard input. */
export const reachesStandardInput = (path: string): boolean =>
  tryOr(() => isSameFile(statSync(path), fstatSync(0)), false);

/** Node.js's stream for standard output or error, which keeps the order with other messages. */
export const standardStream = (fd: number): NodeJS.WriteStream | undefined =>
  ({ 1: process.stdout, 2: process.stderr })[fd];

/**
 * Writes a short output. A regular file is replaced in one step; anything else is appended to.
 * @param options.isPrivate only its owner may read a regular file, even one that existed
 * @throws FileError; KeyspanError KeyspanUsage
 */
export function writeOutputFile(
  path: string,
  content: string | Uint8Array,
  { isPrivate = false, mode = 0o666 }: { isPrivate?: boolean; mode?: number } = {},
): void {
  const target = findOutput(path, { isSecret: isPrivate });
  withFile(path, 'written', () => {
    if (target.kind === 'descriptor') {
      const standard = standardStream(target.fd);
      return standard ? void standard.write(content) : writeFileSync(target.fd, content);
    }
    if (target.kind === 'stream') return writeFileSync(target.path, content, { flag: 'a', mode });
    replaceWithContent(content, { path: target.path, name: path, isPrivate, mode });
  });
}

/**
 * Checks in advance that an output file can be written, so that no long work is done in vain.
 * @throws the errors of `findOutput`, FileError
 */
export function requireWritableOutput(path: string): void {
  const target = findOutput(path);
  if (target.kind !== 'file') return;
  // only an attempt is reliable, because access(2) lets root write almost anywhere
  const isNew = !target.exists;
  withFile(path, 'written', () => {
    // a rename may still replace another user's file
    if (!isNew && isWriteDenied(target.path))
      return void rehearse({ path: target.path, name: path });
    closeSync(openSync(target.path, isNew ? 'wx' : 'a'));
    if (isNew) rmSync(target.path);
  });
}

/**
 * Like `requireWritableOutput`, but also checks that `writeOutputFile` can replace the file.
 * @throws FileError; KeyspanError KeyspanUsage
 */
export function requireReplaceableOutput(path: string): void {
  requireWritableOutput(path);
  const target = findOutput(path);
  if (target.kind !== 'file') return;
  withFile(path, 'written', () => planWrite({ path: target.path, name: path }));
}

/**
 * Keeps a slip from destroying an input, or one output from replacing another.
 * @throws KeyspanError KeyspanUsage
 */
export function requireDistinct(
  outputs: readonly (string | undefined)[],
  inputs: readonly (string | undefined)[],
): void {
  const read = inputs.flatMap((path) => (path === undefined ? [] : identifyFile(path)));
  const written: string[] = [];
  for (const path of outputs) {
    const target = path === undefined ? undefined : tryOr(() => findTarget(path), undefined);
    if (target?.kind !== 'file') continue;
    const file = identifyFile(target.path);
    if (read.includes(file) || written.includes(file)) {
      const why = read.includes(file) ? 'is also an input' : 'is named twice';
      const message = `${printable(target.path)} ${why}, and would be overwritten.`;
      throw new KeyspanError('KeyspanUsage', message);
    }
    written.push(file);
  }
}

/**
 * Refuses a regular file that gets the command's output through a descriptor, because the command
 * would read its own output. It also refuses an empty one that is standard output, which the shell
 * may have emptied. A path as `output` may be the input, because it is replaced only at the end.
 * @throws KeyspanError KeyspanUsage
 */
export function refuseOwnOutput(input: Stats, name: string, output?: string): void {
  if (!input.isFile()) return;
  const isPrinted = output === undefined || output === STANDARD_OUTPUT;
  const written = isPrinted || input.size === 0 ? [tryOr(() => fstatSync(1), undefined)] : [];
  if (!isPrinted && tryOr(() => findTarget(output).kind, undefined) !== 'file')
    written.push(tryOr(() => statSync(output), undefined));
  if (!written.some((file) => file && isSameFile(file, input))) return;
  const state =
    input.size === 0
      ? 'It is empty: with >, the shell empties a file before the command starts.'
      : 'Nothing was written.';
  const advice = 'Send the output to another file.';
  const message = `${printable(name)} is also the output. ${state} ${advice}`;
  throw new KeyspanError('KeyspanUsage', message);
}

/** The same for all names of a file, including hard links, and even before the file exists. */
function identifyFile(path: string): string {
  const found = tryOr(() => statSync(path, { bigint: true }), undefined);
  if (found) return `${found.dev}:${found.ino}`;
  const target = tryOr(() => findTarget(path), undefined);
  return target?.kind === 'file' ? target.path : path;
}
