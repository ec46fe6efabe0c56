// An application that signs with P-256 until its standard input ends, and verifies each signature
// without the token. Arguments: the module and the PIN. It answers each input with ten more
// valid signatures, and then a line.
import { createPublicKey, randomBytes, verify } from 'node:crypto';
import pkcs11 from 'pkcs11js';

const P256 = Buffer.from('06082a8648ce3d030107', 'hex');
const [library, pin] = process.argv.slice(2);
const module = new pkcs11.PKCS11();
module.load(library);
module.C_Initialize({ flags: pkcs11.CKF_OS_LOCKING_OK });
const [slot] = module.C_GetSlotList(true);
const session = module.C_OpenSession(slot, pkcs11.CKF_SERIAL_SESSION | pkcs11.CKF_RW_SESSION);
module.C_Login(session, pkcs11.CKU_USER, pin);
const pair = module.C_GenerateKeyPair(
  session,
  { mechanism: pkcs11.CKM_EC_KEY_PAIR_GEN },
  [
    { type: pkcs11.CKA_EC_PARAMS, value: P256 },
    { type: pkcs11.CKA_TOKEN, value: true },
  ],
  [{ type: pkcs11.CKA_TOKEN, value: true }],
);
const [{ value }] = module.C_GetAttributeValue(session, pair.publicKey, [
  { type: pkcs11.CKA_EC_POINT },
]);
const point = value.subarray(-64);
const [x, y] = [point.subarray(0, 32), point.subarray(32)].map((one) => one.toString('base64url'));
const key = createPublicKey({ key: { kty: 'EC', crv: 'P-256', x, y }, format: 'jwk' });

let due = 0;
process.stdin.on('data', () => (due = 10));
process.stdout.write('ready\n');
while (!process.stdin.readableEnded) {
  const data = randomBytes(100);
  module.C_DigestInit(session, { mechanism: pkcs11.CKM_SHA256 });
  const digest = module.C_Digest(session, data, Buffer.alloc(32));
  module.C_SignInit(session, { mechanism: pkcs11.CKM_ECDSA }, pair.privateKey);
  const signature = module.C_Sign(session, digest, Buffer.alloc(64));
  if (!verify('sha256', data, { key, dsaEncoding: 'ieee-p1363' }, signature)) process.exit(1);
  due -= 1;
  if (due === 0) process.stdout.write('signed\n');
  await new Promise(setImmediate);
}
module.C_Finalize();
process.stdout.write('done\n');
