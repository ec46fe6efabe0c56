// A PKCS #11 application that signs until its standard input ends, and verifies each signature
// without the token. The first one creates the key pair. It prints the public point when it is
// ready, and at the end the number of signatures. Any error ends it.
import { createHash, createPublicKey, randomBytes, verify } from 'node:crypto';
import { setTimeout as pause } from 'node:timers/promises';
import p11 from 'pkcs11js';

const P256 = Buffer.from('06082a8648ce3d030107', 'hex');
const NAMED = [
  { type: p11.CKA_LABEL, value: 'lab' },
  { type: p11.CKA_TOKEN, value: true },
];

const module = new p11.PKCS11();
module.load(process.env.KEYSPAN_PKCS11_MODULE);
module.C_Initialize();
const slot = module
  .C_GetSlotList(true)
  .find((one) => module.C_GetTokenInfo(one).label.trim() === process.env.KEYSPAN_P11_TOKEN);
const session = module.C_OpenSession(slot, p11.CKF_SERIAL_SESSION | p11.CKF_RW_SESSION);
module.C_Login(session, p11.CKU_USER, process.env.KEYSPAN_P11_PIN);

function find(value) {
  module.C_FindObjectsInit(session, [...NAMED, { type: p11.CKA_CLASS, value }]);
  const found = module.C_FindObjects(session);
  module.C_FindObjectsFinal(session);
  return found;
}

if (!find(p11.CKO_PRIVATE_KEY)) {
  const curve = { type: p11.CKA_EC_PARAMS, value: P256 };
  module.C_GenerateKeyPair(
    session,
    { mechanism: p11.CKM_EC_KEY_PAIR_GEN },
    [...NAMED, curve],
    NAMED,
  );
}
const [privateKey, publicKey] = [find(p11.CKO_PRIVATE_KEY), find(p11.CKO_PUBLIC_KEY)];
const [{ value }] = module.C_GetAttributeValue(session, publicKey, [{ type: p11.CKA_EC_POINT }]);
const [x, y] = [value.subarray(-64, -32), value.subarray(-32)].map((one) =>
  one.toString('base64url'),
);
const key = createPublicKey({ key: { kty: 'EC', crv: 'P-256', x, y }, format: 'jwk' });

process.stdout.write(`${value.toString('hex')}\n`);
process.stdin.resume();
let count = 0;
for (; !process.stdin.readableEnded; count += 1) {
  const data = randomBytes(100);
  module.C_SignInit(session, { mechanism: p11.CKM_ECDSA }, privateKey);
  const signature = module.C_Sign(
    session,
    createHash('sha256').update(data).digest(),
    Buffer.alloc(64),
  );
  if (!verify('sha256', data, { key, dsaEncoding: 'ieee-p1363' }, signature)) {
    throw new Error('a signature is invalid');
  }
  await pause(20);
}
module.C_Finalize();
process.stdout.write(`${count}\n`);
