// The routes with which test suites empty LocalStack or moto.
import type { IncomingMessage, ServerResponse } from 'node:http';
import { tryOr } from '../../core/fallback.js';
import type { RestartKind, RestartResult } from '../../protocol/aws/hooks.js';
import { readPath, send } from './readiness.js';
import { readBody } from './request-body.js';
import type { RequestHead } from './request-head.js';

export type Restart = (
  kind: RestartKind,
  client: IncomingMessage['socket'],
) => Promise<RestartResult>;

const BODY_MAX_BYTES = 1_024;
const RESTART_PATH = '/_localstack/health';
const PATHS = [RESTART_PATH, '/_localstack/state/reset', '/moto-api/reset'];

export const isRestartRoute = (head: RequestHead): boolean =>
  head.method === 'POST' && PATHS.includes(readPath(head));

const readAction = (body: string): unknown =>
  tryOr(() => (JSON.parse(body) as { action?: unknown }).action, undefined);

export async function serveRestart(
  {
    request,
    response,
    head,
  }: { request: IncomingMessage; response: ServerResponse; head: RequestHead },
  restart: Restart,
): Promise<void> {
  const kind = readPath(head) === RESTART_PATH ? 'restart' : 'reset';
  const body = Buffer.from((await readBody(request, BODY_MAX_BYTES)) ?? []).toString();
  // browsers add these, and any page can post to a local port
  if (head.headers.has('origin') || head.headers.has('sec-fetch-site'))
    return send(response, 403, { message: `A web page may not ${kind} Keyspan.` });
  if (kind === 'restart' && readAction(body) !== 'restart')
    return send(response, 501, { message: 'Keyspan emulates only {"action": "restart"}.' });
  const result = await restart(kind, request.socket);
  if (result.outcome === 'done') {
    const { failedHooks = [] } = result;
    return send(response, 200, { status: 'OK', ...(failedHooks.length > 0 && { failedHooks }) });
  }
  send(response, result.outcome === 'refused' ? 409 : 500, { message: result.message });
}
