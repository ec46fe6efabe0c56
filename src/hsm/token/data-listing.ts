import { CKA, CKO } from '../../core/pkcs11.js';
import { findObjects, tryReadExisting } from './objects.js';
import type { Handle, Token } from './token.js';

export interface ListedData {
  readonly handle: Handle;
  readonly label: string;
  readonly value: Buffer;
}

const TEMPLATE = [
  { type: CKA.CLASS, value: CKO.DATA },
  { type: CKA.TOKEN, value: true },
];

/**
 * Lists a token's readable data objects once for all applications, because every search takes time
 * proportional to the number of objects. They are grouped by application here, because one damaged
 * object makes any search by private attributes fail.
 */
export class DataListing {
  readonly #token: Token;
  readonly #byApplication = new Map<string, ListedData[]>();
  /** in reverse order; undefined before the search */
  #unread: Handle[] | undefined;

  constructor(token: Token) {
    this.#token = token;
  }

  /** Reads up to `count` objects ahead of `take`. Returns false when none are left. */
  readSome(count: number): boolean {
    const unread = (this.#unread ??= findObjects(this.#token, TEMPLATE).reverse());
    for (let done = 0; done < count && unread.length > 0; done += 1) {
      this.#read(unread.at(-1) as Handle);
      unread.pop();
    }
    return unread.length > 0;
  }

  /** Hands over an application's objects. Call it once, before the application changes any. */
  take(application: string): ListedData[] {
    this.readSome(Infinity);
    const listed = this.#byApplication.get(application) ?? [];
    this.#byApplication.delete(application);
    return listed;
  }

  #read(handle: Handle): void {
    const read = tryReadExisting(this.#token, handle, [CKA.APPLICATION, CKA.LABEL, CKA.VALUE]);
    if (read === 'gone') return;
    const [owner, label, value] = read ?? [];
    if (!owner || !label || !value) return;
    const application = owner.toString('utf8');
    const siblings = this.#byApplication.get(application) ?? [];
    siblings.push({ handle, label: label.toString('utf8'), value });
    this.#byApplication.set(application, siblings);
  }
}
