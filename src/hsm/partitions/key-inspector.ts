import { CKA, CKM, CKO, CKR } from '../../core/pkcs11.js';
import type { P11Attribute, P11Value } from '../../protocol/p11/attributes.js';
import type { LibraryCopy } from '../token/instances/library-copy.js';
import { searchObjects } from './instance-objects.js';
import { callNative } from './native-calls.js';

/** larger than any component of the largest key that SoftHSM2 generates */
const VALUE_BYTES = 4_096;
const CURVES_MAX = 64;
const PUBLIC: P11Attribute = { type: CKA.PRIVATE, value: false };

/**
 * Caches whether SoftHSM2 supports a curve, by its CKA_EC_PARAMS. The cache is shared, because all
 * instances run the same library.
 */
const knownCurves = new Map<string, boolean>();

/** Reads the public parts of keys, in a session that is hidden from the application. */
export class KeyInspector {
  readonly #library: LibraryCopy;
  readonly #session: number;

  constructor(library: LibraryCopy, session: number) {
    this.#library = library;
    this.#session = session;
  }

  /**
   * Reads attributes. A value is undefined if the object lacks that attribute, and all are
   * undefined if the object does not exist.
   */
  read(object: number, types: readonly number[]): P11Value[] {
    const buffers = types.map((type) => ({ type, capacity: VALUE_BYTES }));
    const args = [this.#session, object, buffers];
    const [attributes = []] = callNative(this.#library, 'C_GetAttributeValue', args).values;
    return types.map((_, i) => (attributes as readonly P11Attribute[])[i]?.value);
  }

  /**
   * Whether a private key's value is empty. A sensitive value cannot be read, but a search can
   * match it.
   */
  hasEmptyValue(key: number): boolean {
    const template = [
      { type: CKA.CLASS, value: CKO.PRIVATE_KEY },
      { type: CKA.VALUE, value: null },
    ];
    return searchObjects(this.#library, this.#session, template).includes(key);
  }

  /**
   * Tests a curve by generating a key pair. Key generation refuses an unknown curve, whereas using
   * a key with that curve would crash.
   */
  isKnownCurve(parameters: Uint8Array): boolean {
    const name = Buffer.from(parameters).toString('base64');
    const known = knownCurves.get(name);
    if (known !== undefined) return known;
    const { rv, values } = callNative(this.#library, 'C_GenerateKeyPair', [
      this.#session,
      { type: CKM.EC_KEY_PAIR_GEN },
      [PUBLIC, { type: CKA.EC_PARAMS, value: parameters }],
      [PUBLIC],
    ]);
    for (const key of values) this.#library.call('C_DestroyObject', [this.#session, key as number]);
    if (knownCurves.size >= CURVES_MAX) knownCurves.clear();
    knownCurves.set(name, rv === CKR.OK);
    return rv === CKR.OK;
  }
}
