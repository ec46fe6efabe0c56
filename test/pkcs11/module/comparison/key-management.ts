// Scenarios that generate, wrap and derive keys.
import { CKA, CKK, CKM, CKO } from '../../../../src/core/pkcs11.js';
import { buffers, handle, mechanism, named, newHandle, output, result } from './arguments.js';
import type { Handle, Parameter, Template } from './arguments.js';
import { chooseKey, type Family, type KeyPair } from './keys.js';
import { createObject, newTemplate, objectHandle, READABLE, readAttributes } from './objects.js';
import { fetchResult, oaep, OPERATIONS, roundTrip } from './operations.js';
import type { Random } from './random.js';
import type { Script } from './script.js';

type Scenario = (script: Script) => void;

const PRIME_BITS = 0x133;
/** attributes that do not depend on a key's value */
const PROPERTIES = [
  CKA.CLASS,
  CKA.KEY_TYPE,
  CKA.LOCAL,
  CKA.KEY_GEN_MECHANISM,
  CKA.PRIVATE,
  CKA.LABEL,
  CKA.SENSITIVE,
  CKA.ALWAYS_SENSITIVE,
  CKA.EXTRACTABLE,
  CKA.NEVER_EXTRACTABLE,
];

/** A generated key differs between the modules, so it only has to undo its own work. */
function tryGenerated(script: Script, family: Family, publicKey: Handle, privateKey: Handle): void {
  const { random } = script;
  const operations = OPERATIONS.filter((one) => one.family === family);
  script.carefully(() => {
    readAttributes(script, privateKey, PROPERTIES);
    if (operations.length === 0) return;
    const operation = { ...random.pick(operations), isRandomized: true };
    const given = mechanism(operation.type, operation.parameter?.(random));
    roundTrip(script, { operation, mechanism: given, publicKey, privateKey });
  });
}

const generateSecret = (type: number, family: Family) => (script: Script) => {
  const key = script.newHandle();
  const attributes = newTemplate(script, chooseKey(script.random, family).domain);
  script.proves(
    type,
    script.inSession('C_GenerateKey', mechanism(type), attributes, newHandle(key)),
  );
  tryGenerated(script, family, key, key);
};

const generatePair = (type: number, family: Family) => (script: Script) => {
  const keys = [script.newHandle(), script.newHandle()] as const;
  const { domain } = chooseKey(script.random, family);
  const templates = [domain, named({ SIGN: true })].map((one) => newTemplate(script, one));
  const args = [mechanism(type), ...templates, ...keys.map(newHandle)];
  script.proves(type, script.inSession('C_GenerateKeyPair', ...args));
  tryGenerated(script, family, ...keys);
};

/** Finding primes is too slow to do often. */
export function generateParameters(script: Script): void {
  for (const [type, bits] of [
    [0x2000, 1_024],
    [0x2001, 512],
  ] as const) {
    const object = script.newHandle();
    const args = [mechanism(type), newTemplate(script, [[PRIME_BITS, bits]]), newHandle(object)];
    script.proves(type, script.inSession('C_GenerateKey', ...args));
    readAttributes(script, object, [CKA.CLASS, CKA.KEY_TYPE, CKA.LOCAL, PRIME_BITS]);
  }
}

function readValue(script: Script, key: Handle): void {
  const types = [CKA.VALUE, CKA.CHECK_VALUE, CKA.PRIVATE_EXPONENT, ...PROPERTIES];
  const wanted = buffers(types.map((type) => [type, 200]));
  script.inSession('C_GetAttributeValue', handle(key), wanted);
}

