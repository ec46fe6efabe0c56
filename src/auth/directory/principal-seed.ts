// The principals and policies of a seed, as seed.ts takes them.
import type { UnrecordedChoice } from '../../protocol/seed-rule.js';
import type { Organization } from '../organization.js';
import type { SeededAccessKey } from './seeded-access-keys.js';

interface SeededPolicy {
  readonly name: string;
  readonly text: string;
}

export interface Seeded {
  readonly account: string;
  readonly name: string;
  /** begins and ends with a slash; default `/` */
  readonly path?: string | undefined;
  readonly tags?: readonly { readonly key: string; readonly value: string }[] | undefined;
}

export interface SeededPrincipal extends Seeded {
  /** inline policies */
  readonly policies?: readonly SeededPolicy[] | undefined;
  /** ARNs of managed policies */
  readonly attached?: readonly string[] | undefined;
  /** the ARN of a managed policy */
  readonly boundary?: string | undefined;
}

export type SeededGroup = Omit<SeededPrincipal, 'tags' | 'boundary'>;

export interface SeededUser extends SeededPrincipal {
  /** the names of its groups */
  readonly groups?: readonly string[] | undefined;
  readonly accessKeys?: readonly SeededAccessKey[] | undefined;
}

/** Access keys of an account's root. */
export interface SeededRoot {
  readonly account: string;
  /** if absent, the root keeps its keys, because several seeds may add to one account */
  readonly accessKeys?: readonly SeededAccessKey[] | undefined;
}

export interface SeededMembership {
  readonly account: string;
  /** null if the account leaves its organization */
  readonly organization: Organization | null;
}

export interface SeededRole extends SeededPrincipal {
  /** by default, it trusts nobody */
  readonly trust?: string | undefined;
  readonly description?: string | undefined;
  readonly maxSessionSeconds?: number | undefined;
}

export interface SeededManaged extends Seeded {
  readonly text: string;
}

/** The initial principals and policies of an installation. */
export interface PrincipalSeed {
  readonly memberships?: readonly SeededMembership[] | undefined;
  readonly roots?: readonly SeededRoot[] | undefined;
  readonly policies?: readonly SeededManaged[] | undefined;
  readonly groups?: readonly SeededGroup[] | undefined;
  readonly users?: readonly SeededUser[] | undefined;
  readonly roles?: readonly SeededRole[] | undefined;
  readonly unrecorded?: UnrecordedChoice | undefined;
  /** whether existing entries keep the fields that it omits */
  readonly isLayer?: boolean;
  /** whether it also puts back the access keys that were deleted or deactivated */
  readonly isOverride?: boolean;
}

/** `--as` ignores trust policies, so a role that is only used in that way needs none. */
export const TRUSTS_NOBODY = JSON.stringify({
  Version: '2012-10-17',
  Statement: [
    {
      Sid: 'SeededWithoutTrustPolicy',
      Effect: 'Deny',
      Principal: { AWS: '*' },
      Action: 'sts:AssumeRole',
    },
  ],
});
