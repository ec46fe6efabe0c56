import type { IncomingHttpHeaders } from 'node:http';
import type { Duplex } from 'node:stream';
import { LIMITS } from '../core/limits.js';
import type { Principal } from '../auth/principal.js';
import {
  P11_RESUME_HEADER,
  P11_STREAM_HEADER,
  P11_STREAM_ID,
} from '../protocol/keyspan/client-frames.js';
import { ResumableStream, type Carrier } from '../core/streams/resumable-stream.js';

type Opened = (stream: ResumableStream) => void;

/** A client's request to resume a stream, which an ENI has authenticated. */
export interface Resumption {
  readonly cluster: string;
  readonly principal: Pick<Principal, 'arn'>;
  readonly url: string | undefined;
  readonly headers: IncomingHttpHeaders;
}

/** Returns a function that takes the client's connection, if this daemon has the stream. */
export type FindStream = (resumption: Resumption) => ((connection: Duplex) => void) | undefined;

/** Lets a client resume its stream at the ENI of any machine. */
export interface StreamRelay {
  /** Offers this daemon's streams to the other machines. */
  offer(find: FindStream): Disposable;
  /** Connects the client to the machine that has the stream, which then answers the upgrade. */
  resume(resumption: Resumption, client: Duplex): Promise<'resumed' | 'gone' | 'unreachable'>;
}

const RELAYED_HEADERS = [
  'upgrade',
  'sec-websocket-key',
  'sec-websocket-protocol',
  'sec-websocket-version',
  P11_STREAM_HEADER,
  P11_RESUME_HEADER,
];

/** The headers that another machine needs to answer the upgrade. */
export const pickRelayedHeaders = (headers: IncomingHttpHeaders): IncomingHttpHeaders =>
  Object.fromEntries(RELAYED_HEADERS.map((name) => [name, headers[name]]));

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
   * @param opened called with a new stream, to handle the application's calls; without it, no
   * stream is started
   * @returns a function that attaches a connection to the stream; undefined if the stream is
   * unknown, closed, or belongs to another principal
   */
  find(
    headers: IncomingHttpHeaders,
    { arn }: Pick<Principal, 'arn'>,
    opened?: Opened,
  ): ((carrier: Carrier) => void) | undefined {
    const id = headers[P11_STREAM_HEADER];
    if (typeof id !== 'string' || !P11_STREAM_ID.test(id)) return undefined;
    const isNew = opened !== undefined && headers[P11_RESUME_HEADER] === undefined;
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
