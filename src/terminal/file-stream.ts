import { constants, fstatSync } from 'node:fs';
import { access, open, stat } from 'node:fs/promises';
import { KeyspanError } from '../core/errors.js';
import { openFileSource } from '../core/files/file-source.js';
import { replaceWithStream, writeAll, type Chunks } from '../core/files/stream-to-file.js';
import { toFileError, withFileAsync } from '../core/text/input-file.js';
import {
  findOutput,
  reachesStandardOutput,
  refuseOwnOutput,
  standardStream,
} from './file-target.js';
import { exitOnSignals } from './interrupt.js';

/** Dispose of it, because after a failure a pending read would keep the command from ending. */
export interface Input extends Disposable {
  /** each chunk is valid only until the next is requested */
  readonly stream: AsyncIterable<Uint8Array>;
  /** undefined if unknown */
  readonly totalBytes: number | undefined;
}

/** The name of an input as shown in messages. */
export const inputName = (file: string): string => (file === '-' ? 'standard input' : file);

/**
 * Opens a file, or standard input for `-`.
 * @param output the command's output file, if it has one
 * @throws FileError; KeyspanError KeyspanUsage
 */
export async function openInput(file: string, output?: string): Promise<Input> {
  const name = inputName(file);
  const found = file === '-' ? fstatSync(0) : await withFileAsync(file, 'read', () => stat(file));
  // Node.js would make an empty stream of standard input
  if (found.isDirectory()) throw new KeyspanError('KeyspanUsage', `${name} is a directory`);
  refuseOwnOutput(found, name, output);
  if (file === '-') {
    return {
      stream: process.stdin as AsyncIterable<Uint8Array>,
      totalBytes: undefined,
      [Symbol.dispose]: () => void process.stdin.destroy(),
    };
  }
  await withFileAsync(file, 'read', () => access(file, constants.R_OK));
  const closing = new AbortController();
  return {
    stream: read(file, closing.signal),
    totalBytes: found.isFile() ? found.size : undefined,
    [Symbol.dispose]: () => closing.abort(),
  };
}

/** Opens the file lazily on the first read, so that an unused stream holds no file descriptor. */
async function* read(file: string, signal: AbortSignal): AsyncGenerator<Uint8Array> {
  try {
    yield* openFileSource(file, signal);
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
 * Writes a stream to its destination. A file changes only when all data has arrived. Descriptors,
 * pipes and devices get the data as it comes.
 * @returns the number of bytes written
 */
export async function writeOutput(source: Chunks, output: string | undefined): Promise<number> {
  if (output === undefined) return await writeStandard(source, process.stdout);
  const target = findOutput(output, { isSecret: true });
  if (target.kind === 'file') {
    using _exiting = exitOnSignals();
    return await replaceWithStream(source, { path: target.path, name: output });
  }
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
