// Scenarios about the library, its slots and tokens, sessions, logins and PINs.
import { CKM, CKO, CKU } from '../../../../src/core/pkcs11.js';
import { data, handle, mechanism, named, newHandle, NULL, number } from './arguments.js';
import { oneOf, output, sized, word, type Argument, type Handle } from './arguments.js';
import { createObject, search, touchObject } from './objects.js';
import { READ_ONLY, READ_WRITE, type Script } from './script.js';

export const USER_PIN = '1234';
const SO_PIN = 'officer';
const PINS = [
  USER_PIN,
  USER_PIN,
  SO_PIN,
  SO_PIN,
  '123',
  'p\0ä:n',
  'x'.repeat(255),
  'x'.repeat(256),
];
const OS_LOCKING = '[ n0 n0 n0 n0 n2 n0 ]';

const label = (text: string): Argument =>
  oneOf(sized(Buffer.from(text.padEnd(32)).subarray(0, 32)).split(' ')[0] ?? '', NULL);

/** Compares only these ranges of a struct's bytes. */
const only =
  (...ranges: (readonly [from: number, to: number])[]) =>
  (results: string) =>
    results.replace(/=(\w*)/, (_, hex: string) =>
      ranges.map(([from, to]) => hex.padEnd(2 * to, '0').slice(2 * from, 2 * to)).join('/'),
    );

function logIn(script: Script, session: Handle, user: number, pin: string): void {
  script.call('C_Login', handle(session), number(user, 3, CKU.CONTEXT_SPECIFIC), data(pin));
}

function setUpToken(script: Script, slot: Handle, name: string): void {
  script.call('C_InitToken', handle(slot), data(SO_PIN), label(name));
  const session = script.openSession(READ_WRITE, slot);
  logIn(script, session, CKU.SO, SO_PIN);
  script.call('C_InitPIN', handle(session), data(USER_PIN));
  script.call('C_CloseSession', handle(session));
}

function logInMainSession(script: Script): void {
  script.openSession(READ_WRITE, script.slot, script.mainSession);
  logIn(script, script.mainSession, CKU.USER, USER_PIN);
}

const listTokens = ({ slot, otherSlot }: Script) =>
  [
    [slot, 'main'],
    [otherSlot, 'öther one'],
  ] as const;

/** Creates two tokens, and logs in to the first. */
export function begin(script: Script): void {
  script.call('C_Initialize', { text: OS_LOCKING });
  for (const [slot, name] of listTokens(script)) {
    script.call('slot', newHandle(slot), label(''));
    setUpToken(script, slot, name);
  }
  logInMainSession(script);
}

function describeToken(script: Script, slot: Handle): void {
  // the label, then the flags, counts and sizes
  const info = script.call('C_GetTokenInfo', handle(slot), oneOf('od0', NULL));
  info.mask = only([0, 32], [96, 184]);
}

function describeSession(script: Script, session: Handle): void {
  script.call('C_GetSessionInfo', handle(session), oneOf('o20', NULL)).mask = only([8, 32]);
}

export function listMechanisms(script: Script, capacity = 0x80): void {
  const buffer = `o${(capacity * 8).toString(16)}`;
  const list = oneOf(
    `${buffer} [ v${capacity.toString(16)} ]`,
    `${NULL} [ v0 ]`,
    `${buffer} ${NULL}`,
  );
  script.call('C_GetMechanismList', handle(script.slot), list);
}

export function describeLibrary(script: Script): void {
  const { random, freeSlot: free } = script;
  script.carefully(() => script.call('slot', newHandle(free), label('')));
  const slot = random.pick([script.slot, script.otherSlot, free]);
  script.call('C_GetInfo', oneOf('o58', NULL)).mask = only([0, 2], [40, 48]);
  const slots = random.pick([`${NULL} [ v0 ]`, 'x8 [ v1 ]', 'x8 [ v0 ]', 'x40 [ v8 ]']);
  script.call('C_GetSlotList', number(random.below(2)), oneOf(slots, `x40 ${NULL}`));
  script.call('C_GetSlotInfo', handle(slot), oneOf('o70', NULL)).mask = only([96, 104]);
  describeToken(script, slot);
  listMechanisms(script, random.pick([0, 3, 0x80]));
  for (const type of random.some([...Object.values(CKM), 0x10, 0x121, 0x2001], 12)) {
    script.call('C_GetMechanismInfo', handle(slot), number(type, -1), oneOf('o18', NULL));
  }
  script.call('C_WaitForSlotEvent', number(random.below(2)), oneOf('x8', NULL), oneOf(NULL, 'x8'));
  script.call('C_CloseSession', handle(script.openSession(READ_ONLY, free)));
  const length = random.pick([0, 1, 32, 5_000]);
  const buffer = `x${length.toString(16)} ${word(length)}`;
  script.inSession('C_GenerateRandom', oneOf(buffer, `${NULL} ${word(length)}`));
  script.inSession('C_SeedRandom', data(random.bytes(length)));
}

