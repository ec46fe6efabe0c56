// Scenarios that encrypt, sign and hash.
import { CKM, CKU } from '../../../../src/core/pkcs11.js';
import { data, handle, LENGTH_QUERY, mechanism, named, NULL, number } from './arguments.js';
import { output, result, template, word } from './arguments.js';
import type { Argument, Handle, Parameter } from './arguments.js';
import { chooseKey, type Family } from './keys.js';
import { createObject, objectHandle, search, touchObject } from './objects.js';
import type { Random } from './random.js';
import type { Call, Script } from './script.js';
import { USER_PIN } from './tokens.js';

export interface Operation {
  readonly type: number;
  readonly verb: 'Encrypt' | 'Sign' | 'Digest';
  readonly family?: Family;
  readonly parameter?: (random: Random) => Parameter;
  /** the lengths of input that it accepts */
  readonly lengths?: readonly number[];
  readonly isRandomized?: boolean;
}

const ANY_LENGTH = [0, 1, 16, 20, 32, 33, 100, 1_000];
const BLOCKS = [16, 32, 48, 160];
const RESULT_BYTES = 1_100;
const iv = (bytes: number) => (random: Random) => random.bytes(bytes);
export const oaep = (): Parameter => [CKM.SHA_1, 1, 1, null, 0];

function gcm(random: Random): Parameter {
  const nonce = random.pick([
    random.bytes(12),
    random.bytes(12),
    Buffer.alloc(12),
    random.bytes(60),
  ]);
  const aad = random.pick([null, random.bytes(0), random.bytes(20)]);
  const tagBits = random.pick([128, 128, 96, 32]);
  return [nonce, nonce.length, random.pick([0, 96]), aad, aad?.length ?? 0, tagBits];
}

const ctr = (random: Random): Parameter => [random.pick([128, 32, 3]), random.below(99), 0];

const group = (common: Omit<Operation, 'type'>, ...types: number[]): Operation[] =>
  types.map((type) => ({ ...common, type }));
const cipher = (family: Family, type: number, more: Partial<Operation>): Operation => ({
  verb: 'Encrypt',
  family,
  type,
  ...more,
});

/** the mechanism, its hash, the hash's mask function, and the hash's length */
const PSS = [
  [CKM.RSA_PKCS_PSS, CKM.SHA256, 2, 32],
  [CKM.SHA1_RSA_PKCS_PSS, CKM.SHA_1, 1, 20],
  [CKM.SHA224_RSA_PKCS_PSS, CKM.SHA224, 5, 28],
  [CKM.SHA256_RSA_PKCS_PSS, CKM.SHA256, 2, 32],
  [CKM.SHA384_RSA_PKCS_PSS, CKM.SHA384, 3, 48],
  [CKM.SHA512_RSA_PKCS_PSS, CKM.SHA512, 4, 64],
] as const;

/** The numbers are MD5, single DES, DSA and others that Keyspan has no names for. */
export const OPERATIONS: readonly Operation[] = [
  ...group({ verb: 'Digest' }, 0x210, CKM.SHA_1, CKM.SHA224, CKM.SHA256, CKM.SHA384, CKM.SHA512),
  ...group({ verb: 'Sign', family: 'generic' }, 0x211, 0x221, 0x256, 0x251, 0x261, 0x271),
  ...group({ verb: 'Sign', family: 'aes' }, CKM.AES_CMAC),
  ...group({ verb: 'Sign', family: 'des3' }, 0x138),
  ...group({ verb: 'Sign', family: 'rsa' }, 0x5, 0x6, 0x46, 0x40, 0x41, 0x42),
  ...group({ verb: 'Sign', family: 'rsa', lengths: [20, 51] }, CKM.RSA_PKCS, CKM.RSA_X_509),
  ...group({ verb: 'Sign', family: 'edwards' }, CKM.EDDSA),
  ...group({ verb: 'Sign', family: 'ec', lengths: [20, 32, 64], isRandomized: true }, CKM.ECDSA),
  ...group({ verb: 'Sign', family: 'dsa', lengths: [20], isRandomized: true }, 0x11),
  ...group({ verb: 'Sign', family: 'dsa', isRandomized: true }, 0x12, 0x13, 0x14, 0x15, 0x16),
  ...PSS.flatMap(([type, hash, mgf, bytes]) => {
    const parameter = (random: Random): Parameter => [hash, mgf, random.pick([0, 8, 20])];
    const lengths = [bytes];
    return group({ verb: 'Sign', family: 'rsa', parameter, lengths, isRandomized: true }, type);
  }),
  cipher('aes', CKM.AES_ECB, { lengths: BLOCKS }),
  cipher('aes', CKM.AES_CBC, { lengths: BLOCKS, parameter: iv(16) }),
  cipher('aes', CKM.AES_CBC_PAD, { parameter: iv(16) }),
  cipher('aes', CKM.AES_CTR, { parameter: ctr }),
  cipher('aes', CKM.AES_GCM, { parameter: gcm }),
  cipher('des', 0x121, { lengths: BLOCKS }),
  cipher('des', 0x122, { lengths: BLOCKS, parameter: iv(8) }),
  cipher('des', 0x125, { parameter: iv(8) }),
  cipher('des3', CKM.DES3_ECB, { lengths: BLOCKS }),
  cipher('des3', CKM.DES3_CBC, { lengths: BLOCKS, parameter: iv(8) }),
  cipher('des3', CKM.DES3_CBC_PAD, { parameter: iv(8) }),
  cipher('rsa', CKM.RSA_X_509, { lengths: [20, 63] }),
  cipher('rsa', CKM.RSA_PKCS, { lengths: [1, 32], isRandomized: true }),
  cipher('rsa', CKM.RSA_PKCS_OAEP, { lengths: [1, 20], parameter: oaep, isRandomized: true }),
];

