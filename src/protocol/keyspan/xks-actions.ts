// The operator's actions on the tenants of Keyspan's XKS proxy, and on the proxies that KMS calls.
import { LIMITS } from '../../core/limits.js';
import { action, returns } from '../action.js';
import { int, object, optional, text } from '../schema.js';
import type { ProxyTracePage } from './key-stores.js';

/** A credential for AWS's CreateCustomKeyStore, as the AWS console reads it from a file. */
export interface XksCredentialDocument {
  readonly XksProxyUriPath: string;
  readonly XksProxyAuthenticationCredential: {
    readonly AccessKeyId: string;
    readonly RawSecretAccessKey: string;
  };
}

/** A tenant of the XKS proxy, without secrets. */
export interface XksTenantStatus {
  readonly path: string;
  /** the crypto-user whose keys it uses */
  readonly user: string;
  /** the user's cluster, unless it is the default cluster */
  readonly cluster?: string | undefined;
  /** JSON */
  readonly policy?: string | undefined;
  readonly credentials: readonly {
    readonly accessKeyId: string;
    /** ISO 8601, UTC */
    readonly created: string;
  }[];
}

/** a cluster's id; if absent, the default cluster */
const cluster = optional(text({ max: 64 }));
/** XksProxyUriPath of the KMS API */
const xksPath = text({ max: 128, pattern: /^(?:\/[A-Za-z0-9_-]+)*\/kms\/xks\/v1$/ });
const xksPolicy = text({ max: LIMITS.xks_policy_max_chars });

export const XKS_ACTIONS = {
  XksCredentialCreate: action(
    object({
      cluster,
      path: xksPath,
      /** a crypto-user; defaults to the one that `up` creates, whose password is known */
      user: optional(
        object({
          name: text({ max: LIMITS.hsm_user_name_max_chars }),
          password: text({ max: LIMITS.hsm_password_max_chars }),
        }),
      ),
      /** if absent, the tenant's policy is kept */
      policy: optional(xksPolicy),
    }),
    returns<XksCredentialDocument>(),
  ),
  XksCredentialList: action(
    object({}),
    returns<{ readonly tenants: readonly XksTenantStatus[] }>(),
  ),
  XksCredentialDelete: action(
    object({ accessKeyId: text({ max: 30 }) }),
    returns<{ readonly accessKeyId: string }>(),
  ),
  /** omit `policy` to remove the tenant's policy */
  XksPolicySet: action(
    object({ path: xksPath, policy: optional(xksPolicy) }),
    returns<{ readonly path: string }>(),
  ),
};

export const PROXY_ACTIONS = {
  /** asks the connected proxies for their health, which the status then has */
  ProxyHealthCheck: action(object({}), returns()),
  ProxyTrace: action(
    object({
      id: text({ max: 64 }),
      /** the previous page's `next`; by default all that are kept */
      from: optional(int({ min: 0 })),
      /** first asks for the proxy's health, if the last answer is older than this */
      healthMaxAgeMs: optional(int({ min: 1_000 })),
    }),
    returns<ProxyTracePage>(),
    { console: 'read' },
  ),
};
