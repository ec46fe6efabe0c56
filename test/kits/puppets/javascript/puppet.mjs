// Each test does with `keyspan/testing` what scenarios.ts tells it to.
// Usage: puppet.mjs LIBRARY [WORKERS]. Without WORKERS, it joins the surrounding installation.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { connect } from 'node:net';
import { createInterface } from 'node:readline';
import { parseArgs } from 'node:util';

const [library, workers] = process.argv.slice(2);
const { connectKeyspan, shareKeyspan } = await import(library);

const describe = ({ endpoint, region, credentials }) =>
  [endpoint, region, credentials.accessKeyId, credentials.secretAccessKey].join(' ');
const describeToken = ({ module, label, slot, pin }) => [module, label, slot, pin].join(' ');
const seconds = async (date) => (await date).getTime() / 1000;

const listVerbs = (keyspan) => ({
  aws: () => describe(keyspan.aws),
  'default-key': () => process.env.AWS_ACCESS_KEY_ID,
  account: async () => describe((await keyspan.account()).aws),
  pkcs11: () => describeToken(keyspan.pkcs11),
  token: async () => describeToken(await keyspan.token()),
  seed: (path) => keyspan.seed(path),
  snapshot: async () => (await keyspan.snapshot()).id,
  restore: (id) => keyspan.restore({ id }),
  'restore-after-test': () => keyspan.restoreAfterTest(),
  hsm: async (name, action) =>
    action === 'state' ? (await keyspan.hsm(name).status()).state : keyspan.hsm(name)[action](),
  now: () => seconds(keyspan.clock.now()),
  advance: (days) => seconds(keyspan.clock.advance(`${days}d`)),
  set: (time) => seconds(keyspan.clock.set(new Date(time * 1000))),
  reset: () => seconds(keyspan.clock.reset()),
  fault: (kind, name, error, times) => keyspan.fault({ [kind]: name, error, times: Number(times) }),
  fired: async () => (await keyspan.faults()).reduce((sum, { fired }) => sum + fired, 0),
  'clear-faults': () => keyspan.clearFaults(),
});

async function obey(keyspan) {
  const socket = connect(Number(process.env.PUPPET_PORT), '127.0.0.1');
  for await (const line of createInterface(socket)) {
    if (line === 'fail') {
      process.stdout.write(`${await keyspan.refusals()}\n`);
      process.exitCode = 1;
      break;
    }
    const [verb, ...words] = line.split(' ');
    const answer = Promise.resolve(listVerbs(keyspan)[verb](...words));
    socket.write(`${await answer.catch(({ code, message }) => `${code}: ${message}`)}\n`);
  }
  socket.destroy();
}

if (workers === undefined) {
  const installation = await connectKeyspan();
  for (let number = 0; number < Number(process.env.PUPPET_TESTS); number += 1) {
    const keyspan = await installation.beginTest(`obeys ${number}`);
    await obey(keyspan);
    await keyspan.stop();
  }
} else {
  const { values } = parseArgs({
    args: process.env.PUPPET_OPTIONS.split(' '),
    options: { hsms: { type: 'string' }, token: { type: 'string' }, seed: { type: 'string' } },
  });
  const release = await shareKeyspan({ ...values, hsms: Number(values.hsms) });
  const run = () => spawn(process.execPath, process.argv.slice(1, 3), { stdio: 'inherit' });
  const ends = await Promise.all(Array.from({ length: workers }, () => once(run(), 'exit')));
  process.exitCode = Math.max(...ends.map(([code]) => code));
  await release();
}