const DETERMINISTIC = OPERATIONS.filter(({ isRandomized }) => !isRandomized);

/** An operation with its keys and parameter. */
export interface Use {
  readonly operation: Operation;
  readonly mechanism: Argument;
  readonly publicKey: Handle;
  readonly privateKey: Handle;
}

function prepare(script: Script, operation: Operation, needsPin = false): Use {
  const { random } = script;
  const { type, family, parameter } = operation;
  const use = { operation, mechanism: mechanism(type, parameter?.(random)) };
  if (!family) return { ...use, publicKey: 0, privateKey: 0 };
  const key = chooseKey(random, family);
  const flags = needsPin ? named({ ALWAYS_AUTHENTICATE: true }) : [];
  const privateKey = createObject(script, [...key.privateKey, ...flags]);
  const isSecret = key.publicKey === key.privateKey;
  const publicKey = isSecret ? privateKey : createObject(script, key.publicKey);
  return { ...use, publicKey, privateKey };
}

function start(script: Script, use: Use, verb: string = use.operation.verb): void {
  const key = verb === 'Sign' || verb === 'Decrypt' ? use.privateKey : use.publicKey;
  const keys = verb === 'Digest' ? [] : [objectHandle(script, key)];
  script.inSession(`C_${verb}Init`, use.mechanism, ...keys);
}

const chooseInput = ({ random }: Script, { operation }: Use): Buffer =>
  random.bytes(random.pick(operation.lengths ?? ANY_LENGTH));

/** Makes a call with a result, perhaps after a length query or with too short a buffer. */
export function fetchResult(script: Script, name: string, args: Argument[], into: Argument): Call {
  const { random } = script;
  if (random.chance(30)) script.inSession(name, ...args, LENGTH_QUERY);
  if (random.chance(8)) script.inSession(name, ...args, { text: 'x4 [ v4 ]' });
  return script.inSession(name, ...args, into);
}

function confirmPin(script: Script): void {
  script.inSession('C_Login', number(CKU.CONTEXT_SPECIFIC), data(USER_PIN));
}

/** Encrypts and decrypts, or signs and verifies, in one part each. */
export function roundTrip(script: Script, use: Use, afterInit?: (script: Script) => void): void {
  const { verb, type, isRandomized } = use.operation;
  const input = data(chooseInput(script, use));
  start(script, use);
  if (verb === 'Sign') afterInit?.(script);
  const into = output(0, RESULT_BYTES, isRandomized ? 'X' : 'O');
  script.proves(type, fetchResult(script, `C_${verb}`, [input], into));
  if (verb === 'Sign') {
    start(script, use, 'Verify');
    script.inSession('C_Verify', input, result(0));
  } else if (verb === 'Encrypt') {
    start(script, use, 'Decrypt');
    afterInit?.(script);
    const call = fetchResult(script, 'C_Decrypt', [result(0)], output(1, RESULT_BYTES));
    call.mayHaveBadPadding = type === CKM.RSA_PKCS && call.followsMistake;
  }
}

function inParts(script: Script, use: Use): void {
  const { random } = script;
  const { verb, isRandomized } = use.operation;
  const input = chooseInput(script, use);
  const cut = random.below(input.length + 1);
  const parts = [input.subarray(0, cut), input.subarray(cut)].map(data);
  const into = (buffer: number): Argument => output(buffer, RESULT_BYTES, isRandomized ? 'X' : 'O');
  start(script, use);
  for (const [i, part] of parts.entries()) {
    if (verb === 'Encrypt') fetchResult(script, 'C_EncryptUpdate', [part], into(i + 1));
    else script.inSession(`C_${verb}Update`, part);
  }
  if (verb === 'Digest' && random.chance(40)) {
    const key = createObject(script, chooseKey(random, 'aes').privateKey);
    script.inSession('C_DigestKey', objectHandle(script, key));
  }
  fetchResult(script, `C_${verb}Final`, [], into(0));
  if (verb === 'Sign') {
    start(script, use, 'Verify');
    for (const part of parts) script.inSession('C_VerifyUpdate', part);
    script.inSession('C_VerifyFinal', result(0));
  } else if (verb === 'Encrypt') {
    start(script, use, 'Decrypt');
    for (const buffer of [1, 2, 0])
      fetchResult(script, 'C_DecryptUpdate', [result(buffer)], into(3));
    fetchResult(script, 'C_DecryptFinal', [], into(3));
  }
}

