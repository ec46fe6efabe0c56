// The failures of a drill, and the calls that they hit (docs/guides/drill-your-program.md).
import { LIMITS } from '../../core/limits.js';
import type {
  FailureName,
  PlannedFailure,
  DrillObservation,
} from '../../protocol/keyspan/drill.js';
import { nameForJava } from '../runner/java-names.js';
import {
  KMS_CHANGES,
  KMS_WORK,
  PKCS11_CHANGES,
  PKCS11_WORK,
  type Kind,
} from '../../protocol/keyspan/call-kinds.js';
import type { ObservedRun } from './observed-run.js';
import { takesDuration, type DrillPlan } from './plan.js';

type Normal = DrillObservation & Pick<ObservedRun, 'probes'>;
type Site = Omit<PlannedFailure, 'name'>;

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
  /** Lists the calls of the normal run that it can hit: for each interface, the best first. */
  readonly findSites: (normal: Normal) => readonly (readonly Site[])[];
}

/**
 * Orders the calls by kind, and then by frequency. Each is hit a quarter of the way in, which for a
 * server that is probed is counted from its first answer.
 */
function listSites({ calls, peakCalls = calls, probes }: Normal, kinds: readonly Kind[]): Site[] {
  const countEarly = (call: string): number => probes?.startUpCalls[call] ?? 0;
  const made = Object.entries(calls)
    .map(([call, count]) => [call, count - countEarly(call)] as const)
    .filter(([, count]) => count > 0)
    .sort(([a, m], [b, n]) => n - m || a.localeCompare(b));
  const matching = new Set(kinds.flatMap((kind) => made.filter(([name]) => kind.test(name))));
  return [...matching].map(([call]) => ({
    call,
    nth: countEarly(call) + Math.ceil(Math.max(1, (peakCalls[call] ?? 1) - countEarly(call)) / 4),
  }));
}

const atPkcs11 = (normal: Normal) => [listSites(normal, PKCS11_WORK)];
const atKms = (normal: Normal) => [listSites(normal, KMS_WORK)];
const atFirst = (call: string | undefined) => (call === undefined ? [] : [[{ call }]]);

const OUTAGE = `${LIMITS.drill_outage_ms / 1_000} seconds`;

const JCE_SESSION_KEYS =
  'The provider recovers by itself, but its session keys may be gone. Create them again and ' +
  'repeat the operation, or set KeyAttribute.TOKEN to true.';

