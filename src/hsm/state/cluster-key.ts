import { generateKeyPair, generateKeyPairSync, type KeyObject } from 'node:crypto';
import { promisify } from 'node:util';

const generate = promisify(generateKeyPair);
const MODULUS_BITS = 2048;

const encode = ({ privateKey }: { privateKey: KeyObject }): Buffer =>
  privateKey.export({ format: 'der', type: 'pkcs8' });

/**
 * Generates a P-256 private key for a cluster's certificate (PKCS #8, DER). The caller wipes it.
 */
export const newEllipticClusterKey = (): Buffer =>
  encode(generateKeyPairSync('ec', { namedCurve: 'P-256' }));

/**
 * Generates an RSA private key for a cluster's CSR and certificate (PKCS #8, DER). The caller wipes
 * it. Takes a few hundred milliseconds, in another thread.
 */
export function newClusterKey(): Promise<Buffer> {
  const pending = generate('rsa', { modulusLength: MODULUS_BITS }).then(encode);
  // the caller still gets the error
  pending.catch(() => undefined);
  return pending;
}
