// What code may know about an error besides its code, so that it never has to read the message.
//
// A detail stays among Keyspan's own processes: it is sent from an HSM, between machines and on the
// operator socket. Other callers may not be allowed to see it, so no other endpoint sends it.

/** These have the error codes for wrong credentials, although the credentials may be right. */
export type SignatureFault =
  /** a client on another machine has used an access key whose secret everybody knows */
  | 'known-secret'
  /** the refusal of the rule `session-token` */
  | 'session-token'
  /** a signature's date is too far from the real time */
  | 'signature-date'
  /** a signature is for a region that cannot exist */
  | 'signature-region'
  /** a signature is for another service or day, or leaves out a header that it must cover */
  | 'signature-form';

/** The details that need no further fields. */
type PlainKind =
  /** a time limit has passed that KEYSPAN_TIMEOUT_FACTOR raises */
  | 'timeout'
  /** the daemon closed the connection before it responded */
  | 'connection-cut'
  /** the client folder does not fit the installation at its address */
  | 'foreign-installation'
  /** a fault rule or a drill has caused the error */
  | 'injected'
  | SignatureFault
  /** the client's certificate reaches only KMS */
  | 'kms-only'
  | 'unknown-hsm'
  | 'unknown-cluster'
  | 'no-default-cluster'
  | 'seed-needs-cluster'
  /** the cluster's state does not allow the request, and the status has its next step */
  | 'cluster-state'
  /** the request has come too early: its obstacle ends with a slow step that is in progress */
  | 'premature'
  | 'no-hsm-started'
  /** a new key could not be stored on as many HSMs as the key-availability rule demands */
  | 'too-few-hsms'
  /** systemd runs the installation, and it is not running */
  | 'stopped-service'
  /** a proxy has refused the tunnel */
  | 'not-keyspan'
  /** a backup shows that the store may be an old copy */
  | 'old-store'
  | 'unsupported-hsm-type'
  /** the HSM has reached a capacity. Unlike a full queue, that does not pass by itself */
  | 'hsm-full'
  /** no room for a session key, but other logins hold at least half, and may free them */
  | 'hsm-full-for-now'
  /** the data does not decrypt, as opposed to a decrypted key that is unusable */
  | 'undecryptable'
  | 'unknown-alias'
  | 'alias-not-allowed'
  | 'pending-deletion'
  | 'unknown-permission'
  /** AWS's message is empty or vague, and the request's audit record has the reason */
  | 'reason-in-audit'
  /** a drill has taken the key's custom key store away */
  | 'key-store-outage';

/** KMS cannot use a key. */
export interface UnusableKey {
  readonly kind: 'unusable-key';
  /** what has failed: the key, KMS's own cluster, or the cluster of a custom key store */
  readonly scope: 'key' | 'cluster' | 'key-store';
  readonly arn?: string | undefined;
  /** the diagnosis and its remedy, if the daemon has found them */
  readonly diagnosis?: string;
}

/** Why a cluster cannot serve a request, if the reason is not that no HSM is active. */
export type UnavailableCause =
  | 'disk-full'
  | 'disk-error'
  | 'home-changed'
  | 'store-failed'
  | 'store-unreachable'
  | 'too-large'
  | 'hsm-failed'
  | 'hsm-slow'
  | 'connection-lost'
  | 'login-refused'
  | 'user-outdated'
  | 'key-not-on-active-hsm'
  | 'token-lost'
  | 'writes-limited'
  | 'cluster-changed'
  | 'last-hsm-leaving'
  | 'cluster-gone'
  | 'key-store-disconnected'
  | 'cut-off'
  | 'no-leader'
  | 'leader-lost'
  | 'unexpected';

export type ErrorDetail =
  | { readonly kind: PlainKind }
  | UnusableKey
  | { readonly kind: 'unavailable'; readonly cause: UnavailableCause }
  /** the proxy of an external key store has failed; `advice` if its health check has */
  | { readonly kind: 'proxy-failure'; readonly isUnreachable: boolean; readonly advice?: string }
  /** `isWithdrawn` if the certificate was valid once, and has expired or been revoked */
  | { readonly kind: 'client-certificate'; readonly isWithdrawn: boolean }
  /** AWS has something that Keyspan lacks. The action is absent if the request's own is meant */
  | { readonly kind: 'not-emulated'; readonly action?: string | undefined }
  /** the message may quote a secret, so logs get the other message */
  | { readonly kind: 'quotes-secret'; readonly safeMessage: string; readonly field: string }
  /** the message ends with this remedy, which a caller may want to show apart */
  | { readonly kind: 'has-remedy'; readonly remedy: string };

/** The options of an error whose detail is only a kind. */
export const withKind = (kind: PlainKind): { detail: ErrorDetail } => ({ detail: { kind } });

/** Reads a detail from another of Keyspan's processes. Nothing matches a newer release's kinds. */
export function readDetail(value: unknown): ErrorDetail | undefined {
  const kind = (value as { kind?: unknown } | null | undefined)?.kind;
  return typeof kind === 'string' ? (value as ErrorDetail) : undefined;
}

/** The property is not enumerable, so logs and users' programs see the error as without it. */
export function attachDetail(error: Error, detail: ErrorDetail | undefined): void {
  if (detail) Object.defineProperty(error, 'detail', { value: detail });
}