export function perform(script: Script, operation: Operation): void {
  const { random } = script;
  const needsPin = ['rsa', 'ec'].includes(operation.family ?? '') && random.chance(15);
  const use = prepare(script, operation, needsPin);
  roundTrip(script, use, needsPin && random.chance(80) ? confirmPin : undefined);
  if (random.chance(operation.family === 'rsa' && operation.lengths ? 10 : 60))
    inParts(script, use);
}

/** Ends a key or its use from another session, while an operation has only been started. */
function interfere(script: Script, { privateKey }: Use): void {
  const { random, mainSession } = script;
  const inMain = (name: string, ...args: Argument[]): unknown =>
    script.call(name, handle(mainSession), ...args);
  const forbid = template(named({ SIGN: false }));
  const logOutAndIn = (): void => {
    inMain('C_Logout');
    script.carefully(() => inMain('C_Login', number(CKU.USER), data(USER_PIN)));
  };
  random.pick([
    () => inMain('C_DestroyObject', handle(privateKey)),
    () => inMain('C_SetAttributeValue', handle(privateKey), forbid),
    () => script.inSession('C_FindObjectsInit', { text: `${NULL} n0` }),
    () => touchObject(script, privateKey),
    logOutAndIn,
  ])();
}

/** Repeats an operation until the module holds its Init back and goes directly to the HSM. */
export function repeat(script: Script): void {
  const { random } = script;
  const operation = random.pick(OPERATIONS.filter(({ family }) => family !== 'des'));
  const needsPin = operation.family === 'rsa' && random.chance(20);
  const use = script.carefully(() => prepare(script, operation, needsPin));
  const user = script.carefully(() => script.openSession());
  const owner = script.session;
  const afterInit = needsPin ? confirmPin : undefined;
  script.session = user;
  script.carefully(() => {
    for (let i = 0; i < 10; i += 1) roundTrip(script, use, afterInit);
  });
  for (let i = 0; i < 3; i += 1) roundTrip(script, use, afterInit);
  // an operation cannot be repeated on another HSM once its key is gone
  if (!script.isDurable) {
    start(script, use);
    if (random.chance(20)) script.carefully(() => script.call('C_CloseSession', handle(owner)));
    else interfere(script, use);
    const into = output(0, RESULT_BYTES, operation.isRandomized ? 'X' : 'O');
    script.inSession(`C_${operation.verb}`, data(chooseInput(script, use)), into);
    roundTrip(script, use, afterInit);
  }
  script.carefully(() => script.call('C_CloseSession', handle(user)));
}

/** Makes the calls of two operations in any order. */
export function mixCalls(script: Script): void {
  const { random } = script;
  const uses = [0, 1].map(() => prepare(script, random.pick(DETERMINISTIC)));
  // RSA signatures are deterministic, but encryption with the same mechanism is not
  const kind = uses.some(({ operation }) => operation.type === CKM.RSA_PKCS) ? 'X' : 'O';
  for (let i = 0; i < 12; i += 1) {
    const use = random.pick(uses);
    const verb = random.pick([use.operation.verb, 'Decrypt', 'Verify', use.operation.verb]);
    const input = data(chooseInput(script, use));
    const into = output(0, RESULT_BYTES, kind);
    const last = verb === 'Verify' ? input : into;
    const isCipher = verb === 'Encrypt' || verb === 'Decrypt';
    random.pick([
      () => start(script, use, verb),
      () => start(script, use, verb),
      () => script.inSession(`C_${verb}`, input, last),
      () => script.inSession(`C_${verb}Update`, input, ...(isCipher ? [into] : [])),
      () => script.inSession(`C_${verb}Final`, last),
      () => search(script),
    ])();
  }
}

/** More data than fits into one frame between the daemon and an HSM. */
export function processLargeData(script: Script): void {
  const { random } = script;
  const bytes = random.pick([70_000, 1_100_000, 2_500_000]);
  const input = { text: `z${bytes.toString(16)} ${word(bytes)}` };
  const types: number[] = [CKM.AES_GCM, CKM.AES_CBC_PAD, CKM.SHA256, CKM.SHA256_HMAC];
  const use = prepare(script, random.pick(OPERATIONS.filter(({ type }) => types.includes(type))));
  start(script, use);
  fetchResult(script, `C_${use.operation.verb}`, [input], output(0, bytes + 32));
  if (use.operation.verb === 'Encrypt') {
    start(script, use, 'Decrypt');
    script.inSession('C_Decrypt', result(0), output(1, bytes + 32));
  }
  script.inSession('C_GenerateRandom', { text: `x${bytes.toString(16)} ${word(bytes)}` });
}

/** A valid use of AES and ECDSA, with enough repetitions for the direct path. */
export function useOwnKeys(script: Script): void {
  for (const type of [CKM.AES_GCM, CKM.ECDSA]) {
    const use = prepare(script, OPERATIONS.find((one) => one.type === type) as Operation);
    for (let i = script.random.below(20); i >= 0; i -= 1) roundTrip(script, use);
    script.inSession('C_DestroyObject', handle(use.privateKey));
  }
}
