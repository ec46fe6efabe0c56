import { parseArn } from '../../../core/arn.js';
import type { KmsKeyId } from '../../../core/ids.js';
import { KEYSPACE } from '../../../store/keyspace.js';
import type { Store } from '../../../store/store.js';
import { parseCiphertext } from '../formats/ciphertext.js';
import { decodeKey, materialScope } from './records.js';

/** Whether the store, which may be ahead of the cache, has a ciphertext's key and material. */
export async function hasStoredMaterial(
  store: Pick<Store, 'get'>,
  { keyArn, ciphertext }: { readonly keyArn: string; readonly ciphertext: Uint8Array },
): Promise<boolean> {
  const { account = '', region = '', resource = '' } = parseArn(keyArn) ?? {};
  const id = resource.slice('key/'.length) as KmsKeyId;
  const entry = await store.get(KEYSPACE.kmsKey(account, region, id));
  if (!entry) return false;
  // the ciphertexts of external key stores have another format, and their keys are never rotated
  const material = parseCiphertext(ciphertext)?.materialId;
  if (!material) return true;
  const path = KEYSPACE.kmsMaterial(account, materialScope(decodeKey(entry)), id, material);
  return (await store.get(path)) !== undefined;
}
