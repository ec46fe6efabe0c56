// Calls C_GenerateRandom in one session for each line on standard input, and prints the result.
const { createInterface } = require('node:readline');
const p11 = require('pkcs11js');

const library = new p11.PKCS11();
library.load(process.argv[2]);
library.C_Initialize({ flags: p11.CKF_OS_LOCKING_OK });
const [slot] = library.C_GetSlotList(true);
const session = library.C_OpenSession(slot, p11.CKF_SERIAL_SESSION);

createInterface({ input: process.stdin }).on('line', () => {
  try {
    library.C_GenerateRandom(session, Buffer.alloc(8));
    process.stdout.write('CKR_OK\n');
  } catch (error) {
    process.stdout.write(`${error.message}\n`);
  }
});
