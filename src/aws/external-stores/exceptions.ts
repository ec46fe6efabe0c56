import type { ErrorCode } from '../../core/errors.js';
import { ExplainedError } from '../../core/errors/explained-error.js';
import type { ConnectionErrorCode } from '../../core/key-stores/connection-failure.js';
import { XksFailure, type XksFault } from '../../protocol/xks/failure.js';
import { adviseOnProxy } from './store-advice.js';

/** What KMS returns when a proxy fails, unless the failure is transient. */
interface Consequence {
  /** the error of CreateCustomKeyStore and UpdateCustomKeyStore */
  readonly store: ErrorCode;
  /** the error of CreateKey. Cryptographic operations get KMSInvalidStateException */
  readonly key: ErrorCode;
  /** the error code of a key store that could not be connected */
  readonly connection: ConnectionErrorCode;
  /** the message for all of these */
  readonly message: string;
}

const UNREADABLE = {
  store: 'XksProxyInvalidResponseException',
  key: 'CustomKeyStoreInvalidStateException',
  connection: 'XKS_PROXY_INVALID_RESPONSE',
  message:
    'AWS KMS cannot interpret the response from the external key store proxy. If you see this ' +
    'error repeatedly, consult your external key store proxy administrator.',
} as const satisfies Consequence;

const UNREACHABLE = {
  store: 'XksProxyUriUnreachableException',
  key: 'CustomKeyStoreInvalidStateException',
  connection: 'XKS_PROXY_NOT_REACHABLE',
} as const;

/**
 * From the KMS guide's "Monitor external key stores" and "Troubleshooting external key stores".
 * Where they are silent, from "Error codes" in the older specification of the proxy API.
 */
