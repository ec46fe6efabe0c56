import type { CliRole, AdminService } from './user-schemas.js';

/** An HSM in the format of CloudHSM's CLI. `hsm-id` is added by Keyspan. */
export interface HsmInfo {
  readonly 'hsm-id': string;
  readonly vendor: string;
  readonly model: string;
  readonly 'serial-number': string;
  readonly 'hardware-version-major': string;
  readonly 'hardware-version-minor': string;
  readonly 'firmware-version-major': string;
  readonly 'firmware-version-minor': string;
  readonly 'firmware-build-number': string;
  readonly 'firmware-id': string;
  readonly 'fips-state': string;
}

type Coverage = 'full' | 'inconsistent';

/** `token-sign` is the only strategy. */
export interface UserStrategy {
  readonly strategy: 'token-sign';
  readonly status: 'enabled' | 'disabled' | 'inconsistent';
}

/**
 * An HSM user, as listed across a cluster. A field is `inconsistent` if the HSMs disagree on it.
 */
export interface ListedUser {
  readonly username: string;
  readonly role: string;
  readonly locked: 'true' | 'false' | 'inconsistent';
  readonly mfa: readonly UserStrategy[];
  readonly quorum: readonly UserStrategy[];
  readonly 'cluster-coverage': Coverage;
  /** as in `ChangedUser` */
  readonly 'missed-by'?: readonly string[];
}

/** The user that a command affected. */
export interface CliUser {
  readonly username: string;
  readonly role: CliRole;
}

export interface ChangedUser extends CliUser {
  /**
   * the HSMs that missed this change. The user cannot log in to these HSMs. Repeat the change when
   * they are back in service
   */
  readonly 'missed-by'?: readonly string[];
}

/** A challenge from one HSM, which a user must sign (SHA-256, PKCS #1 v1.5, RSA-2048). */
export interface UnsignedToken {
  readonly hsm: string;
  /** the data to sign */
  readonly token: Uint8Array;
}

/**
 * One entry in the result of `HsmQuorum.list`. Tokens with the same user, service and key share one
 * entry.
 */
export type ListedToken =
  | {
      readonly username: string;
      readonly service: AdminService;
      readonly 'approvals-required': number | 'inconsistent';
      readonly 'number-of-approvals': number;
      readonly 'token-timeout-seconds': number;
      readonly 'cluster-coverage': Coverage;
    }
  | {
      readonly username: string;
      readonly service: 'key-usage' | 'key-management';
      readonly 'key-reference': string;
      readonly 'minimum-token-count': number;
    };

export type QuorumValues = Readonly<Record<AdminService, number | 'inconsistent'>>;

/** A trust anchor for mutual TLS, in the format of CloudHSM's CLI. */
export interface ListedAnchor {
  readonly 'certificate-reference': string;
  /** PEM */
  readonly certificate: string;
  readonly 'cluster-coverage': Coverage;
}

/** An owner of a key, or a user with whom it is shared. */
export interface KeyUser {
  readonly username: string;
  readonly 'key-coverage': Coverage;
}

export type AttributeValue = boolean | string | number;

/**
 * A key in the format of CloudHSM's CLI. An attribute is `inconsistent` if the HSMs disagree on it.
 */
export interface DescribedKey {
  readonly 'key-reference': string;
  readonly 'key-info': {
    readonly 'key-owners': readonly KeyUser[];
    readonly 'shared-users': readonly KeyUser[];
    readonly 'key-quorum-values': {
      readonly 'manage-key-quorum-value': number;
      readonly 'use-key-quorum-value': number;
    };
    readonly 'cluster-coverage': Coverage;
  };
  readonly attributes: Readonly<Record<string, AttributeValue>>;
}

/** A key's reference and label. */
export interface BriefKey {
  readonly 'key-reference': string;
  readonly attributes: { readonly label: string };
}
