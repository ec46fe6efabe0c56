import { constants, createReadStream, fstatSync, rmSync } from 'node:fs';
import { access, open, stat } from 'node:fs/promises';
import { KeyspanError } from '../core/errors.js';
import { replaceWithStream, writeAll, type Chunks } from '../core/files/stream-to-file.js';
import { toFileError, withFileAsync } from '../core/text/input-file.js';
import { findOutput, reachesStandardOutput, standardStream } from './file-target.js';

const READ_BYTES = 256 * 1024;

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
    // Node.js would make an empty stream of it
    if (fstatSync(0).isDirectory())
      throw new KeyspanError('KeyspanUsage', 'standard input is a directory');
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
 * Writes a stream to its destination. A file appears completely or not at all. Descriptors,
 * pipes and devices get the data as it comes.
 * @returns the number of bytes written
 */
export async function writeOutput(source: Chunks, output: string | undefined): Promise<number> {
  if (output === undefined) return await writeStandard(source, process.stdout);
  const target = findOutput(output);
  if (target.kind === 'file')
    return await replaceWithStream(source, { ...target, name: output }, removeOnSignal);
  if (target.kind === 'descriptor') {
    const standard = standardStream(target.fd);
    return await (standard ? writeStandard(source, standard) : writeAll(source, target.fd, output));
  }
  const stream = await withFileAsync(output, 'written', () => open(target.path, 'a'));
  try {
    return await writeAll(source, stream.fd, output);
  } finally {
    await stream.close();
  }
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
function removeOnSignal(path: string): Disposable {
  const numbers = { SIGINT: 2, SIGTERM: 15, SIGHUP: 1 } as const;
  const leave = (signal: NodeJS.Signals): void => {
    rmSync(path, { force: true });
    process.exit(128 + (numbers[signal as keyof typeof numbers] ?? 0));
  };
  for (const signal of Object.keys(numbers)) process.once(signal, leave);
  return {
    [Symbol.dispose]() {
      for (const signal of Object.keys(numbers)) process.off(signal, leave);
    },
  };
}
