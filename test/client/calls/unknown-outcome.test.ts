import { expect, test } from 'vitest';
import { makeTlsFiles } from '../../support/cryptography/tls-files.js';
import { World } from '../../support/daemon/client-methods.js';

const files = makeTlsFiles();
const UNKNOWN = { code: 'KeyspanOutcomeUnknown', cause: { code: 'HsmUserNotFound' } };
const REFUSED = { code: 'HsmUserNotFound' };

/** What becomes of the first attempt. */
const FATES = {
  'is refused': (_, { refuse }) => refuse('HsmUserNotFound'),
  'is throttled': (_, { refuse }) => refuse('ThrottlingException'),
  'times out': (_, { refuse }) => refuse('VaultTimeout'),
  'loses its connection': (_, { socket }) => socket.terminate(),
  'ends with the daemon'(world: World, { socket }) {
    void world.enter('logging in again');
    socket.terminate();
  },
};
const CALLS = {
  deleteUser: ({ session }) => session.deleteUser({ username: 'bob', role: 'crypto-user' }),
  deleteCustomKeyStore: ({ kms }) => kms.deleteCustomKeyStore({ CustomKeyStoreId: 'a' }),
  deleteAlias: ({ kms }) => kms.deleteAlias('alias/a'),
  find: ({ session }) => session.find(),
};

test('a change is in doubt if the daemon ends after the session has logged in again', async () => {
  const world = await World.start(files);
  await world.enter('logging in again');
  world.respond = (arrival) => {
    if (arrival.request.action === 'UserLogin') world.answer(arrival);
    else FATES['ends with the daemon'](world, arrival);
  };
  await expect(CALLS.deleteUser(world)).rejects.toMatchObject({ code: UNKNOWN.code });
});

test.each([
  ['deleteUser', 'is refused', REFUSED],
  ['deleteUser', 'is throttled', REFUSED],
  ['deleteUser', 'times out', UNKNOWN],
  ['deleteUser', 'loses its connection', UNKNOWN],
  ['deleteUser', 'ends with the daemon', UNKNOWN],
  ['deleteCustomKeyStore', 'ends with the daemon', UNKNOWN],
  ['deleteAlias', 'ends with the daemon', REFUSED],
  ['find', 'ends with the daemon', REFUSED],
])('if %s %s, a refusal is reported as %j', async (name, fate, outcome) => {
  const world = await World.start(files);
  let attempts = 0;
  world.respond = (arrival) => {
    if (arrival.request.action === 'UserLogin') return world.answer(arrival);
    attempts += 1;
    if (attempts === 1) FATES[fate](world, arrival);
    else arrival.refuse('HsmUserNotFound');
  };
  await expect(CALLS[name](world)).rejects.toMatchObject(outcome);
});
