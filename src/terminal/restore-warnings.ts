import { line } from '../core/text/printable-text.js';
import { inlineSh } from '../core/text/shell-words.js';
import type {
  KeyStoreWithoutCredential,
  KeyWithoutMaterial,
  RestoredSnapshot,
} from '../protocol/keyspan/snapshots.js';

/** One warning for each KMS key and key store that a restore has left unusable. */
export const listRestoreWarnings = ({
  keysWithoutMaterial = [],
  keyStoresWithoutCredential = [],
}: RestoredSnapshot): string[] => [
  ...keysWithoutMaterial.map(warnOfMaterial),
  ...keyStoresWithoutCredential.map(warnOfCredential),
];

function warnOfMaterial({ keyId, keyStore }: KeyWithoutMaterial): string {
  const show = inlineSh`keyspan key-store show ${keyStore}`;
  return line`Warning: the key ${keyId} has no material in its key store. See ${show}.`;
}

const warnOfCredential = ({ id, name, accessKeyId }: KeyStoreWithoutCredential): string =>
  line`Warning: the key store ${name} (${id}) can no longer use Keyspan's XKS proxy, ` +
  line`because the snapshot lacks its credential ${accessKeyId}. ` +
  'Repeat `keyspan xks credential create` with the same options, such as --prefix, and pass ' +
  'the result to UpdateCustomKeyStore. If the path has two credentials, delete one first.';
