// Measures the PKCS #11 bridge against a stock `p11-kit server` in front of one SoftHSM2 token. The
// same applications call both through p11-kit-client.so. The bridge is also measured through
// Keyspan's native module.
import { once } from 'node:events';
import { existsSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { provideArtifact } from '../../dist/native-files/lookup.js';
import { loadModuleProfile } from '../../dist/hsm/token/softhsm.js';
import { execFileSync, run, spawn, waitFor } from './deadlines.mjs';
import { median, middle } from './figures.mjs';

const CLIENT = new URL('./pkcs11-client.mjs', import.meta.url).pathname;
const [SO_PIN, USER_PIN] = ['12345678', '87654321'];
const APPLICATIONS = 8;
const ROUND_MS = 2_000;
const WARM_MS = 6_000;
const ROUNDS = 5;
const OBJECTS = { few: 20, many: 2_000 };

/** Finds the client module of the p11-kit on the PATH. */
function clientModule() {
  const program = execFileSync('which', ['p11-kit'], { encoding: 'utf8' }).trim();
  const places = [join(dirname(program), '../lib/pkcs11'), '/usr/lib64/pkcs11'];
  for (const name of readdirSync('/usr/lib')) places.push(`/usr/lib/${name}/pkcs11`);
  const found = places.map((place) => join(place, 'p11-kit-client.so')).find(existsSync);
  if (!found) throw new Error('p11-kit-client.so is missing: install p11-kit-modules');
  return found;
}

/** Starts a stock p11-kit server on a separate token. */
async function stockServer(root) {
  const directory = join(root, 'stock');
  mkdirSync(join(directory, 'tokens'), { recursive: true });
  const configuration = join(directory, 'softhsm2.conf');
  writeFileSync(
    configuration,
    `directories.tokendir = ${join(directory, 'tokens')}\nobjectstore.backend = file\n`,
  );
  const env = { ...process.env, SOFTHSM2_CONF: configuration };
  const pins = ['--so-pin', SO_PIN, '--pin', USER_PIN];
  execFileSync('softhsm2-util', ['--init-token', '--free', '--label', 'stock', ...pins], { env });
  const socket = join(directory, 'socket');
  const provider = ['--provider', loadModuleProfile().library];
  const words = ['server', '--foreground', '--name', socket, ...provider, 'pkcs11:'];
  const server = spawn('p11-kit', words, { env, stdio: 'ignore' });
  await once(server, 'spawn');
  await waitFor('the socket of p11-kit server', () => {
    if (server.exitCode !== null) throw new Error(`p11-kit server exited with ${server.exitCode}.`);
    return existsSync(socket);
  });
  const end = () => server.kill();
  return { address: `unix:path=${socket}`, pin: USER_PIN, end };
}

/**
 * Runs `count` concurrent instances of the application in one mode. They log in one at a time and
 * then start together, because SoftHSM2 rewrites the token file on login, which makes a concurrent
 * login fail.
 */
async function ask(server, mode, amount, count = 1) {
  const env = {
    ...process.env,
    P11_KIT_SERVER_ADDRESS: server.address,
    KEYSPAN_PKCS11_SOCKET: server.socket,
  };
  const words = [CLIENT, server.module ?? clientModule(), server.pin, mode, String(amount)];
  const options = { env, encoding: 'utf8' };
  const all = [];
  try {
    while (all.length < count) {
      const application = run(process.execPath, words, options);
      all.push(application);
      await Promise.race([once(application.child.stdout, 'data'), application]);
    }
  } finally {
    for (const { child } of all) child.stdin.end();
  }
  return (await Promise.all(all)).map(({ stdout }) => JSON.parse(stdout));
}

const sum = (figures) => figures.reduce((all, { perSecond }) => all + perSecond, 0);

/** Measures both servers in each round and returns the median round. */
async function compare({ ours, stock }, about) {
  const { name, unit, mode, count = 1, read, reference: other = mode } = about;
  const rounds = [];
  for (let round = 0; round < ROUNDS; round += 1) {
    const reference = read(await ask(stock, other, ROUND_MS, count));
    const value = read(await ask(ours, mode, ROUND_MS, count));
    rounds.push({ value, reference, ratio: value / reference });
  }
  return middle(name, unit, rounds);
}

const microseconds = ([{ medianUs }]) => medianUs;

/** Adds `objects` more objects and returns the median search time in microseconds. */
async function searchTime(server, objects) {
  await ask(server, 'fill', objects);
  const rounds = [];
  for (let round = 0; round < ROUNDS; round += 1) {
    rounds.push(microseconds(await ask(server, 'find', ROUND_MS)));
  }
  return median(rounds);
}

/** @param context `root`; `status()`; `credentials()` */
export async function pkcs11({ root, status, credentials }) {
  const stock = await stockServer(root);
  const { username, password } = credentials().cryptoUser;
  const socket = status().endpoints.pkcs11;
  const ours = { address: `unix:path=${socket}`, socket, pin: `${username}:${password}` };
  const own = { ...ours, module: await provideArtifact('module') };
  try {
    await Promise.all([ask(ours, 'make', 0), ask(stock, 'make', 0)]);
    // warm up, so that the daemon's caches are filled and V8 has optimized its code
    for (const mode of ['info', 'rsa', 'ec']) await ask(ours, mode, WARM_MS);
    const both = { ours, stock };
    const [perSecond, us] = ['calls/s', 'us'];
    // p11-kit-client.so supports AES-GCM from version 0.25
    const cipher = await ask(stock, 'gcm', 1).then(
      () => 'gcm',
      () => 'ecb',
    );
    const figures = [
      { name: 'p11 rsa x8', unit: perSecond, mode: 'rsa', count: APPLICATIONS, read: sum },
      { name: 'p11 ecdsa', unit: perSecond, mode: 'ec', read: sum },
      { name: 'p11 info', unit: perSecond, mode: 'info', read: sum },
      { name: 'p11 connect', unit: us, mode: 'connect', read: microseconds },
      { name: 'p11 login', unit: us, mode: 'login', read: microseconds },
    ];
    const ownFigures = [
      { name: 'module rsa x8', unit: perSecond, mode: 'rsa', count: APPLICATIONS, read: sum },
      { name: 'module ecdsa', unit: perSecond, mode: 'ec', read: sum },
      { name: 'module info', unit: perSecond, mode: 'info', read: sum },
      { name: 'module gcm', unit: perSecond, mode: 'gcm', reference: cipher, read: sum },
    ];
    const results = [];
    for (const figure of figures) results.push(await compare(both, figure));
    for (const figure of ownFigures) results.push(await compare({ ours: own, stock }, figure));
    const few = await searchTime(ours, OBJECTS.few);
    const many = await searchTime(ours, OBJECTS.many);
    const find = { value: many, reference: few, ratio: many / few };
    return [...results, { name: 'p11 find', unit: us, ...find }];
  } finally {
    stock.end();
  }
}
