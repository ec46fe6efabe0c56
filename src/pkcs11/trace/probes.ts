// Tools that list objects ask for every attribute that they know, and ignore the refusals.
import { CKR } from '../../core/pkcs11.js';
import type { P11Args } from '../../protocol/p11/calls.js';
import type { ObservedRequest } from '../server/application.js';

export const isAttributeProbe = ({ call }: ObservedRequest, rv: number): boolean =>
  call === 'C_GetAttributeValue' && rv === CKR.ATTRIBUTE_TYPE_INVALID;

/**
 * Whether a sensitive value was refused in a call that a listing would make too: one that asks for
 * a length or for several attributes. Only the application's next call tells which it was.
 */
export function mayBeValueProbe({ call, args }: ObservedRequest, rv: number): boolean {
  if (call !== 'C_GetAttributeValue' || rv !== CKR.ATTRIBUTE_SENSITIVE) return false;
  const [, , wanted] = args as P11Args<'C_GetAttributeValue'>;
  return wanted.length > 1 || wanted[0]?.capacity === 0;
}

export const continuesListing = ({ call }: ObservedRequest): boolean =>
  call === 'C_GetAttributeValue' || call === 'C_FindObjects' || call === 'C_FindObjectsFinal';
