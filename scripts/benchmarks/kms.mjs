// Measures Encrypt over HTTP as the AWS SDKs call it: signed with SigV4, authorized by policies and
// audited. The reference is a bare node:http server that returns the same response to the same
// requests.
import { createHash, createHmac } from 'node:crypto';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { spawn } from './deadlines.mjs';
import { median, middle } from './figures.mjs';

const LOAD = new URL('./http-load.mjs', import.meta.url).pathname;
const BARE = new URL('./http-bare.mjs', import.meta.url).pathname;
const CONNECTIONS = 32;
const ROUNDS = 5;
const ROUND_MS = 2_000;
const WARM_MS = 4_000;

const sha256 = (data) => createHash('sha256').update(data).digest('hex');
const hmac = (key, data) => createHmac('sha256', key).update(data).digest();

/** The headers of a signed POST (AWS Signature Version 4). */
export function signedHeaders(
  { url, service, region, accessKeyId, secretAccessKey },
  others,
  body,
) {
  const { host, pathname } = new URL(url);
  const date = new Date().toISOString().replace(/[-:]|\.\d+/g, '');
  const scope = `${date.slice(0, 8)}/${region}/${service}/aws4_request`;
  const [type, ...more] = Object.entries(others);
  const headers = Object.fromEntries([type, ['host', host], ['x-amz-date', date], ...more]);
  const names = Object.keys(headers).join(';');
  const lines = Object.entries(headers).map(([name, value]) => `${name}:${value}\n`);
  const canonical = ['POST', pathname, '', lines.join(''), names, sha256(body)].join('\n');
  const text = ['AWS4-HMAC-SHA256', date, scope, sha256(canonical)].join('\n');
  const key = scope.split('/').reduce(hmac, `AWS4${secretAccessKey}`);
  const credential = `AWS4-HMAC-SHA256 Credential=${accessKeyId}/${scope}`;
  const signature = hmac(key, text).toString('hex');
  const authorization = `${credential}, SignedHeaders=${names}, Signature=${signature}`;
  return { ...headers, authorization };
}

