// One PKCS #11 application, for scripts/bench: pkcs11-client.mjs MODULE PIN MODE MILLISECONDS
import { readFileSync, writeSync } from 'node:fs';
import pkcs11 from 'pkcs11js';

const [path, pin, mode, amount] = process.argv.slice(2);
const milliseconds = Number(amount);
const module = new pkcs11.PKCS11();
module.load(path);

const initialize = () => module.C_Initialize({ flags: pkcs11.CKF_OS_LOCKING_OK });
const FLAGS = pkcs11.CKF_RW_SESSION | pkcs11.CKF_SERIAL_SESSION;
const getSlot = () => module.C_GetSlotList(true)[0];

function open() {
  initialize();
  const session = module.C_OpenSession(getSlot(), FLAGS);
  module.C_Login(session, pkcs11.CKU_USER, pin);
  return session;
}

/** Prints an empty line to signal readiness, then waits for stdin to close. */
function awaitStart() {
  writeSync(1, '\n');
  readFileSync(0);
}

/** Measures calls of `work` per second and their median duration in microseconds. */
function rate(work) {
  awaitStart();
  const warm = performance.now() + milliseconds / 4;
  while (performance.now() < warm) work();
  const samples = [];
  const begin = performance.now();
  while (performance.now() - begin < milliseconds) {
    const before = performance.now();
    work();
    samples.push(performance.now() - before);
  }
  const perSecond = (samples.length * 1_000) / (performance.now() - begin);
  samples.sort((a, b) => a - b);
  return { perSecond, medianUs: samples[samples.length >> 1] * 1_000 };
}

function find(session, label) {
  module.C_FindObjectsInit(session, [{ type: pkcs11.CKA_LABEL, value: label }]);
  const found = [];
  for (;;) {
    const handle = module.C_FindObjects(session);
    if (!handle) break;
    found.push(handle);
  }
  module.C_FindObjectsFinal(session);
  return found;
}

function privateKey(session, label) {
  const isPrivate = (handle) =>
    module.C_GetAttributeValue(session, handle, [{ type: pkcs11.CKA_CLASS }])[0].value[0] ===
    pkcs11.CKO_PRIVATE_KEY;
  return find(session, label).find(isPrivate);
}

function signing(label, mechanism, length) {
  const session = open();
  const key = privateKey(session, label);
  const [data, signature] = [Buffer.alloc(length, 7), Buffer.alloc(512)];
  return rate(() => {
    module.C_SignInit(session, mechanism, key);
    module.C_Sign(session, data, signature);
  });
}

/**
 * Encrypts 4 KB with a session key.
 * @param prepare called before each encryption
 */
function encrypting(session, mechanism, prepare = () => undefined) {
  const key = module.C_GenerateKey(session, { mechanism: pkcs11.CKM_AES_KEY_GEN }, [
    { type: pkcs11.CKA_TOKEN, value: false },
    { type: pkcs11.CKA_ENCRYPT, value: true },
    { type: pkcs11.CKA_VALUE_LEN, value: 32 },
  ]);
  const [data, encrypted] = [Buffer.alloc(4_096, 7), Buffer.alloc(4_200)];
  return rate(() => {
    prepare();
    module.C_EncryptInit(session, mechanism, key);
    module.C_Encrypt(session, data, encrypted);
  });
}

const RSA_KEY = [
  { type: pkcs11.CKA_MODULUS_BITS, value: 2_048 },
  { type: pkcs11.CKA_PUBLIC_EXPONENT, value: Buffer.of(1, 0, 1) },
];
const P256 = [{ type: pkcs11.CKA_EC_PARAMS, value: Buffer.from('06082a8648ce3d030107', 'hex') }];

const MODES = {
  /** Creates the keys that the other modes use. */
  make() {
    const session = open();
    for (const [label, mechanism, attributes] of [
      ['bench-rsa', pkcs11.CKM_RSA_PKCS_KEY_PAIR_GEN, RSA_KEY],
      ['bench-ec', pkcs11.CKM_EC_KEY_PAIR_GEN, P256],
    ]) {
      const half = [
        { type: pkcs11.CKA_TOKEN, value: true },
        { type: pkcs11.CKA_LABEL, value: label },
      ];
      module.C_GenerateKeyPair(
        session,
        { mechanism },
        half.concat(attributes, { type: pkcs11.CKA_VERIFY, value: true }),
        [
          ...half,
          { type: pkcs11.CKA_PRIVATE, value: true },
          { type: pkcs11.CKA_SIGN, value: true },
        ],
      );
    }
    return {};
  },
  info() {
    const session = open();
    return rate(() => module.C_GetSessionInfo(session));
  },
  rsa: () => signing('bench-rsa', { mechanism: pkcs11.CKM_SHA256_RSA_PKCS }, 32),
  ec: () => signing('bench-ec', { mechanism: pkcs11.CKM_ECDSA }, 32),
  gcm() {
    const [session, iv] = [open(), Buffer.alloc(12)];
    const type = pkcs11.CK_PARAMS_AES_GCM_v240;
    const parameter = { type, iv, ivBits: 96, tagBits: 128 };
    return encrypting(session, { mechanism: pkcs11.CKM_AES_GCM, parameter }, () =>
      iv.writeUInt32BE(iv.readUInt32BE(0) + 1, 0),
    );
  },
  ecb: () => encrypting(open(), { mechanism: pkcs11.CKM_AES_ECB }),
  random() {
    const session = open();
    const buffer = Buffer.alloc(32);
    return rate(() => module.C_GenerateRandom(session, buffer));
  },
  /** Measures a complete connection, from C_Initialize to C_Finalize. */
  connect: () =>
    rate(() => {
      initialize();
      module.C_GetSlotList(true);
      module.C_Finalize();
    }),
  /** Measures only the login, on a new connection each time. */
  login() {
    const samples = [];
    const end = performance.now() + milliseconds;
    while (performance.now() < end) {
      initialize();
      const session = module.C_OpenSession(getSlot(), FLAGS);
      const before = performance.now();
      module.C_Login(session, pkcs11.CKU_USER, pin);
      samples.push(performance.now() - before);
      module.C_Finalize();
    }
    samples.sort((a, b) => a - b);
    return { medianUs: samples[samples.length >> 1] * 1_000 };
  },
  find() {
    const session = open();
    return rate(() => find(session, 'bench-ec'));
  },
  /** Adds secret keys. In this mode the MILLISECONDS argument is the number of keys. */
  fill() {
    const session = open();
    for (let i = 0; i < milliseconds; i += 1) {
      module.C_GenerateKey(session, { mechanism: pkcs11.CKM_AES_KEY_GEN }, [
        { type: pkcs11.CKA_TOKEN, value: true },
        { type: pkcs11.CKA_LABEL, value: `fill-${i}` },
        { type: pkcs11.CKA_VALUE_LEN, value: 32 },
      ]);
    }
    return {};
  },
};

process.stdout.write(`${JSON.stringify(MODES[mode]())}\n`);
