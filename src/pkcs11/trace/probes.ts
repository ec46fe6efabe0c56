// Tools that list objects try every slot and every attribute, and ignore the refusals.
import { CKR } from '../../core/pkcs11.js';
import type { P11Args } from '../../protocol/p11/calls.js';
import type { ObservedApplication } from '../observed-application.js';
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

/**
 * Tells an application that tries every slot, as GnuTLS does, from one that has chosen the free
 * slot by mistake. The free slot is listed last, so only the former has opened a session before.
 */
export class SlotSearches {
  /** the applications that have opened a session since they last listed the slots */
  readonly #withToken = new WeakSet<ObservedApplication>();

  note(application: ObservedApplication, { call }: ObservedRequest, rv: number): void {
    if (call === 'C_GetSlotList') this.#withToken.delete(application);
    if (call === 'C_OpenSession' && rv === CKR.OK) this.#withToken.add(application);
  }

  isProbe(application: ObservedApplication, { call }: ObservedRequest, rv: number): boolean {
    const isFreeSlot = call === 'C_OpenSession' && rv === CKR.TOKEN_NOT_RECOGNIZED;
    return isFreeSlot && this.#withToken.has(application);
  }
}
