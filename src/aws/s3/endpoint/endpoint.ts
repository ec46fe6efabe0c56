import type { IncomingMessage, ServerResponse } from 'node:http';
import type { TLSSocket } from 'node:tls';
import type { Events } from '../../../audit/events.js';
import { isKeyspanError } from '../../../core/errors.js';
import { newRequestId } from '../../../core/ids.js';
import { LIMITS } from '../../../core/limits.js';
import type { Logger } from '../../../core/system/log.js';
import type { AccessKeys } from '../../../auth/callers/credentials.js';
import { ANONYMOUS } from '../access/authorize.js';
import { S3Error, s3Error, toS3Error } from '../errors.js';
import type { S3Caller, S3Request, S3Response } from '../request.js';
import { findRoute } from '../routing.js';
import type { S3 } from '../s3.js';
import type { RequestHead } from '../../endpoint/request-head.js';
import type { StreamingEndpoint } from '../../endpoint/s3-requests.js';
import { readOrigin, toAwsCaller } from '../../endpoint/service.js';
import { refuseRemotePage } from '../../endpoint/web-page.js';
import { isControlRequest, readAddress, type Address } from './address.js';
import { openBody } from './request-body.js';
import { send, toErrorResponse } from './response.js';
import { verifyVersion2 } from './signature-v2.js';
import { verifyVersion4, type Signed } from './signature-v4.js';

export interface S3EndpointOptions {
  readonly s3: Pick<S3, 'perform'>;
  readonly keys: AccessKeys;
  /** the host names under which `BUCKET.NAME` names a bucket, in lower case */
  readonly names: readonly string[];
  readonly trustServiceHeader: boolean;
  /** real time in milliseconds since 1970 */
  readonly real: () => number;
  readonly events: Pick<Events, 'refusalEvent'>;
  readonly log: Logger;
}

interface Exchange {
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  readonly head: RequestHead;
  readonly requestId: string;
}

/**
 * A client sends the whole URL to what it takes for a proxy (RFC 9112, section 3.2.2). That lets it
 * use host names that it cannot resolve. Nothing is ever forwarded.
 */
const ABSOLUTE_FORM = /^http:\/\/[^/]+/i;

/** S3's REST protocol. Bodies are streamed in both directions. */
export class S3Endpoint implements StreamingEndpoint {
  readonly #options: S3EndpointOptions;
  #inflight = 0;

  constructor(options: S3EndpointOptions) {
    this.#options = options;
  }

  async serve(
    request: IncomingMessage,
    response: ServerResponse,
    received: RequestHead,
  ): Promise<void> {
    const head = { ...received, target: received.target.replace(ABSOLUTE_FORM, '') };
    const requestId = newRequestId();
    this.#inflight += 1;
    try {
      await send(response, await this.#answer({ request, response, head, requestId }), requestId);
    } catch (err) {
      // the status has been sent, so only a short body can tell the client
      this.#options.log.error({ err, requestId }, 'an object could not be read to its end');
      response.destroy();
    } finally {
      this.#inflight -= 1;
    }
  }

  async #answer(exchange: Exchange): Promise<S3Response> {
    const { head, requestId } = exchange;
    try {
      return await this.#options.s3.perform(this.#admit(exchange));
    } catch (error) {
      return toErrorResponse(toS3Error(error), { requestId, isControl: isControlRequest(head) });
    }
  }

  /** Verifies a request, and audits it if it is rejected. S3 audits all other requests. */
  #admit(exchange: Exchange): S3Request {
    const { head, requestId: id } = exchange;
    let address: Address | undefined;
    try {
      address = readAddress(head, this.#options.names);
      refuseRemotePage(head.headers);
      if (this.#inflight > LIMITS.s3_inflight_max) throw s3Error('SlowDown');
      const signed = this.#verify(head, address);
      const caller = this.#describeCaller(exchange, signed);
      const body = openBody(exchange, address.headers, signed?.chunks);
      const scheme = caller.origin.isSecure ? 'https' : 'http';
      const url = `${scheme}://${address.headers.get('host')}${address.path}`;
      return { ...address, id, method: head.method, url, caller, body };
    } catch (cause) {
      const isRemote = isKeyspanError(cause, 'AccessDeniedException');
      const error = isRemote ? new S3Error('AccessDenied', cause.message) : toS3Error(cause);
      this.#refused(exchange, address, error);
      throw error;
    }
  }

  /** @returns undefined for an anonymous request */
  #verify(head: RequestHead, address: Address): Signed | undefined {
    const { keys, real } = this.#options;
    const check = { keys, nowMs: real() };
    const signed = verifyVersion2(head, address, check) ?? verifyVersion4(head, address, check);
    if (signed || !keys.unsigned) return signed;
    const signature = { version: 4, isPresigned: false, ageMs: 0 } as const;
    return { key: keys.unsigned.key, region: undefined, signature };
  }

  #describeCaller({ request: { socket }, head }: Exchange, signed: Signed | undefined): S3Caller {
    const origin = readOrigin(socket, head.headers, this.#options);
    const tlsVersion = (socket as Partial<TLSSocket>).getProtocol?.()?.replace('TLSv', '');
    if (!signed) return { principal: ANONYMOUS, region: undefined, origin, tlsVersion };
    const { key, region, signature } = signed;
    return { ...toAwsCaller(key, '', origin), region, signature, tlsVersion };
  }

  #refused({ request, head, requestId }: Exchange, address: Address | undefined, error: S3Error) {
    const { events, log } = this.#options;
    const { code, message } = error;
    if (code === 'InternalError') log.error({ err: error, requestId }, 'a request failed');
    const action = (address && findRoute({ ...address, method: head.method })?.name) ?? 'Unknown';
    const userAgent = request.headers['user-agent'];
    const call = { requestId, service: 's3', action, userAgent, message };
    events.refusalEvent({ door: 'aws', peer: request.socket.remoteAddress, code, call });
  }
}
