// The daemon's listeners in the test's own process, in front of one service that the test controls.
import { once } from 'node:events';
import { request as sendRequest } from 'node:https';
import { connect, type NetConnectOpts, type Socket } from 'node:net';
import { join } from 'node:path';
import type { Duplex } from 'node:stream';
import { connect as connectTls } from 'node:tls';
import { onTestFinished } from 'vitest';
import type { Metrics } from '../../../src/audit/metrics.js';
import { AwsServer } from '../../../src/aws/endpoint/server.js';
import { XksServer } from '../../../src/aws/xks-proxy/server.js';
import { certifyServer, privateKeyPem } from '../../../src/cluster/trust/certificates.js';
import { ConsoleServer } from '../../../src/console/server/server.js';
import { systemClock } from '../../../src/core/clock.js';
import { readVersion } from '../../../src/core/package-file.js';
import { ResumableStream } from '../../../src/core/streams/resumable-stream.js';
import { MetricsServer } from '../../../src/operator/metrics.js';
import { OperatorServer } from '../../../src/operator/server.js';
import { P11Endpoint } from '../../../src/pkcs11/server/endpoint.js';
import { P11Port } from '../../../src/pkcs11/server/port.js';
import { P11_SUBPROTOCOL } from '../../../src/protocol/keyspan/client-frames.js';
import { signedHeaders } from '../aws/sigv4-signer.js';
import { writeRequest } from '../pkcs11/p11-client-codec.js';
import { P11Client } from '../pkcs11/p11-client.js';
import { formatGreeting, SECRET } from '../pkcs11/p11-port.js';
import { silentLog } from '../silent-log.js';
import { temporaryDirectory } from '../temporary-directory.js';
import { ALICE, AUTHORITY, certify, InProcessEni } from './in-process-eni.js';

/** What stands behind a port. */
export class Service {
  /** the number of requests that have reached it */
  started = 0;
  /** about how large its answers are */
  answerBytes = 8;
  /** answers over HTTP wait for this */
  ready = Promise.resolve();

  async answer(): Promise<string> {
    this.started += 1;
    await this.ready;
    return 'x'.repeat(this.answerBytes);
  }
}

export interface Port {
  readonly address: NetConnectOpts;
  /** opens a connection that is ready for requests */
  readonly open: () => Promise<Duplex>;
  readonly request: Buffer;
}

const host = '127.0.0.1';
const ca = AUTHORITY.certificate;
const log = silentLog();
const events = new Proxy({}, { get: () => () => undefined }) as never;
const made = certifyServer({ operator: AUTHORITY, names: [host] });
const tls = { cert: made.certificate, key: privateKeyPem(made.privateKey) };

function closeLater<T extends Duplex>(stream: T): T {
  onTestFinished(() => void stream.destroy());
  return stream.on('error', () => undefined);
}

function disposeLater<T extends AsyncDisposable>(server: T): T {
  onTestFinished(() => server[Symbol.asyncDispose]());
  return server;
}

/** Connects, and sends nothing. */
export async function dial(address: NetConnectOpts): Promise<Socket> {
  const socket = closeLater(connect(address));
  await once(socket, 'connect');
  return socket;
}

const locate = (url: string) => ({ host, port: Number(new URL(url).port) });

function describeHttp(address: NetConnectOpts, line: string, more: object = { host }): Port {
  const headers = Object.entries({ ...more, 'content-length': 2 }).map((pair) => pair.join(': '));
  const request = Buffer.from([`${line} HTTP/1.1`, ...headers, '', '{}'].join('\r\n'));
  return { address, request, open: () => dial(address) };
}

async function startAws(service: Service): Promise<Port> {
  const perform = async () => ({ Text: await service.answer() });
  const server = new AwsServer({
    services: [{ target: 'Service', signingName: 'cloudhsm', load: async () => ({ perform }) }],
    keys: { find: (id) => ({ id, secret: Buffer.from('test'), principal: ALICE }) },
    publicDirectory: temporaryDirectory(),
    identity: async () => tls,
    isReady: () => true,
    clock: systemClock(),
    events,
    log,
  });
  const address = locate(await disposeLater(server).listen(0));
  const type = 'application/x-amz-json-1.1';
  const headers = { host, 'content-type': type, 'x-amz-target': 'Service.A' };
  const signed = await signedHeaders({ method: 'POST', path: '/', headers, body: '{}' }, {});
  return describeHttp(address, 'POST /', signed);
}

async function startXks(service: Service): Promise<Port> {
  const perform = async ({ isFull }: { isFull: boolean }) => {
    if (isFull) throw new Error('too many requests');
    return { plaintext: Buffer.from(await service.answer()) };
  };
  const server = new XksServer({ proxy: { perform, isServing: () => true }, tls, log });
  const address = locate(await disposeLater(server).listen({ host, port: 0 }));
  const open = async (): Promise<Duplex> => {
    const socket = closeLater(connectTls({ ...address, ca }));
    await once(socket, 'secureConnect');
    return socket;
  };
  return { ...describeHttp(address, 'POST /'), open };
}

