// Measures what a test suite sees: a new installation, and one request at a time through boto3.
// The reference is local-kms if BENCH_LOCAL_KMS names that program, and otherwise a bare server.
import { once } from 'node:events';
import { mkdtempSync } from 'node:fs';
import { networkInterfaces } from 'node:os';
import { join } from 'node:path';
import { execFileSync, spawn, waitFor } from './deadlines.mjs';
import { bareServer, load, newKmsKey, SigningClient } from './kms.mjs';
import { checkShortSuite } from './redirect.mjs';
import { freePort } from './run.mjs';
import { compare, measure } from './softhsm.mjs';

const SUITE = new URL('./cold_suite.py', import.meta.url).pathname;
const LOCAL_KMS = process.env.BENCH_LOCAL_KMS;
const ROUNDS = 5;
const WORK = {
  'cold encrypt': 'Encrypt',
  'cold p-256': 'ECC_NIST_P256',
  'cold k-256': 'ECC_SECG_P256K1',
  'cold create': 'CreateKey',
};
const ANY_RESPONSE = JSON.stringify({ KeyMetadata: { KeyId: 'a' }, CiphertextBlob: 'AAAA' });

/** local-kms listens on every interface, so it gets a network that has only loopback. */
export function cold({ root, program }) {
  const python = join(root, 'cold-venv/bin/python');
  execFileSync('python3', ['-m', 'venv', join(root, 'cold-venv')]);
  execFileSync(python, ['-m', 'pip', 'install', '--quiet', 'boto3==1.45.8']);
  const context = { root, program, python };
  if (!LOCAL_KMS) return measureAll(context);
  const script = `import { measureAll } from '${import.meta.url}';
    console.log(JSON.stringify(await measureAll(${JSON.stringify(context)})));`;
  const isolated = ['--net', '--map-root-user', 'sh', '-c', 'ip link set lo up && exec "$@"', 'sh'];
  const node = [process.execPath, '--input-type=module', '--eval', script];
  const options = { stdio: ['ignore', 'pipe', 'inherit'], timeout: undefined };
  return JSON.parse(execFileSync('unshare', [...isolated, ...node], options));
}

const connect = (port) =>
  new SigningClient({
    url: `http://127.0.0.1:${port}`,
    accessKeyId: 'test',
    secretAccessKey: 'test',
    region: 'us-east-1',
  });

/** Each server is a function that starts it, passes its client to `use`, and stops it. */
const keyspan =
  ({ root, program }, hsms) =>
  async (use) => {
    const [port, home] = [await freePort(), join(root, 'cold')];
    const cli = (...words) => execFileSync(process.execPath, [program, ...words, '--home', home]);
    const begin = performance.now();
    cli('up', '--ephemeral', '--detach', '--hsms', String(hsms), '--port', String(port));
    try {
      return await use(connect(port), begin);
    } finally {
      cli('down');
    }
  };

const localKms =
  ({ root }) =>
  async (use) => {
    if (Object.keys(networkInterfaces()).length > 1) throw new Error('The network is open.');
    const port = await freePort();
    const env = { PORT: String(port), KMS_DATA_PATH: mkdtempSync(join(root, 'local-kms-')) };
    const child = spawn(LOCAL_KMS, [], { env, stdio: 'ignore' });
    const client = connect(port);
    try {
      await waitFor('local-kms', () => client.call('ListKeys', {}).catch(() => false));
      return await use(client);
    } finally {
      child.kill();
      await once(child, 'exit');
    }
  };

async function bare(use) {
  const server = await bareServer(ANY_RESPONSE);
  try {
    return await use(connect(server.port));
  } finally {
    server.end();
  }
}

async function encryptConcurrently(client) {
  const params = { KeyId: await newKmsKey(client), Plaintext: Buffer.alloc(32).toString('base64') };
  await load(client.port, client.request('Encrypt', params), { milliseconds: 4_000 });
  return (await load(client.port, client.request('Encrypt', params), {})).perSecond;
}

async function createFirstKey(client, begin) {
  await newKmsKey(client);
  return performance.now() - begin;
}

function startNode() {
  const begin = performance.now();
  execFileSync(process.execPath, ['--eval', '0']);
  return performance.now() - begin;
}

export async function measureAll(context) {
  const reference = LOCAL_KMS ? localKms(context) : bare;
  const figures = [];
  const add = async (name, unit, ours, theirs) => {
    const rounds = await measure({ ours, theirs }, ROUNDS);
    figures.push(compare(name, unit, rounds, ['ours', 'theirs']));
  };
  const addBoth = (name, unit, use, hsms = 1) =>
    add(name, unit, keyspan(context, hsms).bind(null, use), reference.bind(null, use));
  for (const [name, work] of Object.entries(WORK)) {
    await addBoth(name, 'ms', ({ url }) =>
      Number(execFileSync(context.python, [SUITE, url.origin, work])),
    );
  }
  await add('first key', 'ms', () => keyspan(context, 1)(createFirstKey), startNode);
  await addBoth('32 at once', 'requests/s', encryptConcurrently, 3);
  return [...figures, await checkShortSuite(context)];
}
