import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import type { Events } from '../../audit/events.js';
import { SessionTokenError } from '../../auth/callers/role-keys.js';
import { restrictKeys, type Admission } from '../../auth/known-secret.js';
import { DroppedResponse, type ApplicationFaults } from '../../core/faults/application-faults.js';
import type { Clock } from '../../core/clock.js';
import { KeyspanError } from '../../core/errors.js';
import { unwrapError } from '../../core/errors/suppressed.js';
import { newRequestId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import type { Logger } from '../../core/logs/log.js';
import { TurnScheduler } from '../../core/tasks/turn-scheduler.js';
import { explainFault, findSignatureFault } from '../../protocol/aws/credential-advice.js';
import { explainBreach } from '../../protocol/rules/aws-rules.js';
import type { Codec, Exchange } from './codec.js';
import { StreamedRequests } from './connections/streamed-requests.js';
import { performWithFaults } from './injected-faults.js';
import { refuseOtherService } from './other-services.js';
import { detectProtocol, RPC_PROTOCOLS } from './protocols.js';
import { queryCodec } from './query-codec.js';
import { discardBody, readBody } from './request-body.js';
import { readCredential, type RequestHead } from './request-head.js';
import { sendAfterBody, sendAnswer } from './response-body.js';
import { NO_BODY, type AwsAnswer, type Failure } from './response.js';
import { rpcCodec } from './rpc-codec.js';
import { readOrigin, type AwsService, type OriginSettings } from './service.js';
import { refuseRemotePage } from './web-page.js';

export interface PipelineOptions extends Admission, OriginSettings {
  readonly services: readonly AwsService[];
  /** whether a connection comes from one of LocalStack's hooks */
  readonly isFromHook?: (socket: Socket) => boolean;
  readonly faults?: ApplicationFaults | undefined;
  readonly clock: Pick<Clock, 'real'>;
  readonly events: Events;
  readonly log: Logger;
}

const TOO_LARGE = `A request must not be larger than ${LIMITS.request_size_max_bytes} bytes.`;

/** The path of every AWS request: it admits, verifies, performs, audits a refusal, and responds. */
export class Pipeline {
  readonly #options: PipelineOptions;
  readonly #codecs: Readonly<Record<ReturnType<typeof detectProtocol>, Codec>>;
  readonly #turns = new TurnScheduler(LIMITS.http_requests_per_turn_max);
  /** requests in progress whose bodies have been read */
  #inflight = 0;
  /** counted separately, so that slow uploads cannot get KMS throttled */
  readonly #streamed = new StreamedRequests();

  constructor(options: PipelineOptions) {
    this.#options = options;
    const { services } = options;
    this.#codecs = {
      json: rpcCodec(RPC_PROTOCOLS.json, services),
      cbor: rpcCodec(RPC_PROTOCOLS.cbor, services),
      query: queryCodec(services),
    };
  }

  /** requests in progress, without those that are streamed */
  get inflight(): number {
    return this.#inflight;
  }

  /** @param streaming the codec of a request whose service reads the body itself */
  async serve(
    request: IncomingMessage,
    response: ServerResponse,
    head: RequestHead,
    streaming?: Promise<Codec>,
  ): Promise<void> {
    const requestId = newRequestId();
    this.#options.events.arrivalEvent(requestId, request.socket);
    const read = readOrigin(request.socket, head.headers, this.#options);
    const origin = this.#options.isFromHook?.(request.socket) ? { ...read, isSetUp: true } : read;
    const exchange = { request, response, requestId, head, origin, body: NO_BODY as Uint8Array };
    let isAdmitted = false;
    try {
      const codec = streaming ? await streaming : this.#codecs[detectProtocol(head)];
      const isQuery = codec === this.#codecs.query;
      // other services may get large uploads, but a Query request names its service in the body
      if (!streaming && !isQuery && this.#refuseOther(exchange)) return;
      const body = streaming ? NO_BODY : await readBody(request, LIMITS.request_size_max_bytes);
      exchange.body = body ?? NO_BODY;
      if (isQuery && this.#refuseOther(exchange)) return;
      // a request beyond the limit is refused without queueing
      isAdmitted = streaming ? this.#streamed.enter(request) : this.#enter();
      if (isAdmitted) await this.#turns.next();
      let verified: object | undefined;
      let answer: AwsAnswer;
      try {
        refuseRemotePage(head.headers);
        if (!body) throw new KeyspanError('RequestEntityTooLargeException', TOO_LARGE);
        if (!isAdmitted) throw new KeyspanError('ThrottlingException', 'Rate exceeded');
        const keys = restrictKeys(this.#options, request.socket);
        verified = codec.verify(exchange, keys, this.#options.clock.real());
        const { faults } = this.#options;
        answer = await (faults?.isArmed
          ? performWithFaults(faults, codec, { exchange, verified })
          : codec.perform(verified));
      } catch (cause) {
        if (cause instanceof DroppedResponse) return void response.destroy();
        const error = this.#toPublicError(codec, cause, requestId);
        if (!verified) this.#auditRefusal(codec, exchange, error);
        if (error.detail?.kind === 'not-emulated')
          this.#noteUnserved(codec, exchange, error.detail.action);
        answer = codec.encodeError(error, exchange);
      }
      const sending = sendAnswer(response, answer);
      if (sending) await sending;
      if (!request.complete) discardBody(request, response);
    } catch (err) {
      // a broken request is the client's doing; otherwise only a short body can still tell it
      const level = err === request.errored ? 'debug' : 'error';
      this.#options.log[level]({ err, requestId }, 'an AWS request could not be answered');
      response.destroy();
    } finally {
      if (streaming) this.#streamed.leave(request);
      else if (isAdmitted) this.#inflight -= 1;
    }
  }

  /** @returns false if the request must be refused */
  #enter(): boolean {
    if (this.#inflight >= LIMITS.aws_inflight_max) return false;
    this.#inflight += 1;
    return true;
  }

  #toPublicError(codec: Codec, thrown: unknown, requestId: string): Failure {
    const err = unwrapError(thrown);
    const error = codec.toPublicError(err);
    if (error.cause === err) this.#options.log.error({ err, requestId }, 'an AWS request failed');
    return error;
  }

  /** Audits a request with what it claims to be. The services audit those that reach them. */
  #auditRefusal(codec: Codec, exchange: Exchange, error: Failure): void {
    const { message } = error;
    const code = codec.nameError?.(error.code, exchange) ?? error.code;
    const { head, requestId, origin } = exchange;
    const { sourceIp: peer, userAgent } = origin;
    const asked = codec.readAction(exchange);
    const known = { requestId, userAgent, message, vpcEndpointId: origin.vpcEndpoint?.id };
    // S3 has an error of its own for it
    const ofRule = [error, error.cause].find((cause) => cause instanceof SessionTokenError);
    const fault = findSignatureFault(ofRule ?? error);
    const reason = ofRule ? explainBreach(ofRule.breach) : fault && explainFault(fault);
    const call = asked && { ...asked, ...readCredential(head), ...known, reason, fault };
    this.#options.events.refusalEvent({ door: 'aws', peer, code, call });
    if (!ofRule || !asked) return;
    const { breach, principal } = ofRule;
    const action = `${asked.service}:${asked.action}`.slice(0, LIMITS.audit_text_max_chars);
    const request = { action, caller: principal.arn, requestId };
    this.#options.events.breachEvent({ ...request, breach, wasEnforced: true });
  }

  #noteUnserved(codec: Codec, exchange: Exchange, missing: string | undefined): void {
    const { service = 'unknown', action = 'Unknown' } = codec.readAction(exchange) ?? {};
    const name = `${service}:${missing ?? action}`;
    this.#options.events.unservedEvent(exchange.requestId, name);
  }

  /** @returns whether the request is for a service that Keyspan lacks */
  #refuseOther(exchange: Exchange): boolean {
    const refusal = refuseOtherService(exchange, this.#options.services);
    if (!refusal) return false;
    const { request, response, requestId, origin } = exchange;
    this.#options.events.unservedEvent(requestId, refusal.name);
    this.#options.events.refusalEvent({ door: 'aws', peer: origin.sourceIp, code: refusal.code });
    sendAfterBody(request, response, refusal.answer);
    return true;
  }
}
