// What `connect` does with URLs, and with input that it cannot use.
import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { beforeEach, expect, test } from 'vitest';
import { packageFile } from '../../src/core/package-file.js';
import * as certificates from '../support/cryptography/quick-certificates.js';
import { certify, InProcessEni } from '../support/daemon/in-process-eni.js';
import { freePort } from '../support/free-port.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

const CA = certificates.certifyCa('Operator');
const CLUSTER = certificates.certify({ CN: 'HSM:test' }, { issuer: CA });

/** the ENI that the variables name */
let usual: string;
let other: string;
let env: NodeJS.ProcessEnv;

async function startEni(): Promise<string> {
  const key = CLUSTER.key.export({ type: 'pkcs8', format: 'pem' });
  const services = { endpoints: () => [url] };
  const { address } = await InProcessEni.start(services, { cert: CLUSTER.pem, key });
  const url = `wss://${address.host}:${address.port}/v1/us-east-1`;
  return url;
}

beforeEach(async () => {
  [usual, other] = [await startEni(), await startEni()];
  const { cert, key } = certify();
  const folder = temporaryDirectory();
  env = { KEYSPAN_ENDPOINTS: usual, KEYSPAN_HOME: folder };
  const files = { KEYSPAN_CA: CA.pem, KEYSPAN_CERTIFICATE: cert, KEYSPAN_PRIVATE_KEY: key };
  for (const [name, content] of Object.entries(files)) {
    env[name] = join(folder, name);
    writeFileSync(env[name], content);
  }
});

/**
 * Evaluates the calls in a new process, which has the environment of `keyspan env`.
 * @returns the endpoint or the error code of each call, and the warnings
 */
async function connect(...calls: readonly string[]) {
  const program = `
    const { connect } = require(process.argv[1]).KeyspanClient;
    const show = (client) => (console.log(client.endpoint), client.close());
    (async () => {
      for (const call of [${calls.map((call) => `() => ${call}`).join()}]) {
        await call().then(show, (error) => console.log(error.code));
      }
    })();`;
  const args = ['--eval', program, packageFile('dist/library/client.cjs')];
  const { stdout, stderr } = await promisify(execFile)(process.execPath, args, { env });
  return { outcomes: stdout.trim().split('\n'), warnings: stderr.match(/Warning: .*/g) ?? [] };
}

test('a URL or a list of URLs replaces the endpoints of the environment', async () => {
  const down = `wss://127.0.0.1:${await freePort()}/v1/us-east-1`;
  const calls = [
    `connect('${other}')`,
    `connect(new URL('${other}'))`,
    `connect(['${down}', '${other}'])`,
    `connect('${down}, ${other}')`,
    `Promise.resolve('${other}').then(connect)`,
    `['${other}'].map(connect)[0]`,
  ];
  expect(await connect(...calls)).toEqual({ outcomes: calls.map(() => other), warnings: [] });
});

test('a URL without a path gets the region of the environment', async () => {
  const { origin } = new URL(other);
  const { outcomes } = await connect(`connect('${origin}')`, `connect('${origin}/')`);
  expect(outcomes).toEqual([other, other]);
});

test('a program exits although its credential provider never answers', async () => {
  const { outcomes } = await connect('connect({ credentials: () => new Promise(() => {}) })');
  expect(outcomes).toEqual(['']);
});

test('a URL needs no KEYSPAN_ENDPOINTS', async () => {
  delete env['KEYSPAN_ENDPOINTS'];
  expect((await connect(`connect('${other}')`)).outcomes).toEqual([other]);
});

test('a URL that refuses the client is not replaced by the environment', async () => {
  const { address } = await InProcessEni.start();
  const { outcomes } = await connect(`connect('wss://${address.host}:${address.port}/v1/a')`);
  expect(outcomes).toEqual(['KeyspanConnection']);
});

test('connect refuses an argument that it would ignore', async () => {
  const calls = [
    "connect('http://127.0.0.1:1')",
    "connect(['wss://127.0.0.1:1', 'other'])",
    'connect([])',
    'connect([Object.create(null)])',
    "connect({ region: 'eu-west-1', silenceMs: 9000 })",
    "connect(process.env.KEYSPAN_ENDPOINTS, { credentials: 'secret' })",
  ];
  expect((await connect(...calls)).outcomes).toEqual(calls.map(() => 'KeyspanUsage'));
});

test('known options and undefined values are accepted', async () => {
  const calls = [
    'connect()',
    'Promise.resolve().then(connect)',
    '[{}].map(connect)[0]',
    'connect({ region: undefined, endpoints: undefined, requestTimeoutMs: 9000 })',
  ];
  expect(await connect(...calls)).toEqual({ outcomes: calls.map(() => usual), warnings: [] });
});
