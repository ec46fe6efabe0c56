import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { Metrics } from '../audit/metrics.js';
import { KeyspanError } from '../core/errors.js';
import { LIMITS } from '../core/limits.js';
import { serveFairly } from '../core/network/fair-http.js';
import { HTTP_TIMEOUTS, serveInTurns } from '../core/network/http-limits.js';
import type { Logger } from '../core/logs/log.js';
import { closeHttp, listenPrivately } from '../core/network/server.js';
import { readSender, SENDER_HEADER, type Sender } from '../core/processes/sender.js';
import {
  OPERATOR_ACTIONS,
  type OperatorAction,
  type OperatorResults,
} from '../protocol/keyspan/operator.js';
import type { Infer } from '../protocol/schema.js';
import { readParams, serveAction, toErrorBody } from './json-actions.js';
import { isMetricsRequest, serveMetrics } from './metrics.js';

type Params<A extends OperatorAction> = Infer<(typeof OPERATOR_ACTIONS)[A]['request']>;

/** The operator's actions. Each part of the daemon supplies some of them. */
export type OperatorHandlers = {
  readonly [A in OperatorAction]: (
    params: Params<A>,
    sender?: Sender,
    /** aborted when the caller's connection closes; only for calls on this machine's socket */
    closed?: AbortSignal,
  ) => Promise<OperatorResults[A]>;
};

type AnyHandler = (params: unknown, sender?: Sender, closed?: AbortSignal) => Promise<object>;

const isAction = (name: string): name is OperatorAction => Object.hasOwn(OPERATOR_ACTIONS, name);

/** The operator's API server: HTTP on a unix socket that only the daemon's user can open. */
export class OperatorServer {
  readonly #handlers: Partial<OperatorHandlers>;
  readonly #log: Logger;
  readonly #metrics: Metrics;
  readonly #server: Server;

  constructor(options: { handlers: Partial<OperatorHandlers>; metrics: Metrics; log: Logger }) {
    this.#handlers = { ...options.handlers };
    this.#metrics = options.metrics;
    this.#log = options.log;
    this.#server = createServer(HTTP_TIMEOUTS);
    serveFairly(this.#server, {
      name: 'the operator socket',
      max: LIMITS.operator_connections_max,
      serve: serveInTurns((request, response) => void this.#serve(request, response)),
      refusal: toErrorBody(new KeyspanError('ThrottlingException')),
    });
  }

  /** Adds the actions of a service that has just started. Until then they are refused. */
  add(handlers: Partial<OperatorHandlers>): void {
    Object.assign(this.#handlers, handlers);
  }

  /** Runs `around` in place of an action that has been added, and passes it the original. */
  wrap<A extends OperatorAction>(
    name: A,
    around: (
      params: Params<A>,
      perform: () => Promise<OperatorResults[A]>,
    ) => Promise<OperatorResults[A]>,
  ): void {
    const handler = this.#handlers[name] as (params: Params<A>) => Promise<OperatorResults[A]>;
    this.add({ [name]: (params: Params<A>) => around(params, () => handler(params)) });
  }

  /**
   * Validates and runs an action.
   * @throws KeyspanError ValidationException, or the action's error
   */
  async perform(
    name: OperatorAction,
    given: unknown,
    sender?: Sender,
    closed?: AbortSignal,
  ): Promise<object> {
    const params = readParams(name, OPERATOR_ACTIONS[name].request, given);
    return await this.run(name, params, sender, closed);
  }

  /** Runs an action whose parameters have been validated. */
  async run(
    name: OperatorAction,
    params: unknown,
    sender?: Sender,
    closed?: AbortSignal,
  ): Promise<object> {
    const handler = this.#handlers[name];
    if (!handler) throw new KeyspanError('KeyspanRefused', 'The installation is still starting.');
    return await (handler as AnyHandler)(params, sender, closed);
  }

  async listen(path: string): Promise<void> {
    await listenPrivately(this.#server, path);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await closeHttp(this.#server);
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    if (isMetricsRequest(request)) return await serveMetrics(response, this.#metrics, this.#log);
    const name = /^\/v1\/(\w+)$/.exec(request.url ?? '')?.[1] ?? '';
    const sender = readSender(request.headers[SENDER_HEADER]);
    const connection = new AbortController();
    response.once('close', () => connection.abort());
    const perform = isAction(name)
      ? (params: unknown) => this.perform(name, params, sender, connection.signal)
      : undefined;
    await serveAction(response, perform, { log: this.#log, sendsDetail: true });
  }
}
