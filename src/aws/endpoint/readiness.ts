// The routes that load balancers and start scripts poll, including those of LocalStack and moto.
import type { ServerResponse } from 'node:http';
import type { RequestHead } from './request-head.js';

interface State {
  readonly isReady: boolean;
  readonly version: string | undefined;
}

const SERVICES = ['cloudhsmv2', 'cloudtrail', 'ec2', 'iam', 'kms', 'logs', 's3', 'sts'];
const all = (state: string): object => Object.fromEntries(SERVICES.map((name) => [name, state]));

/** Scripts search the text for either word, because LocalStack changes one into the other. */
const describeHealth = ({ isReady, version }: State): object => ({
  services: all(isReady ? 'running' : 'starting'),
  availability: all(isReady ? 'available' : 'starting'),
  edition: 'keyspan',
  version,
});

/** The body of each route, if it has one. */
const ROUTES = new Map<string, ((state: State) => object) | undefined>([
  ['/ping', undefined],
  ['/health', describeHealth],
  ['/_localstack/health', describeHealth],
  ['/_localstack/info', ({ version }) => ({ edition: 'keyspan', version })],
  [
    '/_localstack/init',
    ({ isReady: READY }) => ({ completed: { BOOT: true, START: true, READY }, scripts: [] }),
  ],
  ['/_localstack/init/ready', ({ isReady: completed }) => ({ completed, scripts: [] })],
  ['/moto-api', undefined],
  ['/moto-api/data.json', () => ({})],
]);

const OF_OTHER_EMULATORS = /^\/(?:_localstack|moto-api)\//;
/** Other host names may belong to a bucket, which may have a public object named `health`. */
const PLAIN_HOST =
  /^(?:[^.]*|[\d.]+|localhost\.localstack\.cloud|host\.docker\.internal)(?::\d+)?$/;

const readPath = ({ target }: RequestHead): string => target.replace(/\/?(?:\?.*)?$/s, '');

/** With `--auth any`, an unsigned `GET /` succeeds, as it does in LocalStack and moto. */
export const isBareRequest = ({ method, target, headers }: RequestHead): boolean =>
  target === '/' && (method === 'GET' || method === 'HEAD') && !headers.has('authorization');

/** Signed requests with these paths are for buckets. */
export function isProbe(head: RequestHead): boolean {
  const { method, target, headers } = head;
  if (headers.has('authorization') || target.includes('Signature=')) return false;
  if (OF_OTHER_EMULATORS.test(target)) return true;
  const path = readPath(head);
  if (path === '/health' && !PLAIN_HOST.test(headers.get('host')?.[0] ?? '')) return false;
  return (method === 'GET' || method === 'HEAD') && ROUTES.has(path);
}

export function answerProbe(head: RequestHead, response: ServerResponse, state: State): void {
  const path = readPath(head);
  const isRead = head.method === 'GET' || head.method === 'HEAD';
  if (!isRead || !(path === '' || ROUTES.has(path))) {
    const message = 'Keyspan does not emulate this route. To reset its state, restore a snapshot.';
    return send(response, 501, { message });
  }
  send(response, state.isReady ? 200 : 503, ROUTES.get(path)?.(state));
}

/** On one line and with a space after each colon, as in the text that scripts search for. */
function send(response: ServerResponse, status: number, body: object | undefined): void {
  if (!body) return void response.writeHead(status).end();
  const text = JSON.stringify(body).replaceAll('":', '": ').replaceAll(',"', ', "');
  response.writeHead(status, { 'content-type': 'application/json' }).end(text);
}
