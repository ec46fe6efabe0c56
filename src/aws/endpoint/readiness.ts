// The routes that load balancers and start scripts poll, including those of other emulators.
import type { ServerResponse } from 'node:http';
import {
  HOOK_STAGES,
  SERVICE_NAMES,
  type HookStage,
  type HookState,
} from '../../protocol/aws/hooks.js';
import type { RequestHead } from './request-head.js';

interface State {
  readonly isReady: boolean;
  readonly version: string | undefined;
  /** present in the image that replaces LocalStack */
  readonly hooks: HookState | undefined;
}

const all = (state: string): object =>
  Object.fromEntries(SERVICE_NAMES.map((name) => [name, state]));

/** Scripts search the text for either word, because LocalStack changes one into the other. */
const describeHealth = ({ isReady, version, hooks }: State, ready = 'running'): object => ({
  services: all(isReady ? ready : 'starting'),
  availability: all(isReady ? 'available' : 'starting'),
  features: hooks && { initScripts: hooks.completed.READY ? 'initialized' : 'initializing' },
  edition: 'keyspan',
  version,
});

const describeHooks = ({ isReady: READY, hooks }: State): HookState =>
  hooks ?? { completed: { BOOT: true, START: true, READY, SHUTDOWN: false }, scripts: [] };

const describeStage = (stage: HookStage) => (state: State) => {
  const { completed, scripts } = describeHooks(state);
  return { completed: completed[stage], scripts: scripts.filter((one) => one.stage === stage) };
};

/** The body of each route, if it has one. */
const ROUTES = new Map<string, ((state: State) => object) | undefined>([
  ['/ping', undefined],
  ['/health', describeHealth],
  ['/_localstack/health', describeHealth],
  ['/_floci/health', describeHealth],
  ['/_ministack/health', (state) => describeHealth(state, 'available')],
  ['/_localstack/info', ({ version }) => ({ edition: 'keyspan', version })],
  ['/_localstack/init', describeHooks],
  ...HOOK_STAGES.map(
    (stage) => [`/_localstack/init/${stage.toLowerCase()}`, describeStage(stage)] as const,
  ),
  ['/moto-api', undefined],
  ['/moto-api/data.json', () => ({})],
]);

const OF_OTHER_EMULATORS = /^\/(?:_localstack|_floci|_ministack|moto-api)\//;
/** Other host names may belong to a bucket, which may have a public object named `health`. */
const PLAIN_HOST =
  /^(?:[^.]*|[\d.]+|localhost\.localstack\.cloud|host\.docker\.internal)(?::\d+)?$/;

export const readPath = ({ target }: RequestHead): string => target.replace(/\/?(?:\?.*)?$/s, '');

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
    const way = state.hooks ? 'use POST /_localstack/state/reset' : 'restore a snapshot';
    const message = `Keyspan does not emulate this route. To reset its state, ${way}.`;
    return send(response, 501, { message });
  }
  send(response, state.isReady ? 200 : 503, ROUTES.get(path)?.(state));
}

/** On one line and with a space after each colon, as in the text that scripts search for. */
export function send(response: ServerResponse, status: number, body: object | undefined): void {
  if (!body) return void response.writeHead(status).end();
  const text = JSON.stringify(body).replaceAll('":', '": ').replaceAll(',"', ', "');
  response.writeHead(status, { 'Content-Type': 'application/json' }).end(text);
}
