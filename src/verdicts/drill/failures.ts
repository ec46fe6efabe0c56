// The failures of a drill, and the calls that they hit (docs/guides/drill-your-program.md).
import { LIMITS } from '../../core/limits.js';
import type { FailureName, DrillObservation } from '../../protocol/keyspan/drill/drill.js';
import type { Site } from '../../protocol/keyspan/drill/drill-sites.js';
import { nameForJava } from '../runner/java-names.js';
import {
  ATTRIBUTE_READ,
  AWS_CALLS,
  KMS_CHANGES,
  KMS_WORK,
  PKCS11_CHANGES,
  PKCS11_WORK,
  type Kind,
} from '../../protocol/keyspan/drill/call-kinds.js';
import type { ObservedRun } from './observed-run.js';
import { takesDuration, type DrillPlan } from './plan.js';

export type Normal = DrillObservation & Pick<ObservedRun, 'probes'>;

interface Failure {
  readonly description: string;
  /** why a program meets this failure in production */
  readonly cause: string;
  /** what a correct application does */
  readonly advice: string;
  /** the same for the JCE provider, where `advice` is in the terms of PKCS #11 */
  readonly jceAdvice?: string;
  /** how long it lasts, if that is a fixed time */
  readonly ms?: number;
  /** Lists the calls of the normal run that it can hit, the most telling first. */
  readonly listCalls: (normal: Normal) => readonly string[];
}

/** A call is hit a quarter of the way in. For a server, that is counted from its first answer. */
export const chooseNth = (calls: number, startUpCalls: number): number =>
  startUpCalls + Math.min(LIMITS.drill_nth_max, Math.ceil(Math.max(1, calls - startUpCalls) / 4));

/** Orders the calls by kind and then by name, so that their order is the same on every machine. */
function selectCalls({ calls }: Normal, kinds: readonly Kind[]): string[] {
  const made = Object.keys(calls).sort();
  return [...new Set(kinds.flatMap((kind) => made.filter((call) => kind.test(call))))];
}

function atPkcs11(normal: Normal): string[] {
  // the JCE provider reads attributes by itself, where its users cannot expect an error
  const isRead = (call: string): boolean =>
    call === ATTRIBUTE_READ && !normal.jceCalls.includes(call);
  return selectCalls(normal, [...PKCS11_WORK, { test: isRead }]);
}

const atKms = (normal: Normal): string[] => selectCalls(normal, KMS_WORK);
const atSites = (sites: readonly Site[]): string[] => [...new Set(sites.map(({ call }) => call))];

const OUTAGE = `${LIMITS.drill_outage_ms / 1_000} seconds`;

const NEW_SESSION_KEY = 'Create a session key again only if no data depends on the old one.';

export const JCE_SESSION_KEYS =
  'The provider recovers by itself, but its session keys may be gone. Use token keys ' +
  `(KeyAttribute.TOKEN), and repeat the operation. ${NEW_SESSION_KEY}`;

