// Arguments: the module, the PIN, and what the program does about its key's handle after C_Finalize:
// `keeps` or `searches`. It reconnects after an error, and twice anyway if `always` follows.
const p11 = require('pkcs11js');

const [path, pin, habit, always] = process.argv.slice(2);
const library = new p11.PKCS11();
library.load(path);
const LABEL = { type: p11.CKA_LABEL, value: `key-${process.pid}` };

function logIn() {
  library.C_Initialize();
  const [slot] = library.C_GetSlotList(true);
  const opened = library.C_OpenSession(slot, p11.CKF_SERIAL_SESSION | p11.CKF_RW_SESSION);
  library.C_Login(opened, p11.CKU_USER, pin);
  return opened;
}

let session = logIn();
let key = library.C_GenerateKey(session, { mechanism: p11.CKM_AES_KEY_GEN }, [
  LABEL,
  { type: p11.CKA_VALUE_LEN, value: 32 },
  { type: p11.CKA_TOKEN, value: true },
  { type: p11.CKA_ENCRYPT, value: true },
  { type: p11.CKA_EXTRACTABLE, value: false },
]);

function reconnect() {
  library.C_Finalize();
  session = logIn();
  if (habit === 'keeps') return;
  library.C_FindObjectsInit(session, [LABEL]);
  [key] = library.C_FindObjects(session, 1);
  library.C_FindObjectsFinal(session);
}

function encrypt() {
  library.C_EncryptInit(session, { mechanism: p11.CKM_AES_ECB }, key);
  library.C_Encrypt(session, Buffer.alloc(16), Buffer.alloc(32));
}

for (let round = 0; round < 3; round += 1) {
  if (always && round > 0) reconnect();
  try {
    encrypt();
  } catch {
    reconnect();
    encrypt();
  }
}
library.C_Finalize();
