// LocalStack's `POST /_localstack/health`, with which test suites empty it.
import type { IncomingMessage, ServerResponse } from 'node:http';
import { tryOr } from '../../core/fallback.js';
import { readPath, send } from './readiness.js';
import { readBody } from './request-body.js';
import type { RequestHead } from './request-head.js';

/** Resolves once the installation is empty, while its hooks still run. */
export type Restart = () => Promise<void>;

const BODY_MAX_BYTES = 1_024;

export const isRestartRoute = (head: RequestHead): boolean =>
  head.method === 'POST' && readPath(head) === '/_localstack/health';

export async function serveRestart(
  {
    request,
    response,
    head,
  }: { request: IncomingMessage; response: ServerResponse; head: RequestHead },
  restart: Restart,
): Promise<void> {
  const body = Buffer.from((await readBody(request, BODY_MAX_BYTES)) ?? []).toString();
  // browsers add these, and any page can post to a local port
  if (head.headers.has('origin') || head.headers.has('sec-fetch-site'))
    return send(response, 403, { message: 'A web page may not restart Keyspan.' });
  if (tryOr(() => (JSON.parse(body) as { action?: unknown }).action, '') !== 'restart')
    return send(response, 501, { message: 'Keyspan emulates only {"action": "restart"}.' });
  await restart().then(
    () => send(response, 200, { status: 'OK' }),
    ({ message }: Error) => send(response, 500, { message }),
  );
}
