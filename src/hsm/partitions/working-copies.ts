import { wipe } from '../../core/bytes.js';
import { CKA, CKK, CKO } from '../../core/pkcs11.js';
import type { P11Attribute } from '../../protocol/p11/attributes.js';
import type { LibraryCopy } from '../token/instances/library-copy.js';
import type { WorkingDirectory } from '../token/instances/working-directory.js';
import { KeyInspector } from './key-inspector.js';
import { callNative } from './native-calls.js';

/**
 * The attributes that a secret or EC key needs in order to work, and all those that restrict its
 * use.
 */
const COPIED = [
  CKA.CLASS,
  CKA.KEY_TYPE,
  CKA.VALUE,
  CKA.EC_PARAMS,
  CKA.ENCRYPT,
  CKA.DECRYPT,
  CKA.SIGN,
  CKA.VERIFY,
  CKA.ALLOWED_MECHANISMS,
];
const READABLE: ReadonlyMap<number, boolean> = new Map([
  [CKA.SENSITIVE, false],
  [CKA.EXTRACTABLE, true],
  [CKA.DESTROYABLE, true],
]);

/**
 * Creates faster copies of keys for direct use, in a session that is hidden from the application.
 * On every use of a key, SoftHSM2 reads two files if it is a token object, and decrypts its value
 * if it is private. Either step takes longer than AES-GCM itself.
 */
export class WorkingCopies {
  readonly #library: LibraryCopy;
  readonly #directory: WorkingDirectory;
  readonly #session: number;
  readonly #keys: KeyInspector;

  constructor(library: LibraryCopy, directory: WorkingDirectory, session: number) {
    this.#library = library;
    this.#directory = directory;
    this.#session = session;
    this.#keys = new KeyInspector(library, session);
  }

  /** Returns undefined if the key cannot be copied. */
  create(key: number): number | undefined {
    const types = [CKA.CLASS, CKA.KEY_TYPE, CKA.PRIVATE, CKA.ALWAYS_AUTHENTICATE];
    const [kind, type, isPrivate, needsPin] = this.#keys.read(key, types);
    const isQuick = kind === CKO.SECRET_KEY || (kind === CKO.PRIVATE_KEY && type === CKK.EC);
    const mayOpen = isQuick && isPrivate === true && !needsPin && this.#directory.hasFreeSpace;
    return (mayOpen ? this.#copyInClear(key) : undefined) ?? this.#copy(key, { isOnToken: false });
  }

  #copy(key: number, { isOnToken }: { isOnToken: boolean }): number | undefined {
    const args = [this.#session, key, [{ type: CKA.TOKEN, value: isOnToken }]];
    return callNative(this.#library, 'C_CopyObject', args).values[0] as number | undefined;
  }

  /**
   * Creates a non-private copy of a key, which SoftHSM2 itself never allows for a private object.
   * The flags in its files are not encrypted, however, so a temporary copy on the token can be
   * edited to make its value readable. That copy's file is deleted before any other call runs.
   */
  #copyInClear(key: number): number | undefined {
    const copy = this.#copy(key, { isOnToken: true });
    if (copy === undefined) return undefined;
    const [file] = this.#directory.scan({ added: 1 }).added;
    try {
      if (file !== undefined) this.#directory.setFlags(file, READABLE);
      const values = this.#keys.read(copy, COPIED);
      const template: P11Attribute[] = COPIED.map((type, i) => ({ type, value: values[i] })).filter(
        ({ value }) => value !== undefined && !(Array.isArray(value) && value.length === 0),
      );
      template.push({ type: CKA.PRIVATE, value: false });
      const [clear] = callNative(this.#library, 'C_CreateObject', [this.#session, template]).values;
      for (const value of values) if (value instanceof Uint8Array) wipe(value);
      return clear as number | undefined;
    } finally {
      this.#library.call('C_DestroyObject', [this.#session, copy]);
      this.#directory.scan({ removed: file });
    }
  }
}
