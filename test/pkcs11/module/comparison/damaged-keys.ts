// Scenarios with keys whose numbers are empty, zero or cut short. SoftHSM2 never checks them.
import { CKA, CKK, CKM, CKO } from '../../../../src/core/pkcs11.js';
import { data, handle, mechanism, named, newHandle, output } from './arguments.js';
import type { Attribute, Handle, Template } from './arguments.js';
import { chooseKey, KEY_PAIRS, type KeyPair, type PairFamily } from './keys.js';
import { createObject, newTemplate, READABLE } from './objects.js';
import { OPERATIONS, roundTrip } from './operations.js';
import type { Script } from './script.js';

const CKM_DSA = 0x11;
const DAMAGES: readonly ((bytes: Uint8Array) => Uint8Array)[] = [
  () => new Uint8Array(0),
  () => new Uint8Array(1),
  (bytes) => bytes.subarray(0, bytes.length >> 1),
];

function damage(script: Script, key: Template): Template {
  const { random } = script;
  const victim = random.pick(key.filter(([, value]) => value instanceof Uint8Array));
  const value = random.pick(DAMAGES)(victim[1] as Uint8Array);
  return key.map((one): Attribute => (one === victim ? [one[0], value] : one));
}

function agree(script: Script, family: PairFamily, { point }: KeyPair, key: Handle): void {
  const given =
    family === 'dh'
      ? mechanism(CKM.DH_PKCS_DERIVE, point)
      : mechanism(CKM.ECDH1_DERIVE, [1, 0, null, point.length, point]);
  const secret = newTemplate(
    script,
    named({ CLASS: CKO.SECRET_KEY, KEY_TYPE: CKK.GENERIC_SECRET }),
  );
  script.inSession('C_DeriveKey', given, handle(key), secret, newHandle(script.newHandle()));
}

export function useDamagedKey(script: Script): void {
  const { random } = script;
  const family = random.pick(Object.keys(KEY_PAIRS) as PairFamily[]);
  const pair = chooseKey(random, family);
  const isPrivate = random.chance(60);
  const flags: Template = [
    [CKA.DERIVE, true],
    ...random.pick([READABLE, named({ EXTRACTABLE: true, SENSITIVE: true })]),
  ];
  const secrets = isPrivate ? damage(script, pair.privateKey) : pair.privateKey;
  script.noteMistake();
  const privateKey = createObject(script, [...secrets, ...flags]);
  const publicKey = createObject(
    script,
    isPrivate ? pair.publicKey : damage(script, pair.publicKey),
  );
  const aes = createObject(script, [...chooseKey(random, 'aes').privateKey, ...READABLE]);
  const operations = OPERATIONS.filter((one) => one.family === family);
  if (operations.length > 0) {
    const operation = { ...random.pick(operations), isRandomized: true };
    const given = mechanism(operation.type, operation.parameter?.(random));
    roundTrip(script, { operation, mechanism: given, publicKey, privateKey });
  }
  if (family !== 'rsa' && family !== 'dsa') agree(script, family, pair, privateKey);
  const wrap = (type: number, wrapping: Handle, key: Handle): unknown =>
    script.inSession(
      'C_WrapKey',
      mechanism(type),
      handle(wrapping),
      handle(key),
      output(0, 1_000, 'X'),
    );
  wrap(CKM.AES_KEY_WRAP_PAD, aes, privateKey);
  if (family === 'rsa') wrap(CKM.RSA_PKCS, publicKey, aes);
}

/** The private value of this key cannot be read, so it is hard to tell that it is empty. */
export function signWithEmptyDsaKey(script: Script): void {
  const parts = KEY_PAIRS.dsa[0].privateKey.filter(([type]) => type !== CKA.VALUE);
  const key = createObject(script, [...parts, ...named({ VALUE: '', SENSITIVE: true })]);
  script.inSession('C_SignInit', mechanism(CKM_DSA), handle(key));
  script.inSession('C_Sign', data(script.random.bytes(20)), output(0, 100, 'X'));
}
