import {
  constants,
  createCipheriv,
  createPublicKey,
  publicEncrypt,
  randomBytes,
} from 'node:crypto';

/** The IV of AES key wrap with padding (RFC 5649, 3). */
const KWP_IV = Buffer.from('a65959a6', 'hex');

function oaep(publicKey: Uint8Array, algorithm: string, data: Uint8Array): Buffer {
  const key = createPublicKey({ key: Buffer.from(publicKey), format: 'der', type: 'spki' });
  const padding = constants.RSA_PKCS1_OAEP_PADDING;
  const oaepHash = algorithm.endsWith('SHA_1') ? 'sha1' : 'sha256';
  return publicEncrypt({ key, padding, oaepHash }, data);
}

/** Encrypts key material for KMS with OpenSSL, as its owner does (developer guide, "Step 3"). */
export function wrapMaterial(
  publicKey: Uint8Array,
  algorithm: string,
  material: Uint8Array,
): Buffer {
  if (algorithm.startsWith('RSAES_')) return oaep(publicKey, algorithm, material);
  const aes = randomBytes(32);
  const cipher = createCipheriv('id-aes256-wrap-pad', aes, KWP_IV);
  const wrapped = [cipher.update(material), cipher.final()];
  return Buffer.concat([oaep(publicKey, algorithm, aes), ...wrapped]);
}
