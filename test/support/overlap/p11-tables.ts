// The operations of PKCS #11 programs, for both profiles.
import { CKA, CKM, CKU } from '../../../src/core/pkcs11.js';
import { template } from '../pkcs11/p11-fixture.js';
import { change, read, sequence, valueOrCode, type Place, type Table } from './operations.js';
import {
  call,
  calling,
  inProgram,
  unlessExited,
  type P11Operation,
  type ProgramName,
} from './p11-calls.js';
import { describeKey, type P11Scene, type Program } from './p11-scene.js';
import { RESTORE } from './saved-states.js';

export const generate = (who: ProgramName, isToken = true): P11Operation => ({
  ...call(who, 'C_GenerateKey', ({ session }) => [
    session,
    { type: CKM.AES_KEY_GEN },
    describeKey({ isToken }),
  ]),
  name: `${who} generates a ${isToken ? 'token' : 'session'} key`,
});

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

const SEARCH = calling(
  ['C_FindObjectsInit', 'C_FindObjects', 'C_FindObjectsFinal'],
  read('main searches', inProgram('main', count)),
);
export const LOG_OUT = call('main', 'C_Logout', ({ session }) => [session]);
const LOG_IN = call('guest', 'C_Login', ({ session, scene }) => [
  session,
  CKU.USER,
  Buffer.from(scene.pin),
]);
export const LOG_IN_BY_NAME = call('guest', 'C_LoginUser', ({ session, scene }) => {
  const [name, password] = scene.pin.split(':');
  return [session, CKU.USER, Buffer.from(password), Buffer.from(name)];
});
const FINALIZE = call('main', 'C_Finalize', () => []);
const CLOSE_ALL = call('main', 'C_CloseAllSessions', ({ program }) => [program.slot]);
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
  operations: [generate('main'), SESSION_KEY, LOG_OUT, FINALIZE, CLOSE_ALL, SEARCH],
  regressions: [[SESSION_KEY, LOG_OUT, 'answer to HSM key-generate #1']],
};

export const ONE_SOFTHSM_PROGRAM: Table<P11Scene> = {
  ...ONE_PROGRAM,
  regressions: [[SEARCH, CLOSE_ALL, 'call of HSM partition-call #1']],
};

/** the sessions that operations have opened in this trial */
const opened: number[] = [];

export const SESSIONS: Table<P11Scene> = {
  name: 'the sessions of one program',
  prepare: async () => opened.splice(0),
  observe: ({ programs: { main } }) =>
    Promise.all(
      [...main.sessions, ...opened].map((session) =>
        valueOrCode(main.client.call('C_GetSessionInfo', [session]).then(([, state]) => state)),
      ),
    ),
  operations: [
    calling(
      ['C_OpenSession'],
      change(
        'main calls C_OpenSession',
        inProgram('main', async ({ client, slot }) => opened.push(await client.open(slot))),
      ),
    ),
    // closes the session that the other operation uses
    call('main', 'C_CloseSession', ({ program, place }) => [program.sessions[1 - place]]),
  ],
  against: [SESSION_KEY, LOG_OUT, CLOSE_ALL],
};

export const DESTROY_KEY = call('other', 'C_DestroyObject', ({ session, program }) => [
  session,
  program.key,
]);

const ECB = { type: CKM.AES_ECB, parameter: undefined };
const BLOCK = Buffer.alloc(16);

export const ONE_KEY: Table<P11Scene> = {
  name: 'one key in two programs',
  operations: [
    DESTROY_KEY,
    call('main', 'C_SetAttributeValue', ({ session, program, place }) => [
      session,
      program.key,
      template({ [CKA.LABEL]: `name-${place}` }),
    ]),
    call('main', 'C_CopyObject', ({ session, program }) => [
      session,
      program.key,
      template({ [CKA.TOKEN]: true }),
    ]),
    {
      ...sequence(
        call('main', 'C_EncryptInit', ({ session, program }) => [session, ECB, program.key]),
        call('main', 'C_Encrypt', ({ session }) => [session, BLOCK, BLOCK.length]),
      ),
      isReadOnly: true,
    },
    SEARCH,
    RESTORE,
  ],
};

export const setPin = (who: ProgramName): P11Operation => ({
  ...call(who, 'C_SetPIN', ({ session, scene, place }) => [
    session,
    Buffer.from(scene.pin),
    Buffer.from(scene.newPins[place]),
  ]),
  // after another program's change, the `cloudhsm` profile would report the end of the login
  conflicts: ['CKR_PIN_INCORRECT'],
});

export function createPinTable(...more: readonly P11Operation[]): Table<P11Scene> {
  return {
    name: 'the PIN',
    operations: [setPin('main'), setPin('other'), LOG_IN, generate('other'), ...more],
  };
}
