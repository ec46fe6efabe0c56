// What an injected error means for an application, whoever answers its calls.
import { InjectedError } from '../../core/faults/application-faults.js';
import { CKR, ckrName } from '../../core/pkcs11.js';
import type { P11CallName } from '../../protocol/p11/calls.js';
import { LOSES } from '../../protocol/p11/watch.js';
import { InjectedFailure, returnValue } from './failure.js';

const EXEMPT: ReadonlySet<P11CallName | undefined> = new Set<P11CallName | undefined>([
  undefined,
  'C_Initialize',
  'C_Finalize',
  'C_GetInfo',
  'C_WaitForSlotEvent',
  'C_DirectUse',
  'C_LocalAnswer',
  'C_HasLogin',
  'C_EndOperation',
]);

/** The calls that get no faults: the library's own, and those that the module makes by itself. */
export const isExempt = (call: P11CallName | undefined): boolean => EXEMPT.has(call);

export const toFailure = ({ code, message }: InjectedError): InjectedFailure =>
  new InjectedFailure(CKR[code.slice('CKR_'.length) as keyof typeof CKR], message);

/** @returns the `LOSES` flags that make an application's state match an error */
export function findLosses(rv: number): number {
  switch (rv) {
    case CKR.SESSION_HANDLE_INVALID:
    case CKR.SESSION_CLOSED:
      return LOSES.SESSION;
    case CKR.DEVICE_REMOVED:
    case CKR.TOKEN_NOT_PRESENT:
      return LOSES.TOKEN;
    case CKR.USER_NOT_LOGGED_IN:
      return LOSES.OPERATION | LOSES.LOGIN;
    case CKR.BUFFER_TOO_SMALL:
    case CKR.OPERATION_ACTIVE:
      return 0;
    default:
      return LOSES.OPERATION;
  }
}

export const nameError = (error: unknown): string =>
  error instanceof InjectedError ? error.code : ckrName(returnValue(error) ?? CKR.GENERAL_ERROR);
