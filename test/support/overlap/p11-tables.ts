// The operations of PKCS #11 programs, for both profiles.
import { CKA, CKM } from '../../../src/core/pkcs11.js';
import { QueryError } from '../aws/query-client.js';
import { template } from '../pkcs11/p11-fixture.js';
import {
  change,
  read,
  sequence,
  type Operation,
  type Place,
  type Step,
  type Table,
} from './operations.js';
import type { P11Scene, Program } from './p11-scene.js';
import { RESTORE } from './saved-states.js';

type P11Operation = Operation<P11Scene>;
type ProgramName = keyof P11Scene['programs'];

/** Gives the calls of a program that has exited an error code, like any other refusal. */
async function unlessExited({ client }: Program, calls: Promise<unknown>): Promise<unknown> {
  try {
    return await calls;
  } catch (error) {
    throw client.ended ? new QueryError('exited', 'the program has exited') : error;
  }
}

/** A call in a session that no other operation uses. */
const inProgram =
  (
    name: ProgramName,
    call: (program: Program, session: number) => Promise<unknown>,
  ): Step<P11Scene> =>
  ({ programs }, place) =>
    unlessExited(programs[name], call(programs[name], programs[name].sessions[place]));

const generate = (name: ProgramName, isToken = true): P11Operation =>
  change(
    `${name} generates a ${isToken ? 'token' : 'session'} key`,
    inProgram(name, (program, session) => program.generateKey(session, { isToken })),
  );

const count = async ({ client }: Program, session: number): Promise<number> =>
  (await client.find(session)).length;

/** A search is three calls, and a logout between them ends it. */
const SEARCH_CONFLICTS = { conflicts: ['CKR_OPERATION_NOT_INITIALIZED'] };

/** One search waits for the other, so that its read is queued. */
function searchInTwoThreads(name: ProgramName): P11Operation {
  const search = ({ programs }: P11Scene, place: Place): Promise<unknown> => {
    const program = programs[name];
    const sessions = [program.sessions[place], program.sessions[place + 2]];
    const searches = sessions.map((session) => count(program, session));
    return unlessExited(program, Promise.all(searches));
  };
  return { ...change(`two threads of ${name} search`, search, SEARCH_CONFLICTS), isReadOnly: true };
}

const SEARCH: P11Operation = read('main searches', inProgram('main', count));
const LOG_OUT: P11Operation = change(
  'main logs out',
  inProgram('main', ({ client }, session) => client.logout(session)),
);
const LOG_IN: P11Operation = change('guest logs in', ({ programs: { guest }, pin }, place) =>
  guest.client.login(guest.sessions[place], pin),
);
const FINALIZE: P11Operation = change(
  'main finalizes',
  inProgram('main', ({ client }) => client.call('C_Finalize', [])),
);
const SESSION_KEY = generate('main', false);
const MAIN_SEARCHES = searchInTwoThreads('main');
const GUEST_SEARCHES = searchInTwoThreads('guest');
const NEW_KEY: P11Operation = change('cloudhsm-cli generates a key', (scene) =>
  scene.generateWithCli('new'),
);
const NEW_KEY_AND_LOGOUT = sequence(NEW_KEY, LOG_OUT);
const NEW_KEY_AND_LOGIN = sequence(NEW_KEY, LOG_IN);

export const SEARCHES: Table<P11Scene> = {
  name: 'searches and logins',
  /** so that the next search must read a key from an HSM */
  prepare: (scene) => scene.generateWithCli('recent'),
  operations: [
    MAIN_SEARCHES,
    GUEST_SEARCHES,
    NEW_KEY_AND_LOGOUT,
    NEW_KEY_AND_LOGIN,
    sequence(
      NEW_KEY,
      change('main exits', ({ programs }) => programs.main.client.close()),
    ),
  ],
  regressions: [
    [MAIN_SEARCHES, NEW_KEY_AND_LOGOUT, 'answer to HSM object-find #1'],
    [GUEST_SEARCHES, NEW_KEY_AND_LOGIN, 'answer to HSM object-find #1'],
  ],
};

export const ONE_PROGRAM: Table<P11Scene> = {
  name: 'the threads of one program',
  operations: [
    generate('main'),
    SESSION_KEY,
    LOG_OUT,
    FINALIZE,
    change(
      'main closes its sessions',
      inProgram('main', ({ client, slot }) => client.call('C_CloseAllSessions', [slot])),
    ),
    SEARCH,
  ],
  regressions: [[SESSION_KEY, LOG_OUT, 'answer to HSM key-generate #1']],
};

const ECB = { type: CKM.AES_ECB, parameter: undefined };
const BLOCK = Buffer.alloc(16);

export const ONE_KEY: Table<P11Scene> = {
  name: 'one key in two programs',
  operations: [
    change(
      'other destroys it',
      inProgram('other', ({ client, key }, session) => client.destroy(session, key)),
    ),
    change('main renames it', ({ programs: { main } }, place) =>
      main.client.setAttributes(
        main.sessions[place],
        main.key,
        template({ [CKA.LABEL]: `name-${place}` }),
      ),
    ),
    change(
      'main copies it',
      inProgram('main', ({ client, key }, session) =>
        client.copy(session, key, template({ [CKA.TOKEN]: true })),
      ),
    ),
    {
      ...sequence(
        change(
          'C_EncryptInit',
          inProgram('main', ({ client, key }, session) =>
            client.call('C_EncryptInit', [session, ECB, key]),
          ),
        ),
        change(
          'C_Encrypt',
          inProgram('main', ({ client }, session) =>
            client.call('C_Encrypt', [session, BLOCK, BLOCK.length]),
          ),
        ),
      ),
      isReadOnly: true,
    },
    SEARCH,
    RESTORE,
  ],
};

const setPin = (name: ProgramName): P11Operation =>
  change(
    `${name} changes the PIN`,
    ({ programs, pin, newPins }, place) => {
      const { client, sessions } = programs[name];
      return client.call('C_SetPIN', [
        sessions[place],
        Buffer.from(pin),
        Buffer.from(newPins[place]),
      ]);
    },
    // after another program's change, the `cloudhsm` profile would report the end of the login
    { conflicts: ['CKR_PIN_INCORRECT'] },
  );

export function createPinTable(...more: readonly P11Operation[]): Table<P11Scene> {
  return {
    name: 'the PIN',
    operations: [setPin('main'), setPin('other'), LOG_IN, generate('other'), ...more],
  };
}
