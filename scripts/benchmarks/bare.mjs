// The reference measurement: an in-process loop that calls the PKCS #11 module directly, without
// Keyspan. Run it as a separate process: bare.mjs MODE DIRECTORY [MILLISECONDS]
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import pkcs11 from 'pkcs11js';
import { loadModuleProfile } from '../../dist/hsm/token/softhsm.js';

const SO_PIN = '12345678';
const USER_PIN = '87654321';

export function open(directory, make) {
  mkdirSync(join(directory, 'tokens'), { recursive: true });
  const configuration = join(directory, 'softhsm2.conf');
  writeFileSync(
    configuration,
    `directories.tokendir = ${join(directory, 'tokens')}\nobjectstore.backend = file\n`,
  );
  process.env.SOFTHSM2_CONF = configuration;
  const module = new pkcs11.PKCS11();
  module.load(loadModuleProfile().library);
  module.C_Initialize({ flags: pkcs11.CKF_OS_LOCKING_OK });
  const [slot] = module.C_GetSlotList(true);
  if (make) {
    module.C_InitToken(slot, SO_PIN, 'bare'.padEnd(32));
    const [made] = module.C_GetSlotList(true);
    const officer = module.C_OpenSession(made, pkcs11.CKF_RW_SESSION | pkcs11.CKF_SERIAL_SESSION);
    module.C_Login(officer, pkcs11.CKU_SO, SO_PIN);
    module.C_InitPIN(officer, USER_PIN);
    module.C_Logout(officer);
    module.C_CloseSession(officer);
  }
  const [token] = module.C_GetSlotList(true);
  const session = module.C_OpenSession(token, pkcs11.CKF_RW_SESSION | pkcs11.CKF_SERIAL_SESSION);
  module.C_Login(session, pkcs11.CKU_USER, USER_PIN);
  return { module, session };
}

function generate({ module, session }, onToken) {
  return module.C_GenerateKey(session, { mechanism: pkcs11.CKM_AES_KEY_GEN }, [
    { type: pkcs11.CKA_TOKEN, value: onToken },
    { type: pkcs11.CKA_PRIVATE, value: true },
    { type: pkcs11.CKA_VALUE_LEN, value: 32 },
    { type: pkcs11.CKA_ENCRYPT, value: true },
    { type: pkcs11.CKA_DECRYPT, value: true },
  ]);
}

/**
 * Measures the latency (microseconds) and rate of C_EncryptInit plus C_Encrypt on 32 bytes with a
 * session key.
 */
function encryptLoop(token, milliseconds) {
  const { module, session } = token;
  const key = generate(token, false);
  const [plaintext, iv, aad] = [Buffer.alloc(32, 7), Buffer.alloc(12, 1), Buffer.alloc(64, 2)];
  const sealed = Buffer.alloc(48);
  const parameter = { type: pkcs11.CK_PARAMS_AES_GCM_v240, iv, aad, ivBits: 96, tagBits: 128 };
  const mechanism = { mechanism: pkcs11.CKM_AES_GCM, parameter };
  const samples = [];
  const start = performance.now();
  let count = 0;
  while (performance.now() - start < milliseconds) {
    const before = performance.now();
    for (let i = 0; i < 100; i += 1) {
      module.C_EncryptInit(session, mechanism, key);
      module.C_Encrypt(session, plaintext, sealed);
    }
    samples.push((performance.now() - before) * 10);
    count += 100;
  }
  const perSecond = (count * 1000) / (performance.now() - start);
  samples.sort((a, b) => a - b);
  return { perSecond, medianUs: samples[samples.length >> 1] };
}

/** Measures the milliseconds needed to generate one token key. */
function createLoop(token, count) {
  const samples = [];
  for (let i = 0; i < count; i += 1) {
    const before = performance.now();
    generate(token, true);
    samples.push(performance.now() - before);
  }
  samples.sort((a, b) => a - b);
  return { medianMs: samples[samples.length >> 1] };
}

const P256 = Buffer.from('06082a8648ce3d030107', 'hex');

/** The key generation and signing mechanisms for each key type. */
const PAIRS = {
  rsa: {
    make: pkcs11.CKM_RSA_PKCS_KEY_PAIR_GEN,
    parameters: [
      { type: pkcs11.CKA_MODULUS_BITS, value: 2_048 },
      { type: pkcs11.CKA_PUBLIC_EXPONENT, value: Buffer.of(1, 0, 1) },
    ],
    sign: pkcs11.CKM_SHA256_RSA_PKCS,
  },
  ec: {
    make: pkcs11.CKM_EC_KEY_PAIR_GEN,
    parameters: [{ type: pkcs11.CKA_EC_PARAMS, value: P256 }],
    sign: pkcs11.CKM_ECDSA,
  },
};

const generatePair = ({ module, session }, { make, parameters }, onToken = false) =>
  module.C_GenerateKeyPair(
    session,
    { mechanism: make },
    [{ type: pkcs11.CKA_TOKEN, value: false }, ...parameters],
    [
      { type: pkcs11.CKA_TOKEN, value: onToken },
      { type: pkcs11.CKA_PRIVATE, value: true },
      { type: pkcs11.CKA_SIGN, value: true },
    ],
  ).privateKey;

/** Measures the rate of C_SignInit plus C_Sign on 32 bytes with a session key. */
function signLoop(token, milliseconds, kind) {
  const { module, session } = token;
  const privateKey = generatePair(token, kind);
  const [data, signature] = [Buffer.alloc(32, 7), Buffer.alloc(256)];
  const mechanism = { mechanism: kind.sign };
  const start = performance.now();
  let count = 0;
  while (performance.now() - start < milliseconds) {
    module.C_SignInit(session, mechanism, privateKey);
    module.C_Sign(session, data, signature);
    count += 1;
  }
  return { perSecond: (count * 1000) / (performance.now() - start) };
}

/** Measures the mean time to generate an RSA-2048 key in memory and to copy it to the token. */
function rsaLoop(token, count) {
  const { module, session } = token;
  const keys = [];
  const begin = performance.now();
  for (let made = 0; made < count; made += 1) keys.push(generatePair(token, PAIRS.rsa));
  const middle = performance.now();
  for (const key of keys) {
    module.C_CopyObject(session, key, [{ type: pkcs11.CKA_TOKEN, value: true }]);
  }
  const end = performance.now();
  return { generateMs: (middle - begin) / count, writeMs: (end - middle) / count };
}

const print = (figures) => process.stdout.write(`${JSON.stringify(figures)}\n`);

const [mode, directory, amount] = process.argv.slice(2);
if (mode === 'make') open(directory, true);
else if (mode === 'login') open(directory, false);
else if (mode === 'encrypt') {
  print(encryptLoop(open(directory, true), Number(amount)));
} else if (mode === 'create') {
  print(createLoop(open(directory, true), Number(amount)));
} else if (mode === 'sign') {
  print(signLoop(open(directory, true), Number(amount), PAIRS.rsa));
} else if (mode === 'sign-ec') {
  print(signLoop(open(directory, true), Number(amount), PAIRS.ec));
} else if (mode === 'rsa') {
  print(rsaLoop(open(directory, true), Number(amount)));
}
