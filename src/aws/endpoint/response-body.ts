import type { IncomingMessage, ServerResponse } from 'node:http';
import { LIMITS } from '../../core/limits.js';
import { spellAsAws } from '../codecs/header-names.js';
import type { AwsAnswer } from './response.js';

/** @returns a promise only for a stream; if that fails, the connection must be closed */
export function sendAnswer(response: ServerResponse, answer: AwsAnswer): Promise<void> | undefined {
  const { status, headers, body } = answer;
  const isStream = typeof body !== 'string' && Symbol.asyncIterator in body;
  if (isStream) return sendStream(response, answer, body);
  response.writeHead(status, spellAsAws(headers));
  if (typeof body === 'string') sendBody(response, body);
  else response.end(body);
  return undefined;
}

/** Many clients read no response before their upload is complete. */
export function sendAfterBody(
  request: IncomingMessage,
  response: ServerResponse,
  answer: AwsAnswer,
): void {
  const send = (): void => {
    // a body that came too late has been answered by `limitBodyTime`
    if (!response.headersSent) void sendAnswer(response, answer);
  };
  if (request.readableEnded) send();
  else request.once('end', send).resume();
}

async function sendStream(
  response: ServerResponse,
  { status, headers }: AwsAnswer,
  body: AsyncIterable<Uint8Array> & AsyncDisposable,
): Promise<void> {
  await using stream = body;
  response.writeHead(status, spellAsAws(headers));
  // the first chunk is sent at once, and the others in batches, which wake the client less often
  let room = 0;
  response.cork();
  for await (const chunk of stream) {
    if (response.destroyed) return;
    response.write(chunk);
    room -= chunk.length;
    if (room > 0) continue;
    room = LIMITS.s3_transfer_batch_bytes;
    response.uncork();
    response.cork();
    if (!response.writableNeedDrain) continue;
    const isInTime = await waitFor(response, 'drain', LIMITS.s3_download_stall_ms);
    if (!isInTime) return void response.destroy();
  }
  response.end();
}

/**
 * Writes the headers and body as one chunk. `end(body)` would add an empty chunk, and writing
 * several chunks costs a plain server a tenth of its time.
 */
export function sendBody(response: ServerResponse, body: string): void {
  const { socket } = response;
  // there is no socket while an earlier response on this connection is still being sent
  if (!socket) return void response.end(body);
  socket.cork();
  response.write(body);
  socket.uncork();
  response.end();
}

/** @returns false unless the stream emits the event or closes in time */
export function waitFor(stream: NodeJS.EventEmitter, event: string, ms: number): Promise<boolean> {
  return new Promise((resolve) => {
    const finish = (isInTime: boolean): void => {
      clearTimeout(timer);
      stream.off(event, succeed).off('close', succeed);
      resolve(isInTime);
    };
    const succeed = (): void => finish(true);
    const timer = setTimeout(finish, Math.max(0, ms), false);
    stream.on(event, succeed).on('close', succeed);
  });
}
