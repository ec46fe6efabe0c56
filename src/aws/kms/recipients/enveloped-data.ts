import { constants, createCipheriv, publicEncrypt, randomBytes, type KeyObject } from 'node:crypto';
import { wipe } from '../../../core/bytes.js';
import { der, objectId, octetString, sequence } from '../../../core/cryptography/der.js';
import { computeKeyIdentifier } from '../../../core/cryptography/spki.js';

const ENVELOPED_DATA = objectId('2a864886f70d010703');
const DATA = objectId('2a864886f70d010701');
const AES_256_CBC = objectId('60864801650304012a');
const RSAES_OAEP = objectId('2a864886f70d010107');
const MGF1 = objectId('2a864886f70d010108');
const SHA_256 = sequence(objectId('608648016503040201'), Buffer.of(0x05, 0x00));

/** OAEP with SHA-256 for the padding and its mask (RFC 4055) */
const OAEP_SHA_256 = sequence(
  RSAES_OAEP,
  sequence(der(0xa0, SHA_256), der(0xa1, sequence(MGF1, SHA_256))),
);
/** CMS with a subject key identifier */
const VERSION_2 = Buffer.of(0x02, 0x01, 0x02);

/**
 * Encodes an element of indefinite length. KMS uses this encoding, and the Nitro Enclaves SDK for C
 * accepts no other.
 */
const indefinite = (tag: number, ...parts: readonly Uint8Array[]): Buffer =>
  Buffer.concat([Buffer.of(tag, 0x80), ...parts, Buffer.of(0, 0)]);

/**
 * Encrypts for the holder of an RSA key: CMS EnvelopedData (RFC 5652) with RSAES-OAEP and
 * AES-256-CBC.
 */
export function envelop(publicKey: KeyObject, plaintext: Uint8Array): Buffer {
  const key = randomBytes(32);
  try {
    const iv = randomBytes(16);
    const cipher = createCipheriv('aes-256-cbc', key, iv);
    const content = Buffer.concat([cipher.update(plaintext), cipher.final()]);
    const padding = constants.RSA_PKCS1_OAEP_PADDING;
    const wrapped = publicEncrypt({ key: publicKey, padding, oaepHash: 'sha256' }, key);
    const recipient = sequence(
      VERSION_2,
      der(0x80, computeKeyIdentifier(publicKey.export({ format: 'der', type: 'spki' }))),
      OAEP_SHA_256,
      octetString(wrapped),
    );
    const encrypted = indefinite(
      0x30,
      DATA,
      sequence(AES_256_CBC, octetString(iv)),
      indefinite(0xa0, octetString(content)),
    );
    const enveloped = indefinite(0x30, VERSION_2, der(0x31, recipient), encrypted);
    return indefinite(0x30, ENVELOPED_DATA, indefinite(0xa0, enveloped));
  } finally {
    wipe(key);
  }
}