const wrap =
  (type: number, family: Family, parameter?: (random: Random) => Parameter) => (script: Script) => {
    const { random } = script;
    const wrapper = chooseKey(random, family);
    const limits = random.chance(20) ? named({ KEY_TYPE: CKK.AES, SENSITIVE: false }) : [];
    const wrapping = createObject(script, [...wrapper.publicKey, [CKA.WRAP_TEMPLATE, limits]]);
    const unwrapping = createObject(script, [...wrapper.privateKey, [CKA.UNWRAP_TEMPLATE, limits]]);
    const others: Family[] =
      family === 'rsa' ? [] : ['generic', 'rsa', 'ec', 'dsa', 'dh', 'edwards'];
    const { privateKey } = chooseKey(random, random.pick(['aes', 'aes', 'des3', ...others]));
    const key = createObject(script, [...privateKey, ...READABLE]);
    const given = mechanism(type, parameter?.(random));
    const args = [given, objectHandle(script, wrapping), objectHandle(script, key)];
    const into = output(0, 1_000, family === 'rsa' ? 'X' : 'O');
    script.proves(type, fetchResult(script, 'C_WrapKey', args, into));
    const copy = script.newHandle();
    const attributes = newTemplate(script, [...privateKey.slice(0, 2), ...READABLE]);
    const source = [given, objectHandle(script, unwrapping), result(0)];
    script.inSession('C_UnwrapKey', ...source, attributes, newHandle(copy));
    readValue(script, copy);
  };

const DERIVED: readonly Template[] = [
  named({ KEY_TYPE: CKK.GENERIC_SECRET, VALUE_LEN: 20 }),
  named({ KEY_TYPE: CKK.GENERIC_SECRET }),
  named({ KEY_TYPE: CKK.AES, VALUE_LEN: 16 }),
  named({ KEY_TYPE: CKK.DES3 }),
];

const derive =
  (type: number, family: Family, parameter: (random: Random, key: KeyPair) => Parameter) =>
  (script: Script) => {
    const { random } = script;
    const key = chooseKey(random, family);
    const base = createObject(script, [...key.privateKey, [CKA.DERIVE, true]]);
    const derived = script.newHandle();
    const attributes = [...named({ CLASS: CKO.SECRET_KEY }), ...random.pick(DERIVED), ...READABLE];
    const source = [mechanism(type, parameter(random, key)), objectHandle(script, base)];
    const args = [...source, newTemplate(script, attributes), newHandle(derived)];
    script.proves(type, script.inSession('C_DeriveKey', ...args));
    readValue(script, derived);
  };

const ecdh = (_: Random, { point }: KeyPair): Parameter => [1, 0, null, point.length, point];
/** @param ivWords the size of the IV in the struct */
const encrypted = (ivWords: number) => (random: Random) => [
  ...Array.from({ length: ivWords }, () => random.below(1_000_000)),
  random.bytes(32),
  32,
];

export const KEY_SCENARIOS: readonly Scenario[] = [
  generateSecret(CKM.AES_KEY_GEN, 'aes'),
  generateSecret(CKM.GENERIC_SECRET_KEY_GEN, 'generic'),
  generateSecret(0x120, 'des'),
  generateSecret(0x130, 'des3'),
  generateSecret(CKM.DES3_KEY_GEN, 'des3'),
  generatePair(CKM.RSA_PKCS_KEY_PAIR_GEN, 'rsa'),
  generatePair(0x10, 'dsa'),
  generatePair(0x20, 'dh'),
  generatePair(CKM.EC_KEY_PAIR_GEN, 'ec'),
  generatePair(CKM.EC_EDWARDS_KEY_PAIR_GEN, 'edwards'),
  generatePair(CKM.EC_EDWARDS_KEY_PAIR_GEN, 'montgomery'),
  wrap(CKM.AES_KEY_WRAP, 'aes'),
  wrap(CKM.AES_KEY_WRAP_PAD, 'aes'),
  wrap(CKM.AES_CBC, 'aes', (random) => random.bytes(16)),
  wrap(CKM.RSA_PKCS, 'rsa'),
  wrap(CKM.RSA_PKCS_OAEP, 'rsa', oaep),
  derive(CKM.DH_PKCS_DERIVE, 'dh', (_, { point }) => point),
  derive(CKM.ECDH1_DERIVE, 'ec', ecdh),
  derive(CKM.ECDH1_DERIVE, 'montgomery', ecdh),
  derive(0x1100, 'des', encrypted(0)),
  derive(0x1101, 'des', encrypted(1)),
  derive(0x1102, 'des3', encrypted(0)),
  derive(0x1103, 'des3', encrypted(1)),
  derive(CKM.AES_ECB_ENCRYPT_DATA, 'aes', encrypted(0)),
  derive(CKM.AES_CBC_ENCRYPT_DATA, 'aes', encrypted(2)),
];