async function startConsole(service: Service): Promise<Port> {
  const server = new ConsoleServer({
    secret: SECRET,
    names: undefined,
    isOtherUser: () => false,
    assets: new Map(),
    actions: new Map([['A', async () => ({ text: await service.answer() })]]),
    stream: () => undefined,
    events,
    log,
  });
  const port = await disposeLater(server).listen(host, 0);
  return describeHttp({ host, port }, 'POST /api/A', { host, authorization: `Bearer ${SECRET}` });
}

const fakeMetrics = (service: Service): Metrics =>
  ({ text: async () => ({ contentType: 'text/plain', body: await service.answer() }) }) as Metrics;

async function startMetrics(service: Service): Promise<Port> {
  const server = disposeLater(new MetricsServer(fakeMetrics(service), log));
  return describeHttp(locate(await server.listen(0)), 'GET /metrics');
}

async function startOperator(service: Service): Promise<Port> {
  const handlers = { Status: async () => ({ text: await service.answer() }) as never };
  const server = new OperatorServer({ handlers, metrics: fakeMetrics(service), log });
  const path = join(temporaryDirectory(), 'socket');
  await disposeLater(server).listen(path);
  return describeHttp({ path }, 'POST /v1/Status');
}

async function startWebSocket(service: Service): Promise<Port> {
  const perform = async () => ({ Text: await service.answer() });
  const { address } = await InProcessEni.start({ kms: { perform } });
  const headers = {
    connection: 'upgrade',
    upgrade: 'websocket',
    'sec-websocket-key': Buffer.alloc(16).toString('base64'),
    'sec-websocket-version': '13',
    'sec-websocket-protocol': 'keyspan.v1.json',
  };
  const open = async (): Promise<Duplex> => {
    const upgrade = sendRequest({ ...address, ...certify(), headers, agent: false }).end();
    const [, socket] = await once(upgrade, 'upgrade');
    return closeLater(socket as Socket);
  };
  const message = Buffer.from(JSON.stringify({ id: 1, action: 'ListKeys', params: {} }));
  // a text frame whose mask is zero
  const request = Buffer.concat([Buffer.of(0x81, 0x80 | message.length, 0, 0, 0, 0), message]);
  return { address, open, request };
}

const SLOT_BYTES = 8;
const LIST_SLOTS = writeRequest(1, 'C_GetSlotList', [0, 1_000_000], 2);
const CLUSTER = {
  id: 'cluster-a',
  mtls: { admits: () => true, onChange: () => () => undefined },
  objects: { onChange: () => () => undefined },
};

/** Its answers are lists of slots. */
function createP11Endpoint(service: Service): P11Endpoint {
  const slot = { id: 1, cluster: CLUSTER as never };
  const endpoint = new P11Endpoint({
    clusters: () => Array.from({ length: service.answerBytes / SLOT_BYTES }, () => slot),
    observer: {
      needsEveryCall: false,
      observe: (_application, { call }) => {
        if (call === 'C_GetSlotList') service.started += 1;
      },
    },
    events,
    log,
    version: readVersion(),
    profile: 'pkcs11',
    defaultUser: () => undefined,
    changePassword: (_slot, _user, change) => change(),
  });
  return disposeLater(endpoint);
}

function describeP11(address: NetConnectOpts, open: () => Promise<Duplex>): Port {
  const initialize = async (): Promise<Duplex> => (await P11Client.over(await open())).stream;
  return { address, request: LIST_SLOTS, open: initialize };
}

async function startP11Socket(service: Service): Promise<Port> {
  const path = join(temporaryDirectory(), 'socket');
  await createP11Endpoint(service).listen(path);
  return describeP11({ path }, () => dial({ path }));
}

async function startP11Port(service: Service): Promise<Port> {
  const endpoint = createP11Endpoint(service);
  const admit = (socket: Socket): void => endpoint.accept(socket, { peer: host });
  const listener = new P11Port({ version: readVersion(), secret: SECRET, log, admit });
  onTestFinished(() => listener[Symbol.dispose]());
  const address = { host, port: await listener.listen({ host, port: 0 }) };
  return describeP11(address, async () => {
    const socket = await dial(address);
    socket.write(formatGreeting(SECRET));
    await once(socket, 'data');
    return socket;
  });
}

async function startP11Stream(service: Service): Promise<Port> {
  const endpoint = createP11Endpoint(service);
  const pkcs11 = (stream: Duplex): void => endpoint.accept(stream, { cluster: CLUSTER.id });
  const eni = await InProcessEni.start({ pkcs11 });
  let count = 0;
  return describeP11(eni.address, async () => {
    count += 1;
    const headers = { 'keyspan-stream': String(count).padStart(43, 'a') };
    const upgrade = { ...certify(), path: '/p11/us-east-1', subprotocol: P11_SUBPROTOCOL, headers };
    const stream = closeLater(new ResumableStream(() => undefined));
    await eni.open(upgrade, (webSocket) => stream.attach(webSocket));
    return stream;
  });
}

export const PORTS = {
  aws: startAws,
  xks: startXks,
  console: startConsole,
  metrics: startMetrics,
  operator: startOperator,
  websocket: startWebSocket,
  'pkcs11 socket': startP11Socket,
  'pkcs11 port': startP11Port,
  'pkcs11 over an ENI': startP11Stream,
};

export type PortName = keyof typeof PORTS;
