// Measures one application's ML-KEM-768 through Keyspan's module, against the library that the HSMs
// use, called directly with an expanded key. The application destroys each secret that it gets.
import { ml_kem768 as library } from '@noble/post-quantum/ml-kem.js';
import koffi from 'koffi';
import { CKA, CKF, CKK, CKM, CKU, ckrName } from '../../dist/core/pkcs11.js';
import { middle } from './figures.mjs';

const WARM_MS = 4_000;
const ROUND_MS = 1_000;
const ROUNDS = 5;
const CKP_ML_KEM_768 = 2;
const CIPHERTEXT_BYTES = 1_088;
const WORD_BYTES = 8;

/** Each function's position in the list of 3.2, and its number of parameters. */
const FUNCTIONS = {
  C_Initialize: [1, 1],
  C_Finalize: [2, 1],
  C_GetSlotList: [5, 3],
  C_OpenSession: [13, 5],
  C_Login: [19, 4],
  C_DestroyObject: [23, 2],
  C_GenerateKeyPair: [60, 8],
  C_EncapsulateKey: [93, 8],
  C_DecapsulateKey: [94, 8],
};

/** Writes numbers and pointers to memory that is never freed. */
function words(...values) {
  const memory = koffi.alloc('uint64_t', values.length);
  for (const [at, value] of values.entries())
    koffi.encode(memory, at * WORD_BYTES, 'uint64_t', value);
  return memory;
}
const pointTo = (...values) => koffi.address(words(...values));
const readWord = (memory) => koffi.decode(memory, 'uint64_t');

/** Binds the default interface. Every argument is a word, and every error is thrown. */
function load(path) {
  const found = [null];
  const module = koffi.load(path);
  const signature = 'unsigned long C_GetInterface(void *, void *, _Out_ void **, unsigned long)';
  module.func(signature)(null, null, found, 0);
  const list = koffi.decode(found[0], WORD_BYTES, 'void *');
  const bind = ([name, [at, count]]) => {
    const type = koffi.proto(name, 'uint64_t', Array(count).fill('uint64_t'));
    const call = koffi.decode(koffi.decode(list, at * WORD_BYTES, 'void *'), type);
    const checked = (...args) => {
      const rv = call(...args);
      if (rv !== 0) throw new Error(`${name} returned ${ckrName(rv)}.`);
    };
    return [name, checked];
  };
  // koffi unloads a library that nothing refers to
  return { ...Object.fromEntries(Object.entries(FUNCTIONS).map(bind)), module };
}

function allocate(bytes) {
  const memory = koffi.alloc('uint8_t', bytes.length);
  koffi.encode(memory, koffi.array('uint8_t', bytes.length), bytes);
  return koffi.address(memory);
}

/** Logs in and generates a key pair. Returns the two operations. */
function prepare(p11, pin) {
  const [first, second] = [words(0), words(0)];
  const [one, other] = [first, second].map((memory) => koffi.address(memory));
  p11.C_GetSlotList(1, one, pointTo(1));
  p11.C_OpenSession(readWord(first), CKF.SERIAL_SESSION | CKF.RW_SESSION, 0, 0, one);
  const session = readWord(first);
  p11.C_Login(session, CKU.USER, allocate(pin), pin.length);
  const pair = pointTo(
    CKA.TOKEN,
    pointTo(1),
    1,
    CKA.PARAMETER_SET,
    pointTo(CKP_ML_KEM_768),
    WORD_BYTES,
  );
  p11.C_GenerateKeyPair(
    session,
    pointTo(CKM.ML_KEM_KEY_PAIR_GEN, 0, 0),
    pair,
    2,
    pair,
    2,
    one,
    other,
  );
  const [publicKey, privateKey] = [first, second].map(readWord);
  const mechanism = pointTo(CKM.ML_KEM, 0, 0);
  const secret = pointTo(CKA.KEY_TYPE, pointTo(CKK.GENERIC_SECRET), WORD_BYTES);
  const [ciphertext, length] = [
    allocate(Buffer.alloc(CIPHERTEXT_BYTES)),
    pointTo(CIPHERTEXT_BYTES),
  ];
  return {
    encapsulate: () => {
      p11.C_EncapsulateKey(session, mechanism, publicKey, secret, 1, ciphertext, length, one);
      p11.C_DestroyObject(session, readWord(first));
    },
    decapsulate: () => {
      p11.C_DecapsulateKey(
        session,
        mechanism,
        privateKey,
        secret,
        1,
        ciphertext,
        CIPHERTEXT_BYTES,
        one,
      );
      p11.C_DestroyObject(session, readWord(first));
    },
  };
}

function rate(work, milliseconds) {
  const begin = performance.now();
  let count = 0;
  for (; performance.now() - begin < milliseconds; count += 1) work();
  return (count * 1_000) / (performance.now() - begin);
}

function compare(name, own, direct) {
  rate(own, WARM_MS);
  rate(direct, ROUND_MS);
  const rounds = Array.from({ length: ROUNDS }, () => {
    const [value, reference] = [own, direct].map((work) => rate(work, ROUND_MS));
    return { value, reference, ratio: value / reference };
  });
  return middle(name, 'operations/s', rounds);
}

/** @param context `env()`: the variables of `keyspan env` */
export function mlKem({ env }) {
  const variables = env();
  process.env.KEYSPAN_PKCS11_SOCKET = variables.KEYSPAN_PKCS11_SOCKET;
  delete process.env.KEYSPAN_PKCS11_ADDRESS;
  const p11 = load(variables.KEYSPAN_PKCS11_MODULE);
  p11.C_Initialize(0);
  try {
    const { encapsulate, decapsulate } = prepare(p11, Buffer.from(variables.KEYSPAN_P11_PIN));
    const { publicKey, secretKey } = library.keygen();
    const { cipherText } = library.encapsulate(publicKey);
    return [
      compare('encapsulate', encapsulate, () => library.encapsulate(publicKey)),
      compare('decapsulate', decapsulate, () => library.decapsulate(cipherText, secretKey)),
    ];
  } finally {
    p11.C_Finalize(0);
    delete process.env.KEYSPAN_PKCS11_SOCKET;
  }
}
