// What the components of AWS's client layout, their bridge and the daemon agree on.
import { LIMITS } from '../../core/limits.js';
import { flag, int, object, oneOf, orElse, type Infer } from '../schema.js';

/** The components that reach a cluster through the bridge, and so speak PKCS #11 to the daemon. */
export const BRIDGED_COMPONENTS = ['pkcs11', 'jce', 'dyn', 'openssl-provider'] as const;
export type BridgedComponent = (typeof BRIDGED_COMPONENTS)[number];

/** What AWS's PKCS #11 library says about itself in C_GetInfo. */
export const CLOUDHSM_LIBRARY = { manufacturer: 'CloudHSM', major: 5, minor: 18 } as const;

/** A bridge that cannot connect sends this in place of a protocol version, and then a message. */
export const BRIDGE_FAILED = 0xff;

/**
 * A key's reference, as `cloudhsm-cli` shows it, in eight big-endian bytes. AWS's PKCS #11 library
 * has no such attribute, so only the other components get it.
 */
export const CKA_KEY_REFERENCE = 0xcb53_0001;

/**
 * Marks a stream from a component, and carries its settings as JSON. Such a stream may be signed
 * instead of having a certificate from the client CA.
 */
export const P11_CLOUDHSM_HEADER = 'keyspan-cloudhsm-client';

/** A client may leave these out. */
const DEFAULTS = {
  component: 'pkcs11',
  slot: 1,
  ecdhWithoutKdf: false,
  ecdsaWithWeakHash: false,
  clearKeyExtraction: false,
} as const;

export const cloudHsmSettings = object({
  component: orElse(oneOf(...BRIDGED_COMPONENTS), DEFAULTS.component),
  /** the cluster's place in the configuration file, which is the id of its slot */
  slot: orElse(int({ min: 1, max: LIMITS.client_clusters_max }), DEFAULTS.slot),
  keyAvailabilityCheck: flag,
  certificateStorage: flag,
  /** whether the key availability check waits for an HSM that is restarting */
  retries: flag,
  ecdhWithoutKdf: orElse(flag, DEFAULTS.ecdhWithoutKdf),
  ecdsaWithWeakHash: orElse(flag, DEFAULTS.ecdsaWithWeakHash),
  clearKeyExtraction: orElse(flag, DEFAULTS.clearKeyExtraction),
});
export type CloudHsmSettings = Infer<typeof cloudHsmSettings>;

/** Each slot has its own range of session handles, by which the bridge routes calls. */
const SESSIONS_PER_SLOT = 2 ** 40;
export const getFirstSession = (slot: number): number => (slot - 1) * SESSIONS_PER_SLOT + 1;
export const findSlotOfSession = (handle: number): number =>
  Math.floor(handle / SESSIONS_PER_SLOT) + 1;
