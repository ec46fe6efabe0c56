import { CKF } from '../../core/pkcs11.js';
import type { CipherOperation } from './operations/cipher-operation.js';
import type { DigestOperation } from './operations/digest-operation.js';
import { fail } from './failure.js';
import type { SignOperation } from './operations/sign-operation.js';
import type { TokenView } from './token-view.js';

/** States of a session (PKCS #11 2.40, 3.3: CK_SESSION_INFO). */
const CKS = { RO_PUBLIC: 0, RO_USER: 1, RW_PUBLIC: 2, RW_USER: 3, RW_SO: 4 } as const;

/** The active operations of a session: at most one of each kind. */
export interface Operations {
  encrypt?: CipherOperation | undefined;
  decrypt?: CipherOperation | undefined;
  digest?: DigestOperation | undefined;
  sign?: SignOperation | undefined;
  verify?: SignOperation | undefined;
  /** handles that C_FindObjects has not returned yet */
  find?: { readonly handles: readonly number[]; at: number } | undefined;
}

/** One session of an application. */
export class P11Session {
  readonly handle: number;
  readonly slot: number;
  readonly view: TokenView;
  readonly isReadWrite: boolean;
  readonly operations: Operations = {};
  /** resolves when the previous call has finished */
  tail: Promise<void> | undefined;

  constructor(options: { handle: number; slot: number; view: TokenView; isReadWrite: boolean }) {
    this.handle = options.handle;
    this.slot = options.slot;
    this.view = options.view;
    this.isReadWrite = options.isReadWrite;
  }

  get state(): number {
    const { user } = this.view;
    if (user === 'so') return CKS.RW_SO;
    if (this.isReadWrite) return user ? CKS.RW_USER : CKS.RW_PUBLIC;
    return user ? CKS.RO_USER : CKS.RO_PUBLIC;
  }

  get flags(): number {
    return CKF.SERIAL_SESSION | (this.isReadWrite ? CKF.RW_SESSION : 0);
  }

  /** @throws P11Failure OPERATION_NOT_INITIALIZED */
  activeOperation<K extends keyof Operations>(kind: K): NonNullable<Operations[K]> {
    const operation = this.operations[kind];
    if (!operation) throw fail('OPERATION_NOT_INITIALIZED');
    return operation;
  }

  /** Cancels all active operations. */
  cancel(): void {
    for (const kind of Object.keys(this.operations) as (keyof Operations)[]) this.end(kind);
  }

  end(kind: keyof Operations): void {
    const operation = this.operations[kind];
    if (!operation) return;
    this.operations[kind] = undefined;
    if ('close' in operation) operation.close();
  }
}
