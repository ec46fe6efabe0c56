// Encrypts one block COUNT times for each number COUNT on standard input, through pkcs11js.
const { createInterface } = require('node:readline');
const p11 = require('pkcs11js');

const library = new p11.PKCS11();
library.load(process.env.KEYSPAN_PKCS11_MODULE);
library.C_Initialize({ flags: p11.CKF_OS_LOCKING_OK });
const [slot] = library.C_GetSlotList(true);
const session = library.C_OpenSession(slot, p11.CKF_SERIAL_SESSION | p11.CKF_RW_SESSION);
library.C_Login(session, p11.CKU_USER, process.env.KEYSPAN_P11_PIN);
const key = library.C_GenerateKey(session, { mechanism: p11.CKM_AES_KEY_GEN }, [
  { type: p11.CKA_VALUE_LEN, value: 32 },
  { type: p11.CKA_TOKEN, value: true },
  { type: p11.CKA_ENCRYPT, value: true },
]);

createInterface({ input: process.stdin }).on('line', (count) => {
  for (let i = 0; i < Number(count); i += 1) {
    library.C_EncryptInit(session, { mechanism: p11.CKM_AES_ECB }, key);
    library.C_Encrypt(session, Buffer.alloc(16), Buffer.alloc(16));
  }
  process.stdout.write(`encrypted ${count}\n`);
});
