import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { Metrics } from '../audit/metrics.js';
import { KeyspanError } from '../core/errors.js';
import { LIMITS } from '../core/limits.js';
import { serveFairly } from '../core/network/fair-http.js';
import { HTTP_TIMEOUTS, serveInTurns } from '../core/network/http-limits.js';
import type { Logger } from '../core/logs/log.js';
import { describeListenFailure, listen } from '../core/network/server.js';

/**
 * Metrics are served only to this machine. They name HSMs and actions, but never keys or
 * principals.
 */
const ADDRESS = '127.0.0.1';

export const isMetricsRequest = ({ method, url }: IncomingMessage): boolean =>
  method === 'GET' && url === '/metrics';

/** Responds with all metrics in Prometheus's text format. */
export async function serveMetrics(
  response: ServerResponse,
  metrics: Metrics,
  log: Logger,
): Promise<void> {
  try {
    const { contentType, body } = await metrics.text();
    response.writeHead(200, { 'content-type': contentType }).end(body);
  } catch (error) {
    log.error({ err: error }, 'could not read the metrics');
    response.writeHead(500).end();
  }
}

/** Serves `http://127.0.0.1:PORT/metrics`. */
export class MetricsServer {
  readonly #server: Server;

  constructor(metrics: Metrics, log: Logger) {
    const serve = serveInTurns((request, response) => {
      if (isMetricsRequest(request)) void serveMetrics(response, metrics, log);
      else response.writeHead(404).end();
    });
    this.#server = createServer(HTTP_TIMEOUTS);
    const max = LIMITS.metrics_connections_max;
    serveFairly(this.#server, { name: 'the metrics port', max, serve });
  }

  /**
   * @param port 0 for any free port
   * @returns the URL
   * @throws KeyspanError KeyspanConfig when the port is unavailable
   */
  async listen(port: number): Promise<string> {
    try {
      await listen(this.#server, { port, host: ADDRESS });
    } catch (cause) {
      const reason = describeListenFailure(cause);
      const message = `Cannot listen on metrics port ${port} of ${ADDRESS}: ${reason}.`;
      throw new KeyspanError('KeyspanConfig', message, { cause });
    }
    const address = this.#server.address() as AddressInfo;
    return `http://${ADDRESS}:${address.port}/metrics`;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const closed = new Promise<void>((resolve) => this.#server.close(() => resolve()));
    this.#server.closeAllConnections();
    await closed;
  }
}
