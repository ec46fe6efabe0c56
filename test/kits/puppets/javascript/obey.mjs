// Does with an object of `keyspan/testing` what scenarios.ts says.
import { connect } from 'node:net';
import { createInterface } from 'node:readline';
import { parseArgs } from 'node:util';

const describe = ({ endpoint, region, credentials }) =>
  [endpoint, region, credentials.accessKeyId, credentials.secretAccessKey].join(' ');
const describeToken = ({ module, label, slot, pin }) => [module, label, slot, pin].join(' ');
const describeRequest = ({ action, key, encryptionContext, caller, error }) =>
  [action, key, encryptionContext.tenant, caller, error].map((word) => word ?? '-').join(' ');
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
  fault: (kind, name, error, ...[times, mark]) =>
    keyspan.fault({ [kind]: name, error, times: Number(times), optional: mark === 'optional' }),
  fired: async () => (await keyspan.faults()).reduce((sum, { fired }) => sum + fired, 0),
  requests: async () => (await keyspan.requests()).map(describeRequest).join(),
  'clear-faults': () => keyspan.clearFaults(),
});

/** @returns how the test ends: `pass`, `fail` or `skip` */
export async function obey(keyspan) {
  const socket = connect(Number(process.env.PUPPET_PORT), '127.0.0.1');
  for await (const line of createInterface(socket)) {
    if (line === 'fail' || line === 'skip') {
      socket.destroy();
      return line;
    }
    const [verb, ...words] = line.split(' ');
    const answer = Promise.resolve(listVerbs(keyspan)[verb](...words));
    socket.write(`${await answer.catch(({ code, message }) => `${code}: ${message}`)}\n`);
  }
  socket.destroy();
  return 'pass';
}

/** The options of the command line in PUPPET_OPTIONS, as the library takes them. */
export function readOptions() {
  const { values } = parseArgs({
    args: process.env.PUPPET_OPTIONS.split(' ').filter(Boolean),
    options: { hsms: { type: 'string' }, token: { type: 'string' }, seed: { type: 'string' } },
  });
  return { ...values, ...(values.hsms && { hsms: Number(values.hsms) }) };
}
