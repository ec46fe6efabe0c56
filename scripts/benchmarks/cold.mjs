// Measures what a test suite sees: a new installation, and one request at a time through boto3.
// The reference is local-kms if BENCH_LOCAL_KMS names that program, and otherwise a bare server.
// BENCH_LOCALSTACK and BENCH_MINISTACK each name a Python that has that emulator, and add a row.
import { once } from 'node:events';
import { mkdtempSync } from 'node:fs';
import { networkInterfaces } from 'node:os';
import { dirname, join } from 'node:path';
import { execFileSync, spawn, waitFor } from './deadlines.mjs';
import { bareServer, load, newKmsKey, SigningClient } from './kms.mjs';
import { checkShortSuite } from './redirect.mjs';
import { freePort } from './run.mjs';
import { compare, measure } from './softhsm.mjs';

const SUITE = new URL('./cold_suite.py', import.meta.url).pathname;
export const LOCAL_KMS = process.env.BENCH_LOCAL_KMS;
const ROUNDS = 5;
export const MINISTACK = {
  name: 'ministack',
  python: process.env.BENCH_MINISTACK,
  module: 'ministack',
  toVariables: (port) => ({ GATEWAY_PORT: String(port), BIND_HOST: '127.0.0.1' }),
};
/** The variables switch off their telemetry, their downloads and their other servers. */
const EMULATORS = [
  {
    name: 'localstack',
    python: process.env.BENCH_LOCALSTACK,
    module: 'localstack.runtime.main',
    toVariables: (port) => ({
      GATEWAY_LISTEN: `127.0.0.1:${port}`,
      DISABLE_EVENTS: '1',
      DNS_ADDRESS: '0',
      SKIP_SSL_CERT_DOWNLOAD: '1',
    }),
  },
  MINISTACK,
].filter(({ python }) => python);
const WORK = {
  'cold encrypt': 'Encrypt',
  'cold p-256': 'ECC_NIST_P256',
  'cold k-256': 'ECC_SECG_P256K1',
  'cold create': 'CreateKey',
};
const ANY_RESPONSE = JSON.stringify({ KeyMetadata: { KeyId: 'a' }, CiphertextBlob: 'AAAA' });

export function cold({ root, program }) {
  const python = join(root, 'cold-venv/bin/python');
  execFileSync('python3', ['-m', 'venv', join(root, 'cold-venv')]);
  execFileSync(python, ['-m', 'pip', 'install', '--quiet', 'boto3==1.45.16']);
  const context = { root, program, python };
  if (!LOCAL_KMS && EMULATORS.length === 0) return measureAll(context);
  return runIsolated(import.meta.url, context);
}

/**
 * Runs a module's `measureAll` in a network that has only loopback, because the other emulators
 * listen on every interface.
 */
export function runIsolated(moduleUrl, context) {
  const script = `import { measureAll } from '${moduleUrl}';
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

/** @param start is given a port and an empty folder, and returns the process */
const emulator =
  ({ root }, start) =>
  async (use) => {
    if (Object.keys(networkInterfaces()).length > 1) throw new Error('The network is open.');
    const [port, folder] = [await freePort(), mkdtempSync(join(root, 'emulator-'))];
    const begin = performance.now();
    const [child, client] = [start(port, folder), connect(port)];
    const exit = once(child, 'exit');
    const isReady = () => {
      if (child.exitCode !== null) throw new Error(`${child.spawnargs.join(' ')} has exited.`);
      return client.call('ListKeys', {}).catch(() => false);
    };
    try {
      await waitFor('the emulator', isReady);
      return await use(client, begin, child.pid);
    } finally {
      child.kill();
      await exit;
    }
  };

const startLocalKms = (port, folder) =>
  spawn(LOCAL_KMS, [], { env: { PORT: String(port), KMS_DATA_PATH: folder }, stdio: 'ignore' });

export const withLocalKms = (context, use) => emulator(context, startLocalKms)(use);

const startInPython =
  ({ python, module, toVariables }) =>
  (port, folder) => {
    // the rounds share the caches that an image would have
    const env = {
      PATH: process.env.PATH,
      HOME: dirname(folder),
      TMPDIR: folder,
      // the network namespace does not hide Docker's socket, and MiniStack removes containers
      DOCKER_HOST: `unix://${join(folder, 'no-docker')}`,
      AWS_EC2_METADATA_DISABLED: 'true',
      ...toVariables(port),
    };
    return spawn(python, ['-m', module], { env, cwd: folder, stdio: 'ignore' });
  };

export const withPythonEmulator = (context, description, use) =>
  emulator(context, startInPython(description))(use);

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
  const reference = LOCAL_KMS ? emulator(context, startLocalKms) : bare;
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
  const runTests = ({ url }, begin) => {
    execFileSync(context.python, [SUITE, url.origin, 'tests']);
    return performance.now() - begin;
  };
  for (const one of EMULATORS) {
    const [ours, theirs] = [keyspan(context, 1), emulator(context, startInPython(one))];
    await add(
      `cold ${one.name}`,
      'ms',
      () => ours(runTests),
      () => theirs(runTests),
    );
  }
  await add('first key', 'ms', () => keyspan(context, 1)(createFirstKey), startNode);
  await addBoth('32 at once', 'requests/s', encryptConcurrently, 3);
  return [...figures, await checkShortSuite(context)];
}
