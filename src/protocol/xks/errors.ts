import { accept, open, optional, text, type Infer } from '../schema.js';
import { XKS_BOUNDS } from '../../core/key-stores/xks-bounds.js';

const SHOWN_NAME_CHARS_MAX = 64;

/** The errors of the XKS proxy API, with their HTTP status. */
export const XKS_ERRORS = {
  ValidationException: 400,
  InvalidStateException: 400,
  InvalidCiphertextException: 400,
  InvalidKeyUsageException: 400,
  AuthenticationFailedException: 401,
  AccessDeniedException: 403,
  KeyNotFoundException: 404,
  InvalidUriPathException: 404,
  ThrottlingException: 429,
  InternalException: 500,
  UnsupportedOperationException: 501,
  DependencyTimeoutException: 503,
} as const;

export type XksErrorName = keyof typeof XKS_ERRORS;

/** The body of an error response. */
export interface XksErrorResponse {
  readonly errorName: XksErrorName;
  /** printable ASCII */
  readonly errorMessage?: string | undefined;
}

const errorResponse = open({
  errorName: text({ max: 128 }),
  errorMessage: optional(
    text({ min: 0, max: XKS_BOUNDS.message_chars, pattern: /^[\u0020-\u007e]*$/ }),
  ),
});

const isErrorName = (name: string): name is XksErrorName => Object.hasOwn(XKS_ERRORS, name);

/** @returns `undefined` if the response is malformed or names no error of this API */
export function readXksError(value: unknown): XksErrorResponse | undefined {
  const response: Infer<typeof errorResponse> | undefined = accept(errorResponse, value);
  if (!response || !isErrorName(response.errorName)) return undefined;
  return { errorName: response.errorName, errorMessage: response.errorMessage };
}

/** How an error response departs from the specification. */
export interface ErrorFault {
  readonly kind: 'no-name' | 'unknown-name' | 'invalid-message' | 'wrong-status';
  readonly text: string;
}

export function findErrorFault(status: number, value: unknown): ErrorFault | undefined {
  const { errorName } = (value ?? {}) as { errorName?: unknown };
  const response = `a response with status ${status}`;
  if (typeof errorName !== 'string') {
    return { kind: 'no-name', text: `${response} has no JSON with an errorName` };
  }
  if (!isErrorName(errorName)) {
    const text = `${response} has the unknown errorName ${shortenErrorName(errorName)}`;
    return { kind: 'unknown-name', text };
  }
  if (!readXksError(value)) {
    const text =
      `the errorMessage of ${errorName} is not at most ` +
      `${XKS_BOUNDS.message_chars} printable ASCII characters`;
    return { kind: 'invalid-message', text };
  }
  const expected = XKS_ERRORS[errorName];
  if (status === expected) return undefined;
  const text = `${errorName} has the status ${status} instead of ${expected}`;
  return { kind: 'wrong-status', text };
}

/** Cuts between words, because `hideSecrets` would not recognize the beginning of a secret. */
export function shortenErrorName(name: string): string {
  if (name.length <= SHOWN_NAME_CHARS_MAX) return name;
  return name.slice(0, SHOWN_NAME_CHARS_MAX).replace(/[^\s.:=]*$/, '…');
}
