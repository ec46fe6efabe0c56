// Measures the JCE provider against the PKCS #11 library of the same client layout: RSA-2048
// signatures from eight threads, and the time to connect and log in.
import { once } from 'node:events';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { Layout } from '../../dist/cloudhsm-client/layout.js';
import { prepareClient } from '../../dist/cloudhsm-client/ready-client.js';
import { findHome } from '../../dist/home/find-home.js';
import { execFileSync, spawn } from './deadlines.mjs';
import { middle } from './figures.mjs';

const JAVA_CLIENT = new URL('./JceClient.java', import.meta.url).pathname;
const REFERENCE = new URL('./jce-reference.mjs', import.meta.url).pathname;
const LABEL = 'jce-bench';
const WARM_UP_MS = 6_000;
const ROUND_MS = 2_000;
const ROUNDS = 5;

/** Starts a client, which prints how long its login took and then a rate for each round. */
async function start([program, ...words], env) {
  const child = spawn(program, words, { env, stdio: ['pipe', 'pipe', 'inherit'] });
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  const read = async () => Number((await lines.next()).value);
  return {
    loginMs: await read(),
    rate: (milliseconds) => (child.stdin.write(`${milliseconds}\n`), read()),
    end: () => (child.stdin.end(), once(child, 'exit')),
  };
}

async function compare(name, unit, measure) {
  const rounds = [];
  for (let round = 0; round < ROUNDS; round += 1) {
    const reference = await measure('library');
    const value = await measure('provider');
    rounds.push({ value, reference, ratio: value / reference });
  }
  return middle(name, unit, rounds);
}

/** @param context `root`: a directory; `home`: that of a running installation */
export async function jce({ root, home }) {
  const layout = new Layout(join(root, 'cloudhsm'));
  const variables = await prepareClient(layout, findHome(home), process.env);
  const env = { ...process.env, ...variables, UV_THREADPOOL_SIZE: '8' };
  const classPath = `${root}:${layout.path('java/*')}`;
  execFileSync('javac', ['-cp', classPath, '-d', root, JAVA_CLIENT]);
  const generate =
    'key generate-asymmetric-pair rsa --modulus-size-bits 2048 --public-exponent 65537 ' +
    `--public-label public --private-label ${LABEL} --private-attributes sign=true`;
  execFileSync('cloudhsm-cli', generate.split(' '), { env });
  const commands = {
    library: [process.execPath, REFERENCE, layout.path('lib/libcloudhsm_pkcs11.so'), LABEL],
    provider: ['java', '-cp', classPath, 'JceClient', LABEL],
  };
  const login = await compare('jce login', 'ms', async (side) => {
    const client = await start(commands[side], env);
    await client.end();
    return client.loginMs;
  });
  const clients = {
    library: await start(commands.library, env),
    provider: await start(commands.provider, env),
  };
  for (const client of Object.values(clients)) await client.rate(WARM_UP_MS);
  const sign = await compare('jce sign', 'signatures/s', (side) => clients[side].rate(ROUND_MS));
  for (const client of Object.values(clients)) await client.end();
  return [sign, login];
}
