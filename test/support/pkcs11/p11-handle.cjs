// Arguments: the module, the PIN, and perhaps a key's handle. Without a handle, it creates a key,
// uses it over a new connection, and prints its handle. With one, it prints whether that works.
const p11 = require('pkcs11js');

const [path, pin, saved] = process.argv.slice(2);
const library = new p11.PKCS11();
library.load(path);

function logIn() {
  library.C_Initialize();
  const [slot] = library.C_GetSlotList(true);
  const session = library.C_OpenSession(slot, p11.CKF_SERIAL_SESSION | p11.CKF_RW_SESSION);
  library.C_Login(session, p11.CKU_USER, pin);
  return session;
}

const use = (session, key) => library.C_EncryptInit(session, { mechanism: p11.CKM_AES_ECB }, key);

function create() {
  const session = logIn();
  const key = library.C_GenerateKey(session, { mechanism: p11.CKM_AES_KEY_GEN }, [
    { type: p11.CKA_VALUE_LEN, value: 32 },
    { type: p11.CKA_TOKEN, value: true },
    { type: p11.CKA_ENCRYPT, value: true },
  ]);
  use(session, key);
  library.C_Finalize();
  use(logIn(), key);
  return key.toString('hex');
}

function useSaved() {
  try {
    use(logIn(), Buffer.from(saved, 'hex'));
    return 'CKR_OK';
  } catch (error) {
    return error.message;
  }
}

process.stdout.write(saved ? useSaved() : create());
library.C_Finalize();
