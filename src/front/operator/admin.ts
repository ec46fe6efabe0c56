import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { Metrics } from '../../audit/metrics.js';
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { HTTP_TIMEOUTS, limitPipelining } from '../../core/system/http-limits.js';
import type { Logger } from '../../core/system/log.js';
import { closeHttp, listenPrivately } from '../../core/system/server.js';
import {
  ADMIN_ACTIONS,
  type AdminAction,
  type AdminResults,
} from '../../protocol/keyspan/admin.js';
import { encodeMessage } from '../../protocol/keyspan/client-frames.js';
import { validate, type Infer } from '../../protocol/schema.js';
import { readBody } from '../aws/request-body.js';
import { isMetricsRequest, serveMetrics } from './metrics.js';

type Params<A extends AdminAction> = Infer<(typeof ADMIN_ACTIONS)[A]>;

/** The operator's actions. */
export type AdminHandlers = {
  readonly [A in AdminAction]: (params: Params<A>) => Promise<AdminResults[A]>;
};

const isAction = (name: string): name is AdminAction => Object.hasOwn(ADMIN_ACTIONS, name);

/** The operator's API server: HTTP on a unix socket that only the daemon's user can open. */
export class AdminServer {
  readonly #handlers: Partial<AdminHandlers>;
  readonly #log: Logger;
  readonly #metrics: Metrics;
  readonly #server: Server;

  constructor(options: { handlers: Partial<AdminHandlers>; metrics: Metrics; log: Logger }) {
    this.#handlers = { ...options.handlers };
    this.#metrics = options.metrics;
    this.#log = options.log;
    const serve = limitPipelining(
      (request, response) => void this.#serve(request, response),
      failure(new KeyspanError('ThrottlingException')),
    );
    this.#server = createServer(HTTP_TIMEOUTS, serve);
    this.#server.maxConnections = LIMITS.admin_connections_max;
  }

  /** Adds the actions of a service that has just started. Until then they are refused. */
  add(handlers: Partial<AdminHandlers>): void {
    Object.assign(this.#handlers, handlers);
  }

  async listen(path: string): Promise<void> {
    await listenPrivately(this.#server, path);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await closeHttp(this.#server);
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    try {
      if (isMetricsRequest(request)) {
        return await serveMetrics(response, this.#metrics, this.#log);
      }
      const name = /^\/v1\/(\w+)$/.exec(request.url ?? '')?.[1] ?? '';
      if (request.method !== 'POST' || !isAction(name)) {
        return reply(response, 404, failure(new KeyspanError('UnknownOperationException')));
      }
      const body = await readBody(request, LIMITS.admin_body_max_bytes);
      if (!body) throw new KeyspanError('SerializationException');
      reply(response, 200, await this.#perform(name, Buffer.from(body).toString('utf8')));
    } catch (error) {
      const known = error instanceof KeyspanError;
      if (!known) this.#log.error({ err: error }, 'an operator request failed');
      reply(
        response,
        known ? 400 : 500,
        failure(known ? error : new KeyspanError('InternalFailure')),
      );
    }
  }

  async #perform(name: AdminAction, body: string): Promise<object> {
    const params = readParams(name, parseJson(body));
    const handler = this.#handlers[name];
    if (!handler) throw new KeyspanError('KeyspanRefused', 'The installation is still starting.');
    return await (handler as (params: unknown) => Promise<object>)(params);
  }
}

function readParams(name: AdminAction, value: unknown): unknown {
  const toError = (reason: string): Error =>
    new KeyspanError('ValidationException', `${name}: ${reason}`);
  return validate<unknown>(ADMIN_ACTIONS[name], value, toError);
}

const failure = ({ code, message }: KeyspanError): object => ({ error: { code, message } });

function reply(response: ServerResponse, status: number, body: object): void {
  response.writeHead(status, { 'content-type': 'application/json' });
  response.end(`${encodeMessage('keyspan.v1.json', body) as string}\n`);
}

function parseJson(text: string): unknown {
  try {
    return JSON.parse(text === '' ? '{}' : text);
  } catch {
    throw new KeyspanError('SerializationException', 'the body is not JSON');
  }
}