/** The functions that SoftHSM2 does not implement. */
export function callUnsupported(script: Script): void {
  const transform = [data('some data'), output(0, 64)];
  const init = [mechanism(CKM.RSA_PKCS), number(0)];
  const calls: [string, ...Argument[]][] = [
    ['C_GetOperationState', output(0, 64)],
    ['C_SetOperationState', data('state'), number(0), number(0)],
    ['C_SignRecoverInit', ...init],
    ['C_VerifyRecoverInit', ...init],
    ['C_SignRecover', ...transform],
    ['C_VerifyRecover', ...transform],
    ['C_DigestEncryptUpdate', ...transform],
    ['C_DecryptDigestUpdate', ...transform],
    ['C_SignEncryptUpdate', ...transform],
    ['C_DecryptVerifyUpdate', ...transform],
    ['C_GetFunctionStatus'],
    ['C_CancelFunction'],
  ];
  for (const call of script.random.some(calls, 8)) script.inSession(...call);
}

/** Sessions, logins, PINs and objects on the second token, in any order. */
export function manageSessions(script: Script): void {
  const { random, otherSlot: slot } = script;
  const sessions = [script.openSession(READ_WRITE, slot)];
  const pin = (): Argument => data(random.pick(PINS));
  const flags = (): number => random.pick([READ_ONLY, READ_WRITE, READ_WRITE]);
  const object = named({ CLASS: CKO.DATA, PRIVATE: random.chance(50), VALUE: 'value' });
  const { objects } = script;
  // SoftHSM2 lets a session use another token's handles, and Keyspan does not
  script.objects = [];
  const steps = [
    () => sessions.push(script.openSession(flags(), slot)),
    () => script.inSession('C_CloseSession'),
    () => logIn(script, script.session, CKU.USER, USER_PIN),
    () => logIn(script, script.session, CKU.SO, SO_PIN),
    () => logIn(script, script.session, random.below(3), random.pick(PINS)),
    () => script.inSession('C_Logout'),
    () => script.inSession('C_InitPIN', pin()),
    () => script.inSession('C_SetPIN', pin(), pin()),
    () => describeSession(script, script.session),
    () => describeSession(script, script.session),
    () => describeToken(script, slot),
    () => createObject(script, object),
    () => touchObject(script, random.pick([0, ...script.objects])),
    () => search(script),
  ];
  for (let i = 0; i < 25; i += 1) {
    script.session = random.pick(sessions.slice(-2));
    random.pick(steps)();
  }
  const reinitialize = (): unknown =>
    script.call(
      'C_InitToken',
      handle(slot),
      data(random.pick([SO_PIN, USER_PIN])),
      label('öther one'),
    );
  if (random.chance(20)) reinitialize();
  script.call('C_CloseAllSessions', handle(slot));
  describeSession(script, script.session);
  if (random.chance(30)) reinitialize();
  script.objects = objects;
}

const INITIALIZE_ARGUMENTS = [NULL, OS_LOCKING, '[ n0 n0 n0 n0 n0 n0 ]', '[ m m m m n3 n0 ]'];

/** Finalizes the library and starts again, as most test suites do between their cases. */
export function restart(script: Script): void {
  const { random } = script;
  script.call('C_Initialize', oneOf(NULL, '[ n0 n0 n0 n0 n2 b78 ]', '[ m n0 n0 n0 n0 n0 ]'));
  script.call('C_Finalize', oneOf(NULL, 'x8'));
  script.carefully(() => script.call('C_Finalize', { text: NULL }));
  random.pick([search, callUnsupported, () => describeSession(script, script.session)])(script);
  script.call('C_GetInfo', { text: NULL });
  script.call('C_Finalize', { text: 'x8' });
  script.call('C_Initialize', {
    text: random.pick(['[ n0 n0 n0 n0 n2 b78 ]', '[ m m n0 m n0 n0 ]']),
  });
  script.carefully(() => {
    script.call('C_Initialize', { text: random.pick(INITIALIZE_ARGUMENTS) });
    for (const [slot, name] of listTokens(script))
      script.call('slot', newHandle(slot), label(name));
    logInMainSession(script);
  });
  // SoftHSM2 numbers its handles from 1 again, so the old ones would name other things
  script.objects = [];
  script.call('forget', number(script.mainSession + 1));
  search(script);
}
