// One bound on the memory of answers that clients have not read, on all ports of this process.
import type { ServerResponse } from 'node:http';
import { LIMITS } from '../limits.js';
import { warnAboutConnection } from './refused-connections.js';

/** A connection with answers that the system has not taken yet. */
export interface AnswerHolder {
  readonly unsentBytes: number;
  /** closes the connection, and drops its answers */
  end(): void;
}

/** Every busy connection holds a little for a moment. The limits on connections bound that. */
const UNCOUNTED_MAX_BYTES = 65_536;

/** What each had when it was last counted. It may have sent some of that since. */
const holders = new Map<AnswerHolder, number>();
let totalBytes = 0;
let grace: NodeJS.Timeout | undefined;

/** Called after a connection has queued an answer. It may end this connection or others. */
export function countUnsent(holder: AnswerHolder): void {
  if (holder.unsentBytes <= UNCOUNTED_MAX_BYTES) return;
  recount(holder);
  if (totalBytes <= LIMITS.unsent_answers_max_bytes) return;
  if (totalBytes > LIMITS.unsent_answers_peak_bytes) trimTo(LIMITS.unsent_answers_peak_bytes);
  // many large answers may become ready together, for clients that read them at once
  grace ??= setTimeout(endGrace, LIMITS.unsent_answers_grace_ms).unref();
}

/** Called when a connection has closed, or will send no further answers. */
export function forgetUnsent(holder: AnswerHolder): void {
  totalBytes -= holders.get(holder) ?? 0;
  holders.delete(holder);
}

/** Counts an HTTP response from the moment at which it is complete. */
export function countResponse(response: ServerResponse): void {
  response.on('prefinish', countCompleteResponse);
}

function countCompleteResponse(this: ServerResponse): void {
  const { socket } = this;
  if (!socket || socket.destroyed || socket.writableLength <= UNCOUNTED_MAX_BYTES) return;
  const holder = {
    get unsentBytes() {
      return socket.writableLength;
    },
    end: () => void socket.destroy(),
  };
  this.once('close', () => forgetUnsent(holder));
  countUnsent(holder);
}

function recount(holder: AnswerHolder): void {
  const bytes = holder.unsentBytes;
  totalBytes += bytes - (holders.get(holder) ?? 0);
  holders.set(holder, bytes);
}

function endGrace(): void {
  grace = undefined;
  trimTo(LIMITS.unsent_answers_max_bytes);
}

function trimTo(maxBytes: number): void {
  for (const holder of holders.keys()) recount(holder);
  for (const [holder] of [...holders].toSorted(([, first], [, second]) => second - first)) {
    if (totalBytes <= maxBytes) return;
    end(holder);
  }
}

function end(holder: AnswerHolder): void {
  forgetUnsent(holder);
  holder.end();
  warnAboutConnection(
    `clients have not read over ${LIMITS.unsent_answers_max_bytes >> 20} MiB of responses, ` +
      'so the connection with the most was closed',
  );
}
