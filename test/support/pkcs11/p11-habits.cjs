// Arguments: the module, the PIN, the name of a habit below, and the number of repetitions.
const p11 = require('pkcs11js');

const [path, pin, habit, times] = process.argv.slice(2);
const label = `secret-label-${process.pid}`;
const library = new p11.PKCS11();
library.load(path);

let slot;
let main;

const repeat = (step, length = Number(times)) => Array.from({ length }, (_, round) => step(round));
const open = () => library.C_OpenSession(slot, p11.CKF_SERIAL_SESSION | p11.CKF_RW_SESSION);

function start() {
  library.C_Initialize();
  [slot] = library.C_GetSlotList(true);
  main = open();
  library.C_Login(main, p11.CKU_USER, pin);
}

function logInAgain() {
  library.C_Logout(main);
  library.C_Login(main, p11.CKU_USER, pin);
}

const generate = ({ session = main, name = 'temporary', isOnToken = false } = {}) =>
  library.C_GenerateKey(session, { mechanism: p11.CKM_AES_KEY_GEN }, [
    { type: p11.CKA_VALUE_LEN, value: 32 },
    { type: p11.CKA_LABEL, value: name },
    { type: p11.CKA_TOKEN, value: isOnToken },
    { type: p11.CKA_SIGN, value: true },
    { type: p11.CKA_ENCRYPT, value: true },
    { type: p11.CKA_EXTRACTABLE, value: false },
  ]);

function find(name = label) {
  library.C_FindObjectsInit(main, [{ type: p11.CKA_LABEL, value: name }]);
  const found = library.C_FindObjects(main);
  library.C_FindObjectsFinal(main);
  return found;
}

function sign(handle, session = main) {
  library.C_SignInit(session, { mechanism: p11.CKM_AES_CMAC }, handle);
  library.C_Sign(session, Buffer.from('an order'), Buffer.alloc(16));
}

function encrypt(handle) {
  library.C_EncryptInit(main, { mechanism: p11.CKM_AES_ECB }, handle);
  library.C_Encrypt(main, Buffer.alloc(16), Buffer.alloc(16));
}

function variedLogin(round) {
  logInAgain();
  (round % 2 ? sign : encrypt)(find());
}

start();
const key = generate({ name: label, isOnToken: true });

const HABITS = {
  searches: () => repeat(() => sign(find())),
  'searches-less': () => repeat(() => sign(find()), 49),
  'searches-first': () => repeat(() => find()).map((handle) => sign(handle)),
  'finds-nothing': () => repeat(() => sign(find('absent') ?? key)),
  'signs-batches': () =>
    repeat(() => {
      const handle = find();
      repeat(() => sign(handle), 11);
    }),
  'replaces-keys': () =>
    repeat(() => {
      generate();
      const handle = find('temporary');
      sign(handle);
      library.C_DestroyObject(main, handle);
    }),
  'logs-in': () =>
    repeat(() => {
      logInAgain();
      sign(find());
    }),
  'varies-logins': () => repeat(variedLogin),
  'one-test': () =>
    repeat((round) => {
      process.env.PYTEST_CURRENT_TEST = 'test_orders.py::test_load (call)';
      variedLogin(round);
    }),
  'many-tests': () =>
    repeat((round) => {
      process.env.PYTEST_CURRENT_TEST = `test_orders.py::test_${round} (call)`;
      logInAgain();
      sign(find(), open());
    }),
  initializes: () =>
    repeat(() => {
      library.C_Finalize();
      library.close();
      library.load(path);
      start();
      sign(find());
    }),
  recovers: () =>
    repeat(() => {
      try {
        sign(find());
      } catch {
        main = open();
      }
    }),
  'keeps-sessions': () => repeat(() => sign(key, open())),
  'closes-sessions': () =>
    repeat(() => {
      const session = open();
      sign(generate({ session }), session);
      library.C_CloseSession(session);
    }),
  'fills-a-pool': () => {
    const [first] = repeat(open);
    repeat(() => sign(key, first));
  },
  'grows-a-pool': () => {
    const pool = [];
    repeat((round) => sign(key, (pool[round % times] ??= open())), 2 * times);
  },
  'busy-sessions': () =>
    repeat(() => {
      const session = open();
      repeat(() => sign(key, session), 11);
    }),
  'nears-the-limit': () =>
    repeat((round) => {
      process.env.PYTEST_CURRENT_TEST = `test_orders.py::test_${round} (call)`;
      open();
    }, 950),
  'keeps-keys': () => repeat(() => sign(generate())),
  'prepares-keys': () => repeat(() => generate()).map((handle) => sign(handle)),
  'only-signs': () => repeat(() => sign(key)),
};

HABITS[habit]();
library.C_Finalize();
