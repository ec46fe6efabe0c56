// The entry point of scripts/bench. Every result is a ratio against a reference measured in the
// same run.
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { constants, tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { KeyspanClient } from '../../dist/client/client.js';
import { runScenario } from '../lab/sandbox.mjs';
import { execFileSync, run, withDeadline } from './deadlines.mjs';
import { drillCalls } from './drill-calls.mjs';
import { drillSuite } from './drill-suite.mjs';
import { drill } from './drill.mjs';
import { median, middle } from './figures.mjs';
import { archive } from './archive.mjs';
import { kmsSignatures, rsaKeys } from './asymmetric.mjs';
import { ceremonies } from './ceremony.mjs';
import { cliCommands } from './cli.mjs';
import { cold } from './cold.mjs';
import { clusters } from './clusters.mjs';
import { busyConsole, openConsole } from './console.mjs';
import { failover } from './failover.mjs';
import { flush } from './flush.mjs';
import { awsSdk } from './aws-sdk.mjs';
import { growth } from './growth.mjs';
import { idle } from './idle.mjs';
import { install } from './install.mjs';
import { jce } from './jce.mjs';
import { http, https, manyKeys, policies } from './kms.mjs';
import { keyStores } from './key-stores.mjs';
import { logs } from './logs.mjs';
import { manifest } from './manifest.mjs';
import { mlKem } from './ml-kem.mjs';
import { pkcs11 } from './pkcs11.mjs';
import { pkcs11Port } from './pkcs11-port.mjs';
import { pytest } from './pytest.mjs';
import { firstEncrypt, runs } from './run.mjs';
import { redirect } from './redirect.mjs';
import { s3, s3Listing, s3Memory } from './s3.mjs';
import { scale } from './scale.mjs';
import { signatures } from './sign.mjs';
import { recovery } from './recovery.mjs';
import { snapshots } from './snapshots.mjs';
import { soak } from './soak.mjs';
import { softhsm } from './softhsm.mjs';
import { subnets } from './subnets.mjs';
import { users } from './users.mjs';
import { vitest } from './vitest.mjs';
import { verdicts } from './verdicts.mjs';
import { xks } from './xks.mjs';

// Node reads these certificates on every start, which takes longer than the rest of its startup
delete process.env.NODE_EXTRA_CA_CERTS;

const CLI = new URL('../../dist/cli/keyspan.cjs', import.meta.url).pathname;
const BARE = new URL('./bare.mjs', import.meta.url).pathname;
const root = mkdtempSync(join(tmpdir(), 'keyspan-bench-'));
const home = join(root, 'home');
let bareCount = 0;

const cliAt = (at, ...words) =>
  execFileSync(process.execPath, [CLI, ...words, '--home', at], { encoding: 'utf8' });
const cli = (...words) => cliAt(home, ...words);

// the daemons are detached, so a signal to this process does not reach them
process.once('exit', () => {
  for (const path of readdirSync(root, { recursive: true })) {
    if (basename(path) === 'daemon.json') cliAt(join(root, dirname(path)), 'down', '--delete');
  }
  rmSync(root, { recursive: true, force: true });
});
for (const signal of ['SIGINT', 'SIGTERM']) {
  process.once(signal, () => process.exit(128 + constants.signals[signal]));
}

function bare(mode, amount) {
  bareCount += 1;
  const directory = join(root, `bare-${bareCount}`);
  const words = [BARE, mode, directory, String(amount)];
  return JSON.parse(execFileSync(process.execPath, words, { encoding: 'utf8' }));
}

async function connect(entry, at = home) {
  const status = JSON.parse(cliAt(at, 'status', '--json'));
  const endpoints = status.endpoints.websocket;
  return await KeyspanClient.connect({
    endpoints: entry === undefined ? endpoints : [entry].flat().map((index) => endpoints[index]),
    ca: readFileSync(join(at, 'public', 'customerCA.crt'), 'utf8'),
    certificate: readFileSync(join(at, 'public', 'root.crt'), 'utf8'),
    privateKey: readFileSync(join(at, 'secrets', 'root.key'), 'utf8'),
  });
}

const newKey = async (client) => (await client.call('CreateKey', {})).result.KeyMetadata.KeyId;

/** Measures requests per second with `inflight` concurrent requests. */
async function rate(client, KeyId, { inflight, milliseconds }) {
  const Plaintext = Buffer.alloc(32, 7);
  const end = performance.now() + milliseconds;
  let count = 0;
  const send = async () => {
    while (performance.now() < end) {
      await client.call('Encrypt', { KeyId, Plaintext });
      count += 1;
    }
  };
  const start = performance.now();
  await Promise.all(Array.from({ length: inflight }, send));
  return (count * 1000) / (performance.now() - start);
}

const login = (directory) => run(process.execPath, [BARE, 'login', directory]);

/**
 * Starts `count` bare processes concurrently, each on a separate token, and returns the elapsed
 * milliseconds.
 */
async function bareLogins(count) {
  const directories = Array.from({ length: count }, (_, n) => join(root, `login-${n}`));
  for (const directory of directories) {
    if (!existsSync(directory)) execFileSync(process.execPath, [BARE, 'make', directory]);
  }
  const begin = performance.now();
  await Promise.all(directories.map(login));
  return performance.now() - begin;
}

const BENCHMARKS = {
  /** Encrypt of 32 bytes over WSS with 64 in flight, compared with a bare loop on one core. */
  async encrypt() {
    const client = await connect();
    const KeyId = await newKey(client);
    await rate(client, KeyId, { inflight: 64, milliseconds: 2000 });
    const rounds = [];
    for (let i = 0; i < 5; i += 1) {
      const reference = bare('encrypt', 1500).perSecond;
      const value = await rate(client, KeyId, { inflight: 64, milliseconds: 3000 });
      rounds.push({ value, reference, ratio: value / reference });
    }
    await client[Symbol.asyncDispose]();
    return middle('encrypt', 'operations/s', rounds);
  },

  /** The same through the tunnel, compared with a direct connection. */
  async tunnel() {
    const clientDir = join(root, 'client');
    const principal = 'arn:aws:iam::123456789012:root';
    cli('cert', 'issue', '--principal', principal, '--out', clientDir, '--json');
    const direct = await connect();
    const tunnelled = await KeyspanClient.connect({ clientDir });
    const KeyId = await newKey(direct);
    const measure = (client) => rate(client, KeyId, { inflight: 64, milliseconds: 3000 });
    await measure(direct);
    await measure(tunnelled);
    const rounds = [];
    for (let i = 0; i < 5; i += 1) {
      const reference = await measure(direct);
      const value = await measure(tunnelled);
      rounds.push({ value, reference, ratio: value / reference });
    }
    await Promise.all([direct.close(), tunnelled.close()]);
    return middle('tunnel', 'operations/s', rounds);
  },

  /** The latency that a single Encrypt adds to the bare call, in milliseconds. */
  async latency() {
    const client = await connect();
    const KeyId = await newKey(client);
    const Plaintext = Buffer.alloc(32, 7);
    const reference = bare('encrypt', 1000).medianUs / 1000;
    const samples = [];
    for (let i = 0; i < 3000; i += 1) {
      const before = performance.now();
      await client.call('Encrypt', { KeyId, Plaintext });
      if (i >= 500) samples.push(performance.now() - before);
    }
    await client[Symbol.asyncDispose]();
    const value = median(samples);
    const above = value - reference;
    return { name: 'latency', unit: 'ms', value, reference, ratio: value / reference, above };
  },

  /** CreateKey on three HSMs, compared with one bare C_GenerateKey of a token key. */
  async create() {
    const client = await connect();
    const rounds = [];
    for (let round = 0; round < 3; round += 1) {
      const reference = bare('create', 60).medianMs;
      const samples = [];
      for (let i = 0; i < 60; i += 1) {
        const before = performance.now();
        await newKey(client);
        samples.push(performance.now() - before);
      }
      const value = median(samples);
      rounds.push({ value, reference, ratio: value / reference });
    }
    await client[Symbol.asyncDispose]();
    return middle('create', 'ms', rounds);
  },

  /**
   * `up --detach` on an existing home, compared with three bare processes that load the module and
   * log in.
   */
  async start() {
    const rounds = [];
    for (let i = 0; i < 5; i += 1) {
      const reference = await bareLogins(3);
      cli('down');
      const start = performance.now();
      cli('up', '--detach');
      const value = performance.now() - start;
      rounds.push({ value, reference, ratio: value / reference });
    }
    return middle('start', 'ms', rounds);
  },
};

BENCHMARKS.run = () => runs({ root, program: CLI });
BENCHMARKS.first = () => firstEncrypt({ root, program: CLI });
BENCHMARKS.verdicts = () => verdicts({ root, program: CLI });
BENCHMARKS.drill = () => drill({ root, program: CLI });
BENCHMARKS.snapshot = () => snapshots({ program: CLI });
BENCHMARKS.ceremony = () => ceremonies({ root, cli: cliAt, bareLogins });
BENCHMARKS.clusters = () => clusters({ root, cli: cliAt, bareLogins });
BENCHMARKS.subnets = () => subnets({ root, cli: cliAt });
BENCHMARKS.logs = () => logs({ root, cli: cliAt, connect: (at) => connect(undefined, at), newKey });
BENCHMARKS.recovery = () =>
  recovery({ root, cli: cliAt, connect: (at) => connect(undefined, at), newKey });
BENCHMARKS.failover = () => failover({ root: home, connect, newKey });

const credentials = () => JSON.parse(cli('credentials', '--json'));
BENCHMARKS.cli = () => cliCommands({ home, connect, credentials });
const status = () => JSON.parse(cli('status', '--json'));
const env = () => JSON.parse(cli('env', '--json'));
BENCHMARKS.http = () => http({ env });
BENCHMARKS.https = () => https({ env, ca: join(home, 'public', 'customerCA.crt') });
BENCHMARKS.policies = () => policies({ root, cli, env });
BENCHMARKS.pkcs11 = () => pkcs11({ root, status, credentials });
BENCHMARKS['pkcs11-port'] = () => pkcs11Port({ root, cli: cliAt });
BENCHMARKS['ml-kem'] = async () => mlKem({ env });
BENCHMARKS.jce = () => jce({ root, home });
BENCHMARKS.softhsm = () => softhsm({ root, cli: cliAt, program: CLI });
BENCHMARKS['drill-calls'] = () => drillCalls({ root, cli: cliAt });
BENCHMARKS.redirect = () => redirect({ root, cli: cliAt });
BENCHMARKS['key-stores'] = () =>
  keyStores({ root, cli: cliAt, connect: (at) => connect(undefined, at), rate });
BENCHMARKS.xks = () => xks({ root, cli: cliAt, client: (at) => connect(undefined, at) });
BENCHMARKS.s3 = () => s3({ root, cli: cliAt });
BENCHMARKS.sign = () => signatures({ root, connect, credentials });
BENCHMARKS['kms-sign'] = () => kmsSignatures({ root, connect, env });
BENCHMARKS.console = () => openConsole({ cli, connect, newKey, rate });
BENCHMARKS['create-rsa'] = () => rsaKeys({ root, connect });

/** These take minutes, so they run only when requested by name. */
const LONG = {
  's3-list': () => s3Listing({ root, cli: cliAt }),
  's3-memory': () => s3Memory({ root, cli: cliAt }),
  keys: () => manyKeys({ root, cli: cliAt }),
  flush: () => flush({ root, cli: cliAt, connect: (at) => connect(undefined, at) }),
  scale: () => scale({ root, cli: cliAt, connect: (at) => connect(undefined, at) }),
  growth: () => growth({ root, cli: cliAt, connect: (at) => connect(undefined, at) }),
  manifest: () => manifest({ root, cli: cliAt, connect: (at) => connect(undefined, at) }),
  users: () => users({ root, cli: cliAt, connect: (at) => connect(undefined, at) }),
  'console-scale': () =>
    busyConsole({ root, cli: cliAt, connect: (at) => connect(undefined, at), rate }),
  'aws-sdk': () => awsSdk({ root }),
  cold: () => cold({ root, program: CLI }),
  idle: () => idle({ root, program: CLI }),
  pytest: () => pytest({ root, program: CLI }),
  'drill-suite': () => drillSuite({ root, program: CLI }),
  vitest: () => vitest({ root }),
  archive: () => archive({ root }),
  install: () => install({ root, cli: cliAt }),
  machines: () => runScenario('figures'),
  soak: () => soak({ root: home, connect, status }),
};
const ALL = { ...BENCHMARKS, ...LONG };

const words = process.argv.slice(2);
const json = words.includes('--json');
const names = words.filter((word) => word !== '--json');
const unknown = names.filter((name) => !(name in ALL));
if (unknown.length > 0) {
  process.stderr.write(
    `Unknown benchmark ${unknown.join(', ')}. Choose from: ${Object.keys(ALL).join(', ')}.\n`,
  );
  process.exit(252);
}

const text = ({ name, unit, value, reference, ratio, above, undisturbed, failed }) =>
  `${name.padEnd(13)} ${value.toFixed(2).padStart(10)} ${unit.padEnd(12)} ` +
  `reference ${reference.toFixed(3).padStart(10)}   ratio ${ratio.toFixed(3)}` +
  (above === undefined ? '' : `   above ${above.toFixed(3)} ms`) +
  (failed === undefined ? '' : `   undisturbed ${undisturbed.toFixed(0)} ms, ${failed} failed`);

cli('up', '--detach');
for (const name of names.length > 0 ? names : Object.keys(BENCHMARKS)) {
  const timeoutMs = (name in LONG ? 120 : 20) * 60_000;
  const figures = await withDeadline(`The benchmark ${name}`, timeoutMs, ALL[name]);
  for (const figure of [figures].flat()) {
    process.stdout.write(
      `${json ? JSON.stringify(figure) : (figure.lines?.join('\n') ?? text(figure))}\n`,
    );
    if (figure.problems?.length > 0) process.exitCode = 1;
  }
}