export const FAILURES: Readonly<Record<FailureName, Failure>> = {
  'hsm-dies': {
    description: 'an HSM dies',
    cause: 'AWS replaces HSMs for maintenance and after faults, while your program is running.',
    advice:
      'Session keys die with their HSM. Use token keys, which every HSM has, and repeat the ' +
      `operation. ${NEW_SESSION_KEY}`,
    listCalls: atPkcs11,
  },
  'hsm-hangs': {
    description: 'an HSM hangs',
    cause: 'An overloaded HSM or a network fault can delay a call by seconds.',
    advice:
      'Allow a call a few seconds, and repeat the operation if it fails. Use token keys, because ' +
      'session keys stay behind on that HSM.',
    listCalls: atPkcs11,
  },
  'hsms-away': {
    description: `all HSMs are away for ${OUTAGE}`,
    cause: 'A short network fault can cut a client off from all HSMs at once.',
    ms: LIMITS.drill_outage_ms,
    advice:
      'Keep trying for several seconds, with growing pauses: open a new session, log in, find ' +
      'the key again, and repeat the operation.',
    jceAdvice:
      "After AWS's ProviderException, keep repeating the operation for several seconds, with " +
      'growing pauses. The provider reconnects by itself. Use token keys, because session keys ' +
      'are lost.',
    listCalls: atPkcs11,
  },
  'session-lost': {
    description: 'the session is lost',
    cause: 'A session can end whenever the client loses its connection to the HSMs.',
    advice:
      'Discard the session. Open a new one, log in if necessary, find the key again, and ' +
      'repeat the operation from its Init call.',
    jceAdvice: JCE_SESSION_KEYS,
    listCalls: atPkcs11,
  },
  'login-lost': {
    description: 'the login is lost',
    cause: 'A login can end whenever the client loses its connection to the HSMs.',
    advice: 'Call C_Login again, find the key again, and repeat the operation from its Init call.',
    jceAdvice: JCE_SESSION_KEYS,
    listCalls: (normal) =>
      normal.calls.C_Login || normal.calls.C_LoginUser ? atPkcs11(normal) : [],
  },
  'cloudhsm-throttles': {
    description: 'CloudHSM throttles',
    cause: "CloudHSM rejects requests whenever the load exceeds the cluster's capacity.",
    advice:
      'After CKR_FUNCTION_FAILED, repeat the operation from its Init call, with growing pauses.',
    jceAdvice:
      'After an InternalException that says "could not queue the request", repeat the operation ' +
      'from its init method, with growing pauses.',
    listCalls: atPkcs11,
  },
  'kms-throttles': {
    description: 'KMS throttles',
    cause:
      "All programs in an account and region share KMS's request quotas, so any of them can " +
      'be throttled.',
    advice: "Leave the SDK's retries on, with at least three attempts, or retry with backoff.",
    listCalls: atKms,
  },
  'kms-internal-error': {
    description: 'KMS has an internal error',
    cause: 'KMS can fail any request with status 500, and expects its clients to retry.',
    advice: "Leave the SDK's retries on, or repeat a request that fails with status 500.",
    listCalls: atKms,
  },
  'response-lost': {
    description: 'a response is lost',
    cause: 'A connection can break after a change has been made, but before its response arrives.',
    advice:
      'The change may have been made. Before repeating the call, look for its result, such ' +
      'as the new key. If the change is already there, go on as if the call had succeeded.',
    listCalls: (normal) => selectCalls(normal, [...PKCS11_CHANGES, ...KMS_CHANGES]),
  },
  'key-store-unavailable': {
    description: `a key store is away for ${OUTAGE}`,
    cause: "A custom key store's keys are unusable while KMS cannot reach its cluster or proxy.",
    ms: LIMITS.drill_outage_ms,
    advice:
      'The SDKs do not retry KMSInvalidStateException. For a key in a custom key store, retry ' +
      'it for several seconds, with growing pauses.',
    listCalls: ({ sites = [] }) => atSites(sites.filter(({ usesKeyStore }) => usesKeyStore)),
  },
  'not-yet-visible': {
    description: 'a new resource is not visible yet',
    cause: 'KMS is eventually consistent, so a new key, alias or grant may not work at once.',
    advice:
      'After CreateKey or CreateAlias, retry NotFoundException for several seconds. After ' +
      'ReplicateKey, wait until the replica is Enabled. After CreateGrant, pass its token in ' +
      'GrantTokens. If a test itself creates the key, move that into a seed, or use a test kit ' +
      'and move it into a fixture, such as one of pytest, beforeEach or @BeforeAll.',
    listCalls: ({ firstUses = [] }) => atSites(firstUses),
  },
  'kms-hangs': {
    description: 'KMS never answers a request',
    cause: 'A network fault can leave a connection open without ever delivering the response.',
    ms: LIMITS.drill_kms_wait_ms,
    advice:
      'Give every request a time limit, and repeat one that reaches it. In JavaScript, give the ' +
      'client requestHandler: { requestTimeout: 5000, throwOnRequestTimeout: true }. In boto3, ' +
      'pass config=botocore.config.Config(connect_timeout=5, read_timeout=5). ' +
      "Go's SDK has no limit unless you pass a context with a deadline.",
    listCalls: atKms,
  },
  'kms-away': {
    description: 'KMS is away for a long time',
    cause: "An outage of the network or of KMS can last longer than the SDK's retries.",
    ms: LIMITS.drill_kms_outage_ms,
    advice:
      "When the SDK's retries are used up, fail only the current request. Keep running, do not " +
      'cache the error, and call KMS again for the next request.',
    listCalls: atKms,
  },
  'library-stuck': {
    description: 'the library is stuck',
    cause:
      "After a lost connection, some vendors' libraries fail until they are initialized " +
      'again. This has not been reported for CloudHSM.',
    advice:
      'If a new session fails too, call C_Finalize and C_Initialize. Then open a session, ' +
      'log in, find the key again, and repeat the operation.',
    // the JCE provider is CloudHSM's, which does not fail in this way
    listCalls: (normal) => atPkcs11(normal).filter((call) => !normal.jceCalls.includes(call)),
  },
  'short-pages': {
    description: 'a list has short pages',
    cause:
      'A page may have fewer items than you asked for, and real accounts have longer lists than ' +
      'tests do. Only the marker says whether a list has ended.',
    advice: "Read every page with the SDK's paginator.",
    listCalls: ({ lists = [] }) => lists.toSorted(),
  },
  'request-refused': {
    description: 'a request is refused',
    cause:
      'Any request can get an error that no SDK retries, for example after someone has changed a ' +
      'policy or the state of a key.',
    advice:
      'Catch only the errors that you expect, by their codes. For any other, repeat the request, ' +
      'or exit with a code other than 0 and print the error.',
    listCalls: (normal) => selectCalls(normal, AWS_CALLS),
  },
  'hsm-degraded': {
    description: 'a new HSM is DEGRADED',
    cause: 'The creation of an HSM can fail minutes after CreateHsm has succeeded.',
    advice:
      'While you wait for ACTIVE, also look for DEGRADED. Then delete that HSM and create ' +
      'another, or exit with a code other than 0 and print the state.',
    listCalls: (normal) => selectCalls(normal, [/^cloudhsm:CreateHsm$/]),
  },
  'connection-fails': {
    description: "a key store's connection has FAILED",
    cause: 'A connection can fail minutes after ConnectCustomKeyStore has succeeded.',
    advice:
      'While you wait for CONNECTED, also look for FAILED. Then disconnect the key store and ' +
      'connect it again, or exit with a code other than 0 and print the state.',
    listCalls: (normal) => selectCalls(normal, [/^kms:ConnectCustomKeyStore$/]),
  },
};

/** Whether `--call` is absent, or one of its values names this call. */
export const isWantedCall = (call: string, wanted: readonly string[] | undefined): boolean =>
  wanted === undefined ||
  [call, call.replace(/^\w+:/, ''), nameForJava(call)].some(
    (spelling) => spelling !== undefined && wanted.includes(spelling),
  );

export const chooseDuration = (name: FailureName, { duration }: DrillPlan): number | undefined =>
  duration && takesDuration(name) ? duration * 1_000 : FAILURES[name].ms;
