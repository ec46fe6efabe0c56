import { randomBytes } from 'node:crypto';
import { constants, createReadStream, rmSync, write } from 'node:fs';
import { access, chmod, open, rename, rm, stat } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { KeyspanError } from '../core/errors.js';
import { toFileError, withFileAsync } from '../core/text/input-file.js';
import { findOutput, reachesStandardOutput, standardStream } from './file-target.js';

const READ_BYTES = 256 * 1024;

const writeTo = promisify(write);

type Chunks = AsyncIterable<Uint8Array> | Iterable<Uint8Array>;

export interface Input {
  readonly stream: AsyncIterable<Uint8Array>;
  /** undefined if unknown */
  readonly totalBytes: number | undefined;
}

/** The name of an input as shown in messages. */
export const inputName = (file: string): string => (file === '-' ? 'standard input' : file);

/** Opens a file, or standard input for `-`. */
export async function openInput(file: string): Promise<Input> {
  if (file === '-') {
    return { stream: process.stdin as AsyncIterable<Uint8Array>, totalBytes: undefined };
  }
  const found = await withFileAsync(file, 'read', () => stat(file));
  if (found.isDirectory()) throw new KeyspanError('KeyspanUsage', `${file} is a directory`);
  await withFileAsync(file, 'read', () => access(file, constants.R_OK));
  return { stream: read(file), totalBytes: found.isFile() ? found.size : undefined };
}

/** Opens the file lazily on the first read, so that an unused stream holds no file descriptor. */
async function* read(file: string): AsyncGenerator<Uint8Array> {
  try {
    yield* createReadStream(file, { highWaterMark: READ_BYTES }) as AsyncIterable<Uint8Array>;
  } catch (error) {
    throw toFileError(error, file, 'read') ?? error;
  }
}

export const isStandardOutput = (output: string | undefined): boolean =>
  output === undefined || reachesStandardOutput(output);

/** @throws KeyspanUsage if `what` would be written to a terminal */
export function refuseTerminal(output: string | undefined, what: string): void {
  if (output !== undefined || !process.stdout.isTTY) return;
  throw new KeyspanError('KeyspanUsage', `refusing to write ${what} to a terminal; use -o`);
}

/**
 * Writes a stream to its destination. A file appears completely or not at all: the data goes to a
 * temporary file next to it, which is renamed at the end or removed after an error. Descriptors,
 * pipes and devices get the data as it comes.
 * @returns the number of bytes written
 */
export async function writeOutput(source: Chunks, output: string | undefined): Promise<number> {
  if (output === undefined) return await writeStandard(source, process.stdout);
  const target = findOutput(output);
  if (target.kind === 'file') return await writeAtomically(source, { ...target, output });
  if (target.kind === 'descriptor') {
    const standard = standardStream(target.fd);
    return await (standard ? writeStandard(source, standard) : writeAll(source, target.fd, output));
  }
  const stream = await written(output, () => open(target.path, 'a'));
  try {
    return await writeAll(source, stream.fd, output);
  } finally {
    await stream.close();
  }
}

/**
 * Runs `work` and reports its errors as errors of the output file. Reading the source must happen
 * outside it.
 * @throws FileError
 */
const written = <T>(output: string, work: () => Promise<T>): Promise<T> =>
  withFileAsync(output, 'written', work);

async function writeAtomically(
  source: Chunks,
  target: { readonly path: string; readonly mode: number | undefined; readonly output: string },
): Promise<number> {
  const { path, mode, output } = target;
  const name = `.${basename(path)}.${randomBytes(6).toString('hex')}.partial`;
  const partial = join(dirname(path), name);
  const file = await written(output, () => open(partial, 'wx'));
  const release = removeOnSignal(partial);
  try {
    const bytes = await writeAll(source, file.fd, output);
    await written(output, async () => {
      await file.sync();
      await file.close();
      if (mode !== undefined) await chmod(partial, mode);
      await rename(partial, path);
    });
    return bytes;
  } catch (error) {
    await file.close();
    await rm(partial, { force: true });
    throw error;
  } finally {
    release();
  }
}

async function writeAll(source: Chunks, fd: number, output: string): Promise<number> {
  let bytes = 0;
  for await (const chunk of source) {
    await written(output, async () => {
      for (let at = 0; at < chunk.length;) {
        at += (await writeTo(fd, chunk, at, chunk.length - at)).bytesWritten;
      }
    });
    bytes += chunk.length;
  }
  return bytes;
}

async function writeStandard(source: Chunks, stream: NodeJS.WriteStream): Promise<number> {
  let bytes = 0;
  for await (const chunk of source) {
    bytes += chunk.length;
    await new Promise<void>((resolve, reject) => {
      stream.write(chunk, (error) => (error ? reject(error) : resolve()));
    });
  }
  return bytes;
}

/** Removes the partial file on Ctrl-C and other signals. */
function removeOnSignal(path: string): () => void {
  const numbers = { SIGINT: 2, SIGTERM: 15, SIGHUP: 1 } as const;
  const leave = (signal: NodeJS.Signals): void => {
    rmSync(path, { force: true });
    process.exit(128 + (numbers[signal as keyof typeof numbers] ?? 0));
  };
  for (const signal of Object.keys(numbers)) process.once(signal, leave);
  return () => {
    for (const signal of Object.keys(numbers)) process.off(signal, leave);
  };
}