export const FAILURES: Readonly<Record<FailureName, Failure>> = {
  'hsm-dies': {
    description: 'an HSM dies',
    cause: 'AWS replaces HSMs for maintenance and after faults, while your program is running.',
    advice:
      'Session keys die with their HSM. Create them again and repeat the operation, or use ' +
      'token keys, which every HSM has.',
    findSites: atPkcs11,
  },
  'hsm-hangs': {
    description: 'an HSM hangs',
    cause: 'An overloaded HSM or a network fault can delay a call by seconds.',
    advice:
      'Allow a call a few seconds. If it fails, create its session keys again and repeat the ' +
      'operation.',
    findSites: atPkcs11,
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
      'growing pauses. The provider reconnects by itself, but session keys must be created again.',
    findSites: atPkcs11,
  },
  'session-lost': {
    description: 'the session is lost',
    cause: 'A session can end whenever the client loses its connection to the HSMs.',
    advice:
      'Discard the session. Open a new one, log in if necessary, find the key again, and ' +
      'repeat the operation from its Init call.',
    jceAdvice: JCE_SESSION_KEYS,
    findSites: atPkcs11,
  },
  'login-lost': {
    description: 'the login is lost',
    cause: 'A login can end whenever the client loses its connection to the HSMs.',
    advice: 'Call C_Login again, find the key again, and repeat the operation from its Init call.',
    jceAdvice: JCE_SESSION_KEYS,
    findSites: (normal) =>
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
    findSites: atPkcs11,
  },
  'kms-throttles': {
    description: 'KMS throttles',
    cause:
      "All programs in an account and region share KMS's request quotas, so any of them can " +
      'be throttled.',
    advice: "Leave the SDK's retries on, with at least three attempts, or retry with backoff.",
    findSites: atKms,
  },
  'kms-internal-error': {
    description: 'KMS has an internal error',
    cause: 'KMS can fail any request with status 500, and expects its clients to retry.',
    advice: "Leave the SDK's retries on, or repeat a request that fails with status 500.",
    findSites: atKms,
  },
  'response-lost': {
    description: 'a response is lost',
    cause: 'A connection can break after a change has been made, but before its response arrives.',
    advice:
      'The change may have been made. Before repeating the call, look for its result, such ' +
      'as the new key. If the change is already there, go on as if the call had succeeded.',
    findSites: (normal) => [listSites(normal, PKCS11_CHANGES), listSites(normal, KMS_CHANGES)],
  },
  'key-store-unavailable': {
    description: `a key store is away for ${OUTAGE}`,
    cause: "A custom key store's keys are unusable while KMS cannot reach its cluster or proxy.",
    ms: LIMITS.drill_outage_ms,
    advice:
      'The SDKs do not retry KMSInvalidStateException. For a key in a custom key store, retry ' +
      'it for several seconds, with growing pauses.',
    findSites: ({ keyStoreUse }) => atFirst(keyStoreUse),
  },
  'not-yet-visible': {
    description: 'a new resource is not visible yet',
    cause: 'KMS is eventually consistent, so a new key, alias or grant may not work at once.',
    advice:
      'After CreateKey or CreateAlias, retry NotFoundException for several seconds. After ' +
      'ReplicateKey, wait until the replica is Enabled. After CreateGrant, pass its token in ' +
      'GrantTokens.',
    findSites: ({ newResourceUse }) => atFirst(newResourceUse),
  },
  'kms-hangs': {
    description: 'KMS never answers a request',
    cause: 'A network fault can leave a connection open without ever delivering the response.',
    ms: LIMITS.drill_kms_wait_ms,
    advice:
      'Give every request a time limit, and repeat one that reaches it. ' +
      "Go's SDK has no limit unless you pass a context with a deadline.",
    findSites: atKms,
  },
  'kms-away': {
    description: 'KMS is away for a long time',
    cause: "An outage of the network or of KMS can last longer than the SDK's retries.",
    ms: LIMITS.drill_kms_outage_ms,
    advice:
      "When the SDK's retries are used up, fail only the current request. Keep running, do not " +
      'cache the error, and call KMS again for the next request.',
    findSites: atKms,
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
    findSites: (normal) =>
      atPkcs11(normal).map((sites) => sites.filter(({ call }) => !normal.jceCalls.includes(call))),
  },
  'short-pages': {
    description: 'a list has short pages',
    cause:
      'A page may have fewer items than you asked for, and real accounts have longer lists than ' +
      'tests do. Only the marker says whether a list has ended.',
    advice: "Read every page with the SDK's paginator.",
    // each list has code of its own, so each gets a run
    findSites: ({ lists = [] }) => lists.map((call) => [{ call }]),
  },
};

/** Lists the runs that a failure needs; none if it does not apply to the command's calls. */
export function planFailure(
  name: FailureName,
  normal: Normal,
  { eachCall, calls: wanted, duration }: DrillPlan,
): PlannedFailure[] {
  const isWanted = ({ call }: Site): boolean =>
    [call, call.replace(/^\w+:/, ''), nameForJava(call)].some(
      (spelling) => spelling !== undefined && wanted?.includes(spelling),
    );
  const select = (sites: readonly Site[]): readonly Site[] => {
    if (wanted !== undefined) return sites.filter(isWanted);
    return eachCall ? sites : sites.slice(0, 1);
  };
  const { findSites, ms: usual } = FAILURES[name];
  const ms = duration && takesDuration(name) ? duration * 1_000 : usual;
  return findSites(normal)
    .flatMap(select)
    .map((site) => ({ name, ...site, ms }));
}
