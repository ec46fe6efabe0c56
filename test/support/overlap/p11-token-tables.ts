// The operations on slots, tokens and PINs that only the `softhsm` profile has.
import { CKU } from '../../../src/core/pkcs11.js';
import { change, read, sequence, valueOrCode, type Table } from './operations.js';
import { call, calling, type P11Operation, type ProgramName } from './p11-calls.js';
import { SO_PIN, type P11Scene } from './p11-scene.js';
import { createPinTable, generate, setPin } from './p11-tables.js';

const changePin = (role: 'user' | 'so'): P11Operation =>
  change(
    `the operator changes the PIN as the ${role}`,
    ({ endpoints, serial, pin, newPins }, place) =>
      endpoints.operate('TokenChangePin', {
        serial,
        role,
        pin: role === 'so' ? SO_PIN : pin,
        newPin: newPins[place],
      }),
  );

export const TOKEN_PINS = createPinTable(changePin('user'), changePin('so'));

export const OFFICER: Table<P11Scene> = {
  name: 'the security officer',
  prepare: ({ programs: { guest } }) => guest.client.login(guest.sessions[0], SO_PIN, CKU.SO),
  operations: [
    call('guest', 'C_InitPIN', ({ session, scene, place }) => [
      session,
      Buffer.from(scene.newPins[place]),
    ]),
  ],
  against: [setPin('main'), call('guest', 'C_Logout', ({ session }) => [session])],
};

async function listTokens({ endpoints }: P11Scene): Promise<string[]> {
  const { tokens } = await endpoints.operate('TokenList');
  return tokens.map(({ label }: { label: string }) => label).sort();
}

export const REINITIALIZATION: Table<P11Scene> = {
  name: 'a token that is initialized again',
  prepare: ({ programs: { guest } }) => guest.client.call('C_CloseAllSessions', [guest.slot]),
  observe: listTokens,
  operations: [
    call('guest', 'C_InitToken', ({ program, place }) => [
      program.slot,
      Buffer.from(SO_PIN),
      `again-${place}`,
    ]),
  ],
  against: [generate('other'), setPin('main')],
};

/** the number of tokens in the scene's first state */
const FREE_SLOT = 1;

const fillFreeSlot = (who: ProgramName): P11Operation =>
  call(who, 'C_InitToken2', ({ place }) => [FREE_SLOT, Buffer.from(SO_PIN), `new-${place}`]);

/** the answer to the last count of each operation of a pair */
const counts = [0, 0];

const LIST_SLOTS: P11Operation = sequence(
  calling(
    ['C_GetSlotList'],
    read('main counts the slots', async ({ programs: { main } }, place) => {
      const [count] = await main.client.call('C_GetSlotList', [1, 0]);
      return (counts[place] = Number(count));
    }),
  ),
  read('fetches them', async ({ programs: { main } }, place) => {
    const [slots] = await main.client.call('C_GetSlotList', [1, counts[place]]);
    return typeof slots === 'number' ? 'the buffer is too small' : slots.length;
  }),
);
const MAIN_FILLS = fillFreeSlot('main');

export const SLOTS: Table<P11Scene> = {
  name: 'the free slot',
  observe: async (scene) => ({
    tokens: await listTokens(scene),
    inFreeSlot: await valueOrCode(
      scene.programs.main.client.call('C_GetTokenInfo', [FREE_SLOT]).then(([label]) => label),
    ),
  }),
  operations: [MAIN_FILLS, fillFreeSlot('other'), { ...LIST_SLOTS, isReadOnly: true }],
  regressions: [[MAIN_FILLS, MAIN_FILLS, 'answer to HSM partition-init #1']],
};
