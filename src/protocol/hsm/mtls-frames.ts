// The HSM's frames for mutual TLS between clients and the cluster.
import { LIMITS } from '../../core/limits.js';
import { bytes, flag, int, list, object, oneOf, optional, text, type Infer } from '../schema.js';
import { approvalSchema } from './user-schemas.js';

export const MTLS_LEVELS = ['none', 'cluster'] as const;
export type MtlsLevel = (typeof MTLS_LEVELS)[number];

const approval = optional(approvalSchema(bytes));
const reference = int({ min: 1, max: LIMITS.mtls_anchors_max });
/** a CA's certificate, followed by its issuers if it is not a root; PEM */
const certificate = text({ max: LIMITS.mtls_anchor_max_bytes });

export const mtlsPolicy = object({
  /** the number of changes that the policy has had, which tells the newer of two policies */
  revision: int({ min: 0 }),
  level: oneOf(...MTLS_LEVELS),
  anchors: list(object({ reference, certificate }), { max: LIMITS.mtls_anchors_max }),
});
export type MtlsPolicy = Infer<typeof mtlsPolicy>;

export const NO_MTLS: MtlsPolicy = { revision: 0, level: 'none', anchors: [] };

/** Formats a trust anchor's reference as CloudHSM's CLI does, such as `0x01`. */
export const formatAnchorReference = (number: number): string =>
  `0x${number.toString(16).padStart(2, '0')}`;

/** The fields of each operation. */
export const MTLS_FIELDS = {
  /** `reference`: the one that other HSMs use for this anchor */
  'mtls-register': object({ certificate, reference: optional(reference), approval }),
  'mtls-deregister': object({ reference: int({ min: 0 }), approval }),
  /** `isMutual`: whether the admin's connection has a certificate from a trust anchor */
  'mtls-enforce': object({ level: oneOf(...MTLS_LEVELS), isMutual: flag, approval }),
} as const;

/** `isChanged` is false if the HSM already had the change. */
export interface MtlsChange {
  readonly isChanged: boolean;
}

/** The result of each operation. */
export interface MtlsResults {
  'mtls-policy': MtlsPolicy;
  'mtls-register': MtlsChange;
  'mtls-deregister': MtlsChange;
  'mtls-enforce': MtlsChange;
}
