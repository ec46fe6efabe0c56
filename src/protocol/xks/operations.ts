/** The service in the scope of a request's signature (AWS Signature Version 4). */
export const XKS_SERVICE = 'kms-xks-proxy';

/** The operations on a key, by the last part of their paths. */
const KEY_OPERATIONS = {
  metadata: 'GetKeyMetadata',
  encrypt: 'Encrypt',
  decrypt: 'Decrypt',
} as const;

type LastPart = keyof typeof KEY_OPERATIONS;
export type XksKeyOperation = (typeof KEY_OPERATIONS)[LastPart];
/** The operations of the XKS proxy API. Each is a POST to its own path. */
export type XksOperation = XksKeyOperation | 'GetHealthStatus';

const LAST_PARTS: Readonly<Record<XksKeyOperation, LastPart>> = {
  GetKeyMetadata: 'metadata',
  Encrypt: 'encrypt',
  Decrypt: 'decrypt',
};

/** The operation that a path refers to. */
export type XksTarget = {
  /** AWS's XksProxyUriPath: `/kms/xks/v1`, after a prefix that identifies the tenant */
  readonly uriPath: string;
} & (
  | { readonly operation: 'GetHealthStatus' }
  | { readonly operation: XksKeyOperation; readonly keyId: string }
);

const URI_PATH = '((?:/[A-Za-z0-9/_-]+)?/kms/xks/v1)';
/**
 * Excludes `.` and `..`, which any intermediary that normalizes paths would turn into a different
 * path.
 */
const KEY_ID = '(?!\\.{1,2}/)([A-Za-z0-9._-]{1,128})';
const HEALTH_PATH = new RegExp(`^${URI_PATH}/health$`);
const KEY_PATH = new RegExp(`^${URI_PATH}/keys/${KEY_ID}/(metadata|encrypt|decrypt)$`);

/** Parses a request's path. Returns `undefined` if it is not a path of this API. */
export function readXksPath(path: string): XksTarget | undefined {
  const health = HEALTH_PATH.exec(path)?.[1];
  if (health !== undefined) return { uriPath: health, operation: 'GetHealthStatus' };
  const [, uriPath, keyId, last] = KEY_PATH.exec(path) ?? [];
  if (uriPath === undefined || keyId === undefined) return undefined;
  return { uriPath, operation: KEY_OPERATIONS[last as LastPart], keyId };
}

/** Builds a request's path; the inverse of `readXksPath`. */
export function writeXksPath({
  uriPath,
  operation,
  keyId = '',
}: {
  uriPath: string;
  operation: XksOperation;
  keyId?: string;
}): string {
  if (operation === 'GetHealthStatus') return `${uriPath}/health`;
  return `${uriPath}/keys/${keyId}/${LAST_PARTS[operation]}`;
}
