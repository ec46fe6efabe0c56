// Measures the `softhsm` profile against the default profile, and against SoftHSM2 loaded into the
// application itself.
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { LIMITS } from '../../dist/core/limits.js';
import { CKM } from '../../dist/core/pkcs11.js';
import { Tracer } from '../../dist/pkcs11/trace/tracer.js';
import { loadModuleProfile } from '../../dist/hsm/token/softhsm.js';
import { execFileSync, run, spawn } from './deadlines.mjs';
import { middle } from './figures.mjs';

const CLIENT = new URL('./pkcs11-client.mjs', import.meta.url).pathname;
const PIN = '1234';
const ROUNDS = 5;
const ROUND_MS = 800;
const WARM_MS = 2_000;
const TOKENS = { few: 2, many: 200 };
const OBJECTS = 20;
const IDLE_SIGNATURES = 200_000;

/** Runs the benchmark's application in one mode, with the module and PIN of `variables`. */
export async function ask(variables, mode, amount = ROUND_MS) {
  const { KEYSPAN_PKCS11_MODULE: module, KEYSPAN_P11_PIN: pin } = variables;
  const env = { ...process.env, ...variables };
  const application = run(process.execPath, [CLIENT, module, pin, mode, String(amount)], { env });
  application.child.stdin.end();
  return JSON.parse((await application).stdout);
}

/** Initializes a token of SoftHSM2 itself. */
export function bareToken(directory) {
  mkdirSync(join(directory, 'tokens'), { recursive: true });
  const variables = {
    SOFTHSM2_CONF: join(directory, 'softhsm2.conf'),
    KEYSPAN_PKCS11_MODULE: loadModuleProfile().library,
    KEYSPAN_P11_PIN: PIN,
  };
  writeFileSync(variables.SOFTHSM2_CONF, `directories.tokendir = ${join(directory, 'tokens')}\n`);
  const words = ['--init-token', '--free', '--label', 'bare', '--so-pin', PIN, '--pin', PIN];
  execFileSync('softhsm2-util', words, { env: { ...process.env, ...variables } });
  return variables;
}

/** Takes each measurement once per round. The order alternates, so that none is always first. */
export async function measure(measurements, count = ROUNDS) {
  const rounds = [];
  for (let at = 0; at < count; at += 1) {
    const entries = Object.entries(measurements);
    const round = {};
    for (const [name, take] of at % 2 ? entries.toReversed() : entries) round[name] = await take();
    rounds.push(round);
  }
  return rounds;
}

/** The median ratio of two of the rounds' measurements. */
export function compare(name, unit, rounds, [measured, against]) {
  const pairs = rounds.map(({ [measured]: value, [against]: reference }) => ({
    value,
    reference,
    ratio: value / reference,
  }));
  return middle(name, unit, pairs);
}

export const rate = (variables, mode) => async () => (await ask(variables, mode)).perSecond;

async function operation(name, mode, { token, standard, bare }) {
  for (const one of [token, standard]) await ask(one, mode, WARM_MS);
  const rounds = await measure({
    token: rate(token, mode),
    standard: rate(standard, mode),
    bare: rate(bare, mode),
  });
  return [
    compare(`token ${name}`, 'calls/s', rounds, ['token', 'standard']),
    compare(`${name} vs bare`, 'calls/s', rounds, ['token', 'bare']),
  ];
}

async function search(few, many) {
  for (const one of [few, many]) {
    await ask(one, 'fill', OBJECTS);
    await ask(one, 'find', WARM_MS);
  }
  const time = (variables) => async () => (await ask(variables, 'find')).medianUs;
  const rounds = await measure({ few: time(few), many: time(many) });
  return compare('token search', 'us', rounds, ['many', 'few']);
}

async function start(program) {
  const time = (options) => () => {
    const begin = performance.now();
    execFileSync(process.execPath, [program, 'run', ...options, '--', 'true']);
    return performance.now() - begin;
  };
  const rounds = await measure({ plain: time([]), token: time(['--token', `test:${PIN}`]) });
  return compare('run --token', 'ms', rounds, ['token', 'plain']);
}

/** The microseconds that the tracer spends on the two calls of a signature, without a reader. */
export function timeIdleTracer(signatures) {
  // the tracer only logs its errors, and the time of a failure would be no result
  const log = {
    error({ err }) {
      throw err;
    },
  };
  const tracer = new Tracer({ revokeDirectUse() {}, events: {}, log });
  const application = { softHsm: {} };
  const init = { call: 'C_SignInit', args: [1, { type: CKM.ECDSA }, 2] };
  const sign = { call: 'C_Sign', args: [1, Buffer.alloc(32), 64] };
  const signature = Buffer.alloc(64);
  const begin = performance.now();
  for (let at = 0; at < signatures; at += 1) {
    tracer.observe(application, init, { values: [] });
    tracer.observe(application, sign, { values: [signature] });
  }
  return ((performance.now() - begin) * 1_000) / signatures;
}

/** The tracer cannot be switched off, so this compares its time with that of a whole signature. */
async function idleTracer(variables) {
  const observe = () => timeIdleTracer(IDLE_SIGNATURES);
  const whole = async () => (await ask(variables, 'ec')).medianUs;
  return compare('trace idle', 'us', await measure({ observe, whole }), ['observe', 'whole']);
}

/** Compares an installation that has, and then had, a reader with an equal one that never had. */
async function tracing(program, { traced, untraced }) {
  await ask(traced, 'ec', WARM_MS);
  const words = [program, 'pkcs11', 'trace', '--home', traced.KEYSPAN_HOME];
  const reader = spawn(process.execPath, words, { stdio: ['ignore', 'pipe', 'ignore'] });
  const ended = once(reader, 'exit');
  let hasRead = false;
  reader.stdout.on('data', () => (hasRead = true));
  const both = { traced: rate(traced, 'ec'), untraced: rate(untraced, 'ec') };
  await ask(traced, 'ec');
  const during = await measure(both, 3);
  reader.kill();
  await ended;
  if (!hasRead) throw new Error('keyspan pkcs11 trace printed nothing.');
  await pause(LIMITS.p11_trace_idle_ms + 1_000);
  return [
    compare('trace on', 'calls/s', during, ['traced', 'untraced']),
    compare('trace ended', 'calls/s', await measure(both), ['traced', 'untraced']),
  ];
}

/** @param context `root`: a directory; `cli(home, ...words)`; `program`: the path of the CLI */
export async function softhsm({ root, cli, program }) {
  const starting = await start(program);
  const homes = [];
  const open = (tokens) => {
    const home = join(root, `softhsm-${tokens}`);
    const options = Array.from({ length: tokens }, (_, at) => ['--token', `token-${at}:${PIN}`]);
    cli(home, 'up', '--detach', '--ephemeral', '--port', '0', ...options.flat());
    homes.push(home);
    return JSON.parse(cli(home, 'env', '--json'));
  };
  try {
    const [standard, few, many] = [0, TOKENS.few, TOKENS.many].map(open);
    const bare = bareToken(join(root, 'softhsm-bare'));
    for (const one of [standard, few, many, bare]) await ask(one, 'make');
    return [
      ...(await operation('ecdsa', 'ec', { token: few, standard, bare })),
      ...(await operation('gcm', 'gcm', { token: few, standard, bare })),
      starting,
      await search(few, many),
      await idleTracer(few),
      ...(await tracing(program, { traced: many, untraced: few })),
    ];
  } finally {
    for (const home of homes) cli(home, 'down');
  }
}