const CONSEQUENCES: Readonly<Record<XksFault, Consequence>> = {
  ValidationException: UNREADABLE,
  InvalidStateException: {
    ...UNREADABLE,
    key: 'XksKeyInvalidConfigurationException',
    message:
      'The external key store proxy rejected the request because the external key is not ' +
      'enabled in the external key manager.',
  },
  InvalidCiphertextException: {
    ...UNREADABLE,
    message:
      'The external key store proxy rejected the request because the specified ciphertext or ' +
      'additional authenticated data is corrupted, missing, or otherwise invalid.',
  },
  InvalidKeyUsageException: {
    ...UNREADABLE,
    key: 'XksKeyInvalidConfigurationException',
    message:
      'The external key store proxy rejected the request because the external key does not ' +
      'support the requested operation.',
  },
  AuthenticationFailedException: {
    store: 'XksProxyIncorrectAuthenticationCredentialException',
    key: 'CustomKeyStoreInvalidStateException',
    connection: 'INVALID_CREDENTIALS',
    message:
      'The external key store proxy rejected the request because it could not authenticate AWS ' +
      'KMS. Verify the credentials for your external key store and update if necessary.',
  },
  AccessDeniedException: {
    store: 'XksProxyInvalidConfigurationException',
    key: 'CustomKeyStoreInvalidStateException',
    connection: 'XKS_PROXY_ACCESS_DENIED',
    message:
      'The external key store proxy denied access to the operation. Verify that the user and ' +
      'the external key are both authorized for this operation, and try the request again.',
  },
  KeyNotFoundException: {
    ...UNREADABLE,
    key: 'XksKeyNotFoundException',
    message:
      'The external key store proxy rejected the request because it could not find the external ' +
      'key.',
  },
  InvalidUriPathException: {
    store: 'XksProxyInvalidConfigurationException',
    key: 'CustomKeyStoreInvalidStateException',
    connection: 'XKS_PROXY_INVALID_CONFIGURATION',
    message:
      'The external key store proxy rejected the request because of an invalid URI path. ' +
      'Verify the URI path for your external key store and update if necessary.',
  },
  // the guide's two pages disagree about CreateKey, so its exception is not confirmed
  UnsupportedOperationException: {
    ...UNREADABLE,
    store: 'UnsupportedOperationException',
    key: 'XksKeyInvalidConfigurationException',
    message:
      'The external key store proxy rejected the request because it does not support the ' +
      'requested cryptographic operation.',
  },
  DependencyTimeoutException: {
    ...UNREACHABLE,
    connection: 'XKS_PROXY_TIMED_OUT',
    message:
      'The external key store proxy did not respond to the request in the time allotted. ' +
      'Retry the request. If you see this error repeatedly, report it to your external key ' +
      'store proxy administrator.',
  },
  ThrottlingException: {
    ...UNREACHABLE,
    message:
      'The external key store proxy rejected the request due to a very high request rate. ' +
      'Reduce the frequency of your calls using KMS keys in this external key store.',
  },
  InternalException: {
    ...UNREADABLE,
    message:
      'The external key store proxy rejected the request because it cannot communicate with ' +
      'the external key manager. Verify that the external key store proxy configuration is ' +
      'correct and that the external key manager is available.',
  },
  AddressRefused: {
    ...UNREACHABLE,
    message:
      'The setting keyStoreAddresses does not allow a connection to the external key store ' +
      "proxy's address.",
  },
  Unreachable: {
    ...UNREACHABLE,
    message:
      'AWS KMS cannot communicate with the external key store proxy. This might be a ' +
      'transient network issue. If you see this error repeatedly, verify that your external ' +
      'key store proxy is active and is connected to the network, and that its endpoint URI ' +
      'is correct in your external key store.',
  },
  TlsRefused: {
    store: 'XksProxyInvalidConfigurationException',
    key: 'CustomKeyStoreInvalidStateException',
    connection: 'XKS_PROXY_INVALID_TLS_CONFIGURATION',
    message:
      'AWS KMS cannot establish a TLS connection to the external key store proxy. Verify the ' +
      'TLS configuration, including its certificate.',
  },
  TimedOut: {
    ...UNREACHABLE,
    connection: 'XKS_PROXY_TIMED_OUT',
    message:
      'AWS KMS rejected the request because the external key store proxy did not respond in ' +
      'time. Retry the request. If you see this error repeatedly, report it to your external ' +
      'key store proxy administrator.',
  },
  Malformed: UNREADABLE,
  WrongPlaintext: {
    ...UNREADABLE,
    message:
      'The ciphertext that the external key store proxy submitted for decryption, or the ' +
      'encryption context, is corrupted, missing, or otherwise invalid.',
  },
};

/** KMS cannot reach the proxy, or the proxy cannot reach its key manager. */
const OUT_OF_REACH: ReadonlySet<XksFault> = new Set(['Unreachable', 'InternalException']);

/** The operation that needed the proxy. */
export type NeededBy = 'store' | 'key' | 'cryptography';

/** Converts an XksFailure to AWS's exception. Other errors pass through unchanged. */
export function toException(error: unknown, by: NeededBy): unknown {
  if (!(error instanceof XksFailure)) return error;
  const message = error.awsMessage ?? CONSEQUENCES[error.fault].message;
  const detail = {
    kind: 'proxy-failure',
    isUnreachable: OUT_OF_REACH.has(error.fault),
    ...(by === 'store' && { advice: adviseOnProxy(error) }),
  } as const;
  const limit =
    error.fault === 'TimedOut' ? ' (the time limit is the setting keyStoreTimeoutMs)' : '';
  return new ExplainedError(chooseCode(error, by), error.message + limit, message, detail);
}

function chooseCode({ fault, isTransient }: XksFailure, by: NeededBy): ErrorCode {
  if (isTransient) return 'KMSInternalException';
  if (by === 'cryptography') return 'KMSInvalidStateException';
  return CONSEQUENCES[fault][by];
}

export const connectionError = ({ fault }: XksFailure): ConnectionErrorCode =>
  CONSEQUENCES[fault].connection;