/** The bytes of one POST. */
export function requestBytes(path, signed, body) {
  const headers = { ...signed, 'content-length': Buffer.byteLength(body) };
  const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`);
  return Buffer.from(`POST ${path} HTTP/1.1\r\n${lines.join('')}\r\n${body}`);
}

/** A client for an installation's AWS endpoint that signs its requests without an SDK. */
export class SigningClient {
  constructor({ url, accessKeyId, secretAccessKey, region }) {
    Object.assign(this, { url: new URL(url), accessKeyId, secretAccessKey, region });
  }

  get port() {
    return Number(this.url.port);
  }

  #headers(action, body) {
    const others = {
      'content-type': 'application/x-amz-json-1.1',
      'x-amz-target': `TrentService.${action}`,
    };
    const { url, region, accessKeyId, secretAccessKey } = this;
    const signer = { url, region, accessKeyId, secretAccessKey, service: 'kms' };
    return signedHeaders(signer, others, body);
  }

  /** The bytes of one request. */
  request(action, params) {
    const body = JSON.stringify(params);
    return requestBytes('/', this.#headers(action, body), body);
  }

  /**
   * @returns the response body
   * @throws if the response is an error
   */
  async call(action, params) {
    const body = JSON.stringify(params);
    const { host: _, ...headers } = this.#headers(action, body);
    const answer = await fetch(this.url, { method: 'POST', headers, body });
    const text = await answer.text();
    if (!answer.ok) throw new Error(`${action}: ${text}`);
    return text;
  }
}

/**
 * @param requests one raw request, or several that are sent in turn
 * @param settings additional settings for `http-load.mjs`
 * @returns `{perSecond, medianMs, under50}`
 */
export async function load(port, requests, settings) {
  const words = { port, connections: CONNECTIONS, milliseconds: ROUND_MS, ...settings };
  const child = spawn(process.execPath, [LOAD, JSON.stringify(words)], {
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  child.stdin.end(JSON.stringify([requests].flat().map((one) => one.toString('base64'))));
  let text = '';
  child.stdout.on('data', (chunk) => {
    text += chunk;
  });
  const [code] = await once(child, 'close');
  if (code !== 0) throw new Error('the load generator failed');
  return JSON.parse(text);
}

/** @param files key and certificate, for TLS */
export async function bareServer(body, files = []) {
  const child = spawn(process.execPath, [BARE, ...files], { stdio: ['pipe', 'pipe', 'inherit'] });
  child.stdin.end(body);
  const [port] = await once(child.stdout, 'data');
  return { port: Number(String(port)), end: () => child.kill() };
}

/** Creates a client from an installation's environment variables. */
export const createSigningClient = (env) =>
  new SigningClient({
    url: env.AWS_ENDPOINT_URL,
    accessKeyId: env.AWS_ACCESS_KEY_ID,
    secretAccessKey: env.AWS_SECRET_ACCESS_KEY,
    region: env.AWS_REGION,
  });

export const newKmsKey = async (signingClient, params = {}) =>
  JSON.parse(await signingClient.call('CreateKey', params)).KeyMetadata.KeyId;

/** @param context `env()`: the output of `keyspan env --json` */
export async function http({ env }) {
  const signingClient = createSigningClient(env());
  const KeyId = await newKmsKey(signingClient);
  const params = { KeyId, Plaintext: Buffer.alloc(32, 7).toString('base64') };
  const bare = await bareServer(await signingClient.call('Encrypt', params));
  try {
    await load(signingClient.port, signingClient.request('Encrypt', params), {
      milliseconds: WARM_MS,
    });
    const rounds = [];
    const single = [];
    for (let round = 0; round < ROUNDS; round += 1) {
      const request = signingClient.request('Encrypt', params);
      const reference = (await load(bare.port, request, {})).perSecond;
      const value = (await load(signingClient.port, request, {})).perSecond;
      rounds.push({ value, reference, ratio: value / reference });
      const alone = { connections: 1, milliseconds: ROUND_MS / 2 };
      const under = (await load(bare.port, request, alone)).medianMs;
      const ours = (await load(signingClient.port, request, alone)).medianMs;
      const above = ours - under;
      single.push({ value: ours, reference: under, ratio: ours / under, above });
    }
    const above = median(single.map((one) => one.above));
    return [
      middle('http', 'requests/s', rounds),
      { name: 'http latency', unit: 'ms', ...single.find((one) => one.above === above) },
    ];
  } finally {
    bare.end();
  }
}

/** Measures Encrypt over HTTPS against HTTP, on keep-alive connections. */
export async function https({ env, ca }) {
  const signingClient = createSigningClient(env());
  const params = {
    KeyId: await newKmsKey(signingClient),
    Plaintext: Buffer.alloc(32, 7).toString('base64'),
  };
  await load(signingClient.port, signingClient.request('Encrypt', params), {
    milliseconds: WARM_MS,
    ca,
  });
  const rounds = [];
  for (let round = 0; round < ROUNDS; round += 1) {
    const request = signingClient.request('Encrypt', params);
    const reference = (await load(signingClient.port, request, {})).perSecond;
    const value = (await load(signingClient.port, request, { ca })).perSecond;
    rounds.push({ value, reference, ratio: value / reference });
  }
  return middle('https', 'requests/s', rounds);
}

const ACCOUNT = '123456789012';
const statement = (Action, more = {}) => ({ Effect: 'Allow', Action, Resource: '*', ...more });
const buildPolicy = (...Statement) => ({ Version: '2012-10-17', Statement });
const user = (name) => `arn:aws:iam::${ACCOUNT}:user/${name}`;

const STATEMENTS = 100;
const POLICY_BYTES = 32_768;
const GRANTS = 1_000;
const MANAGED = 10;
const INLINE = 10;

/**
 * Builds a key policy of the maximum size. Most statements name other users; every fifth applies to
 * everyone and has a condition that must be evaluated on each request.
 */
function largePolicy() {
  const texts = (at, count) => Array.from({ length: count }, (_, n) => `tenant-${at}-${n}`);
  const others = (count) =>
    Array.from({ length: STATEMENTS - 1 }, (_, at) =>
      at % 5 === 0
        ? statement(['kms:Encrypt', 'kms:Decrypt'], {
            Sid: `Deny${at}`,
            Effect: 'Deny',
            Principal: { AWS: '*' },
            Condition: { StringEquals: { 'kms:EncryptionContext:tenant': texts(at, count) } },
          })
        : statement(['kms:Encrypt', 'kms:Decrypt', 'kms:GenerateDataKey*', 'kms:DescribeKey'], {
            Sid: `Allow${at}`,
            Principal: { AWS: user(`other-${at}`) },
            Condition: { StringEquals: { 'kms:EncryptionContext:team': `team-${at}` } },
          }),
    );
  const root = statement('kms:*', {
    Sid: 'Root',
    Principal: { AWS: `arn:aws:iam::${ACCOUNT}:root` },
  });
  const whole = (count) => JSON.stringify(buildPolicy(root, ...others(count)));
  let count = 1;
  while (Buffer.byteLength(whole(count + 1)) <= POLICY_BYTES) count += 1;
  return whole(count);
}

/**
 * Seed data with two users who may encrypt: one has a single policy, the other has twenty and is
 * allowed only by the last.
 */
function usersSeed() {
  const may = buildPolicy(statement(['kms:Encrypt', 'kms:Decrypt', 'kms:DescribeKey']));
  const other = (at) =>
    buildPolicy(
      statement(['s3:GetObject', 'sqs:*'], { Resource: `arn:aws:s3:::bucket-${at}/*` }),
      statement('kms:Decrypt', { Resource: `arn:aws:kms:*:${ACCOUNT}:key/${at}` }),
    );
  const count = (length) => Array.from({ length }, (_, at) => at);
  const managed = count(MANAGED).map((at) => ({ name: `managed-${at}`, policy: other(at) }));
  const inline = count(INLINE).map((at) => [
    `inline-${at}`,
    at === INLINE - 1 ? may : buildPolicy(statement(`sns:Publish${at}`)),
  ]);
  const accessKeys = (id) => [{ id, secret: `${id}-of-the-benchmark` }];
  const busy = {
    name: 'busy',
    attached: managed.map(({ name }) => `arn:aws:iam::${ACCOUNT}:policy/${name}`),
    policies: Object.fromEntries(inline),
    accessKeys: accessKeys('AKIDBENCHBUSY'),
  };
  const plain = { name: 'plain', policies: { may }, accessKeys: accessKeys('AKIDBENCHPLAIN') };
  return { accounts: { [ACCOUNT]: { policies: managed, users: [busy, plain] } } };
}

/** Calls `step` with 0 to count - 1, 32 at a time. */
async function each(count, step) {
  let at = 0;
  const lane = async () => {
    while (at < count) await step(at++);
  };
  await Promise.all(Array.from({ length: CONNECTIONS }, lane));
}

/**
 * Measures a user with twenty policies and a key with a large policy and many grants, against a
 * user with one policy and a key with the default policy.
 * @param context `{root, cli(...args), env()}`
 */
export async function policies({ root, cli, env }) {
  const seed = join(root, 'policies.json');
  writeFileSync(seed, JSON.stringify(usersSeed()));
  cli('up', '--detach', '--seed', seed);
  const signingClient = createSigningClient(env());
  const as = (accessKeyId) =>
    new SigningClient({
      url: signingClient.url,
      region: signingClient.region,
      accessKeyId,
      secretAccessKey: `${accessKeyId}-of-the-benchmark`,
    });
  const large = await newKmsKey(signingClient, { Policy: largePolicy() });
  await each(GRANTS, (at) =>
    signingClient.call('CreateGrant', {
      KeyId: large,
      GranteePrincipal: user(`grantee-${at}`),
      Operations: ['Encrypt', 'Decrypt'],
      Constraints: { EncryptionContextSubset: { tenant: `tenant-${at}` } },
    }),
  );
  const Plaintext = Buffer.alloc(32, 7).toString('base64');
  const small = await newKmsKey(signingClient);
  const busy = () => as('AKIDBENCHBUSY').request('Encrypt', { KeyId: large, Plaintext });
  const plain = () => as('AKIDBENCHPLAIN').request('Encrypt', { KeyId: small, Plaintext });
  for (const request of [busy, plain]) {
    await load(signingClient.port, request(), { milliseconds: WARM_MS });
  }
  const rounds = [];
  for (let round = 0; round < ROUNDS; round += 1) {
    const reference = (await load(signingClient.port, plain(), {})).perSecond;
    const value = (await load(signingClient.port, busy(), {})).perSecond;
    rounds.push({ value, reference, ratio: value / reference });
  }
  return middle('policies', 'requests/s', rounds);
}

const MANY = 10_000;
const FEW = 10;
const UP_SECONDS = 600;

const keyId = (at) => `00000000-0000-4000-8000-${String(at).padStart(12, '0')}`;
export const aliasName = (at) => `alias/key-${String(at).padStart(5, '0')}`;

/**
 * Starts a home with `count` keys, each with an alias.
 * @returns the home and a client for it
 */
export function startHomeWithKeys(count, { root, cli }) {
  const home = join(root, `keys-${count}`);
  const seed = join(root, `keys-${count}.json`);
  const keys = Array.from({ length: count }, (_, at) => ({
    id: keyId(at),
    aliases: [aliasName(at)],
  }));
  writeFileSync(seed, JSON.stringify({ keys }));
  const timeout = ['--timeout', String(UP_SECONDS)];
  cli(home, 'up', '--detach', '--hsms', '1', '--port', '0', '--seed', seed, ...timeout);
  return { home, signingClient: createSigningClient(JSON.parse(cli(home, 'env', '--json'))) };
}

/** Builds requests for ten keys spread evenly across a home with `count` keys. */
function requestsTo(signingClient, count) {
  const places = Array.from({ length: FEW }, (_, at) => Math.floor((at * count) / FEW));
  const Plaintext = Buffer.alloc(32, 7).toString('base64');
  return {
    // a page of ten, so that the response has the same size in both homes
    'keys list': [signingClient.request('ListKeys', { Limit: FEW })],
    'keys describe': places.map((at) => signingClient.request('DescribeKey', { KeyId: keyId(at) })),
    'keys by alias': places.map((at) =>
      signingClient.request('Encrypt', { KeyId: aliasName(at), Plaintext }),
    ),
  };
}

/**
 * Compares the median latency of sequential requests with 10,000 keys and aliases against ten of
 * each.
 * @param context `{root, cli(home, ...args)}`
 */
export async function manyKeys({ root, cli }) {
  const [few, many] = [FEW, MANY].map((count) => startHomeWithKeys(count, { root, cli }));
  const alone = { connections: 1, milliseconds: ROUND_MS / 2 };
  const rounds = new Map();
  // the first round warms up
  for (let round = 0; round <= ROUNDS; round += 1) {
    const references = requestsTo(few.signingClient, FEW);
    const values = requestsTo(many.signingClient, MANY);
    for (const name of Object.keys(values)) {
      const reference = (await load(few.signingClient.port, references[name], alone)).medianMs;
      const value = (await load(many.signingClient.port, values[name], alone)).medianMs;
      const one = { value, reference, ratio: value / reference };
      if (round > 0) rounds.set(name, [...(rounds.get(name) ?? []), one]);
    }
  }
  const timeList = ({ home }) => {
    const begin = performance.now();
    cli(home, 'key', 'list');
    return performance.now() - begin;
  };
  const lists = Array.from({ length: ROUNDS }, () => {
    const [reference, value] = [timeList(few), timeList(many)];
    return { value, reference, ratio: value / reference };
  });
  rounds.set('keyspan key list', lists);
  for (const { home } of [few, many]) cli(home, 'down', '--delete');
  return [...rounds].map(([name, all]) => middle(name, 'ms', all));
}
