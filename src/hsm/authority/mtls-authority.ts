import { LIMITS } from '../../core/limits.js';
import type { HsmFields } from '../../protocol/hsm/frames.js';
import type { MtlsPolicy } from '../../protocol/hsm/mtls-frames.js';
import type { Session } from './authority.js';
import type { Refusal } from './refusal.js';

/**
 * The rules for changing the policy of mutual TLS. Each function returns the same policy if it
 * already has the change. They are pure, and all messages but the last anchor's are CloudHSM's.
 */
export type MtlsDecision = Refusal | MtlsPolicy;

const REFERENCES = Array.from({ length: LIMITS.mtls_anchors_max }, (_, index) => index + 1);
/** Only the admin with this name may change the enforcement. */
const DEFAULT_ADMIN = 'admin';

const refuse = (message: string): Refusal => ({ refuse: 'HsmMtlsRefused', message });

const revise = (policy: MtlsPolicy, change: Partial<MtlsPolicy>): MtlsPolicy => ({
  ...policy,
  ...change,
  revision: policy.revision + 1,
});

export function addAnchor(
  policy: MtlsPolicy,
  { certificate, reference: wanted }: HsmFields<'mtls-register'>,
): MtlsDecision {
  const { anchors } = policy;
  if (anchors.some((anchor) => anchor.certificate === certificate)) return policy;
  const free = REFERENCES.filter((one) => anchors.every(({ reference }) => reference !== one));
  const reference = free.find((one) => one === wanted) ?? free[0];
  if (reference === undefined) return refuse('Maximum number of certificates registered.');
  const all = [...anchors, { reference, certificate }];
  return revise(policy, { anchors: all.sort((a, b) => a.reference - b.reference) });
}

export function removeAnchor(
  policy: MtlsPolicy,
  { reference }: HsmFields<'mtls-deregister'>,
): MtlsDecision {
  const anchors = policy.anchors.filter((anchor) => anchor.reference !== reference);
  if (anchors.length === policy.anchors.length) return policy;
  if (anchors.length > 0 || policy.level === 'none') return revise(policy, { anchors });
  return refuse(
    'The last trust anchor cannot be deregistered while mtls is enforced, because no client ' +
      'could connect again. Set the enforcement level to none first.',
  );
}

export function setLevel(
  policy: MtlsPolicy,
  { level, isMutual }: HsmFields<'mtls-enforce'>,
  { username }: Session,
): MtlsDecision {
  if (username !== DEFAULT_ADMIN)
    return refuse('An Admin must be logged in to set policy on an HSM');
  // an HSM that missed every registration could not have made a mutual connection
  if (!isMutual || (level === 'cluster' && policy.anchors.length === 0)) {
    return refuse(
      'Failed to set the mtls enforcement. ' +
        'Current connection must be mtls to set this enforcement.',
    );
  }
  return level === policy.level ? policy : revise(policy, { level });
}
