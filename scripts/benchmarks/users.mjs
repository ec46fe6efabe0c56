// Measures logins and key searches with 1,024 users and 5,000 keys against 10 users and 50 keys.
// Everything is created on one HSM and then copied to the other two, because creating users on
// three HSMs would hash each password three times.
import { join } from 'node:path';
import { waitFor } from './deadlines.mjs';
import { median } from './figures.mjs';

const MANY = { home: 'users-many', users: 1_024, keys: 5_000 };
const FEW = { home: 'users-few', users: 10, keys: 50 };
const HSMS = 3;
const IN_FLIGHT = 32;
const LOOK_MS = 100;
const PATIENCE_MS = 120_000;
/** samples per measurement, alternating between the two installations */
const SAMPLES = 61;
const PASSWORD = 'password-of-all';

const formatUsername = (index) => `user_${index}`;
const formatLabel = (index) => `key-${index}`;

/** Runs `step` concurrently for each number below `count`. */
async function each(count, step) {
  let begun = 0;
  const lane = async () => {
    while (begun < count) await step(begun++);
  };
  await Promise.all(Array.from({ length: Math.min(count, IN_FLIGHT) }, lane));
}

async function makeUsers(client, credentials, wanted) {
  const { username, password } = credentials.admin;
  const admin = await client.session({ username, password, role: 'admin' });
  const missing = wanted - (await admin.listUsers()).length;
  const options = { timeoutMs: PATIENCE_MS };
  await each(missing, async (index) => {
    const user = { username: formatUsername(index), role: 'crypto-user', password: PASSWORD };
    await admin.createUser(user, options);
  });
  await admin.logout();
  return missing;
}

async function makeKeys(client, count) {
  const session = await client.session({ username: formatUsername(0), password: PASSWORD });
  const spec = { type: 'aes', length: 32 };
  await each(count, (index) => session.generateKey({ spec, key: { label: formatLabel(index) } }));
  await session.logout();
}

async function whole(cli, home) {
  const isWhole = () => {
    const { cluster } = JSON.parse(cli(home, 'status', '--json'));
    const active = cluster.hsms.filter(({ state }) => state === 'ACTIVE').length;
    return active === HSMS;
  };
  await waitFor('all HSMs to be active', isWhole, { everyMs: LOOK_MS });
}

async function install({ root, cli, connect }, { home: name, users, keys }) {
  const home = join(root, name);
  cli(home, 'up', '--detach', '--hsms', '1');
  const client = await connect(home);
  const credentials = JSON.parse(cli(home, 'credentials', '--json'));
  const made = await makeUsers(client, credentials, users);
  await makeKeys(client, keys);
  await client[Symbol.asyncDispose]();
  for (let count = 1; count < HSMS; count += 1) cli(home, 'hsm', 'add');
  await whole(cli, home);
  return { home, made, keys, client: await connect(home) };
}

async function timed(work) {
  const begin = performance.now();
  await work();
  return performance.now() - begin;
}

/** Alternates between the two installations so that background load affects both equally. */
async function compare(name, { many, few }, measure) {
  const rounds = [];
  for (let sample = 0; sample < SAMPLES; sample += 1) {
    rounds.push({
      reference: await measure(few, sample),
      value: await measure(many, sample),
    });
  }
  const reference = median(rounds.map((round) => round.reference));
  const value = median(rounds.map((round) => round.value));
  return { name, unit: 'ms', value, reference, ratio: value / reference };
}

const timeLogin = async ({ client, made }, sample) => {
  let session;
  const user = { username: formatUsername(sample % made), password: PASSWORD };
  const ms = await timed(async () => {
    session = await client.session(user);
  });
  await session.logout();
  return ms;
};

const timeFind = async (session, keys, sample, verbose) => {
  const label = formatLabel(Math.floor((sample * keys) / SAMPLES));
  return await timed(async () => {
    const found = await session.find({ filter: { attributes: { label } }, verbose });
    if (found.total !== 1) throw new Error(`${found.total} keys have the label ${label}`);
  });
};

/** @param context `root`; `cli(home, …words)`; `connect(home)` */
export async function users(context) {
  const { root, cli } = context;
  try {
    const few = await install(context, FEW);
    const many = await install(context, MANY);
    const both = { many, few };
    // the first login after an HSM starts runs the slow password hash; later logins are fast
    for (const one of [few, many]) {
      await each(Math.min(SAMPLES, one.made), (index) => timeLogin(one, index));
    }
    const figures = [await compare('login', both, timeLogin)];
    for (const one of [few, many]) {
      one.session = await one.client.session({ username: formatUsername(0), password: PASSWORD });
    }
    for (const [name, verbose] of [
      ['find', false],
      ['find, verbose', true],
    ]) {
      figures.push(
        await compare(name, both, ({ session, keys }, n) => timeFind(session, keys, n, verbose)),
      );
    }
    for (const { client } of [few, many]) await client[Symbol.asyncDispose]();
    return figures;
  } finally {
    for (const { home } of [FEW, MANY]) cli(join(root, home), 'down', '--delete', '--yes');
  }
}
