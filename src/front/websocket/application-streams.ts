import type { IncomingHttpHeaders } from 'node:http';
import { LIMITS } from '../../core/limits.js';
import type { Principal } from '../../iam/principal.js';
import {
  P11_RESUME_HEADER,
  P11_STREAM_HEADER,
  P11_STREAM_ID,
} from '../../protocol/keyspan/client-frames.js';
import { ResumableStream, type Carrier } from '../../protocol/keyspan/resumable-stream.js';

type Opened = (stream: ResumableStream) => void;

interface StreamEntry {
  readonly stream: ResumableStream;
  /** the only principal that may resume it */
  readonly principal: string;
  /** runs while no connection carries the stream */
  timer: NodeJS.Timeout;
}

/**
 * The streams of remote PKCS #11 applications. When a stream's ENI disappears, the stream is kept
 * so that its client can resume it through another ENI of the cluster.
 */
export class ApplicationStreams implements Disposable {
  readonly #known = new Map<string, StreamEntry>();

  /**
   * Finds the stream that a client starts or resumes.
   * @param opened called with a new stream, to handle the application's calls
   * @returns a function that attaches a connection to the stream; undefined if the stream is
   * unknown, closed, or belongs to another principal
   */
  find(
    headers: IncomingHttpHeaders,
    { arn }: Principal,
    opened: Opened,
  ): ((carrier: Carrier) => void) | undefined {
    const id = headers[P11_STREAM_HEADER];
    if (typeof id !== 'string' || !P11_STREAM_ID.test(id)) return undefined;
    const isNew = headers[P11_RESUME_HEADER] === undefined;
    const known = this.#known.get(id) ?? (isNew ? this.#open(id, arn, opened) : undefined);
    if (known?.principal !== arn) return undefined;
    return (carrier) => {
      clearTimeout(known.timer);
      known.stream.attach(carrier);
    };
  }

  [Symbol.dispose](): void {
    for (const { stream } of this.#known.values()) stream.destroy();
  }

  #open(id: string, principal: string, opened: Opened): StreamEntry {
    const wait = (): NodeJS.Timeout =>
      setTimeout(() => stream.destroy(), LIMITS.p11_resume_timeout_ms).unref();
    const stream = new ResumableStream(() => (known.timer = wait()));
    const known: StreamEntry = { stream, principal, timer: wait() };
    this.#known.set(id, known);
    stream.once('close', () => {
      clearTimeout(known.timer);
      this.#known.delete(id);
    });
    opened(stream);
    return known;
  }
}
