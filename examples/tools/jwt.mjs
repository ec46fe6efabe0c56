// Signs a JSON Web Token with KMS, and verifies it. It needs @aws-sdk/client-kms and jose.
//   keyspan run -- node jwt.mjs
import { createPublicKey } from 'node:crypto';
import { KMS } from '@aws-sdk/client-kms';
import { jwtVerify } from 'jose';

// DER holds r and s as integers of varying length. ES256 needs 32 bytes of each.
function toRawSignature(der) {
  const endOfR = 4 + der[3];
  const integers = [der.subarray(4, endOfR), der.subarray(endOfR + 2)];
  return Buffer.concat(integers.map((integer) => Buffer.concat([Buffer.alloc(32), integer]).subarray(-32)));
}

const kms = new KMS();
const { KeyId } = (await kms.createKey({ KeySpec: 'ECC_NIST_P256', KeyUsage: 'SIGN_VERIFY' })).KeyMetadata;
const encode = (value) => Buffer.from(JSON.stringify(value)).toString('base64url');
const content = `${encode({ alg: 'ES256' })}.${encode({ sub: 'bob' })}`;
const { Signature } = await kms.sign({ KeyId, Message: Buffer.from(content), SigningAlgorithm: 'ECDSA_SHA_256' });
const token = `${content}.${toRawSignature(Signature).toString('base64url')}`;

const { PublicKey } = await kms.getPublicKey({ KeyId });
const key = createPublicKey({ key: Buffer.from(PublicKey), format: 'der', type: 'spki' });
console.log((await jwtVerify(token, key)).payload.sub);
