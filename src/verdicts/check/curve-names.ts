// Subjects give rare curves in hex, and baselines depend on that. Reports show their names.
import { generateKeyPairSync, getCurves } from 'node:crypto';
import { tryOr } from '../../core/fallback.js';

/** an object identifier, or a printable string */
const PARAMETERS = /(?<=CKA_EC_PARAMS(?: is |=))0x((?:06|13)[0-9a-f]+)/g;
/** id-ecPublicKey, which the curve follows in a SubjectPublicKeyInfo */
const ALGORITHM = '06072a8648ce3d0201';

let keys: (readonly [name: string, spki: string])[] | undefined;

/** Node reveals the identifier of one of OpenSSL's curves only in a key. */
function encodeKey(namedCurve: string): string {
  const { publicKey } = generateKeyPairSync('ec', { namedCurve });
  return publicKey.export({ type: 'spki', format: 'der' }).toString('hex');
}

function findName(hex: string): string | undefined {
  if (hex.startsWith('13')) return Buffer.from(hex.slice(4), 'hex').toString('latin1');
  keys ??= getCurves().map((name) => [name, tryOr(() => encodeKey(name), '')]);
  return keys.find(([, spki]) => spki.includes(`${ALGORITHM}${hex}03`))?.[0];
}

export const nameCurves = (text: string): string =>
  text.replaceAll(PARAMETERS, (whole, hex: string) => findName(hex) ?? whole);
