import { CKM } from '../../core/pkcs11.js';

export type VendorMechanism = Extract<keyof typeof CKM, `CLOUDHSM_${string}`>;

/** Names one of AWS's mechanisms with its number, because bindings such as pkcs11js lack it. */
export const citeMechanism = (name: VendorMechanism): string =>
  `CKM_${name} (0x${CKM[name].toString(16).toUpperCase()})`;
