// Measures KMS signatures over HTTP and WebSocket against two bare processes that sign directly
// with the PKCS #11 module. Also measures CreateKey for an RSA key against the time the module
// needs to put one key on three tokens.
import { join } from 'node:path';
import { run } from './deadlines.mjs';
import { middle } from './figures.mjs';
import { createSigningClient, load, newKmsKey } from './kms.mjs';

const BARE = new URL('./bare.mjs', import.meta.url).pathname;
const BARE_PROCESSES = 2;
const IN_FLIGHT = 32;
/** V8 keeps optimizing for several seconds. */
const WARM_UP_MS = 8_000;
const ROUND_MS = 2_000;
const ROUNDS = 5;
const HSMS = 3;
const CREATIONS = 40;

const KINDS = {
  rsa: { KeySpec: 'RSA_2048', SigningAlgorithm: 'RSASSA_PKCS1_V1_5_SHA_256' },
  ecdsa: { KeySpec: 'ECC_NIST_P256', SigningAlgorithm: 'ECDSA_SHA_256' },
};

async function bare(directory, mode, amount) {
  const { stdout } = await run(process.execPath, [BARE, mode, directory, String(amount)]);
  return JSON.parse(stdout);
}

/** Total signatures per second with all bare processes signing concurrently. */
async function bareRate(root, kind) {
  const rates = Array.from({ length: BARE_PROCESSES }, async (_, index) => {
    const mode = kind === 'rsa' ? 'sign' : 'sign-ec';
    return (await bare(join(root, `${kind}-${Math.random()}-${index}`), mode, ROUND_MS)).perSecond;
  });
  return (await Promise.all(rates)).reduce((sum, rate) => sum + rate, 0);
}

async function socketRate(client, params, milliseconds) {
  const begin = performance.now();
  let count = 0;
  const lane = async () => {
    while (performance.now() - begin < milliseconds) {
      await client.call('Sign', params);
      count += 1;
    }
  };
  await Promise.all(Array.from({ length: IN_FLIGHT }, lane));
  return (count * 1_000) / (performance.now() - begin);
}

/** @param context `{root, connect(), env()}` */
export async function kmsSignatures({ root, connect, env }) {
  const signingClient = createSigningClient(env());
  const client = await connect();
  const figures = [];
  for (const [kind, { KeySpec, SigningAlgorithm }] of Object.entries(KINDS)) {
    const KeyId = await newKmsKey(signingClient, { KeySpec, KeyUsage: 'SIGN_VERIFY' });
    const Message = Buffer.alloc(32, 7);
    const params = { KeyId, SigningAlgorithm, Message };
    const request = () =>
      signingClient.request('Sign', { ...params, Message: Message.toString('base64') });
    const transports = {
      http: async (milliseconds) =>
        (await load(signingClient.port, request(), { milliseconds })).perSecond,
      websocket: (milliseconds) => socketRate(client, params, milliseconds),
    };
    for (const [name, rate] of Object.entries(transports)) {
      await rate(WARM_UP_MS);
      const rounds = [];
      for (let round = 0; round < ROUNDS; round += 1) {
        const reference = await bareRate(root, kind);
        const value = await rate(ROUND_MS);
        rounds.push({ value, reference, ratio: value / reference });
      }
      figures.push(middle(`kms ${kind} ${name}`, 'signatures/s', rounds));
    }
  }
  await client[Symbol.asyncDispose]();
  return figures;
}

/** @param context `{root, connect()}` */
export async function rsaKeys({ root, connect }) {
  const client = await connect();
  const params = { KeySpec: 'RSA_2048', KeyUsage: 'SIGN_VERIFY' };
  const rounds = [];
  for (let round = 0; round < ROUNDS; round += 1) {
    const { generateMs, writeMs } = await bare(join(root, `rsa-${round}`), 'rsa', CREATIONS);
    const begin = performance.now();
    for (let made = 0; made < CREATIONS; made += 1) await client.call('CreateKey', params);
    const value = (performance.now() - begin) / CREATIONS;
    const reference = generateMs + HSMS * writeMs;
    rounds.push({ value, reference, ratio: value / reference });
  }
  await client[Symbol.asyncDispose]();
  return middle('create rsa', 'ms', rounds);
}
