import type { AdviceStep } from '../../core/advice.js';
import { action, returns, type Results } from '../action.js';
import { anything, flag, int, object, oneOf, optional, orElse, text } from '../schema.js';
import type { ApplicationFault } from '../../core/faults/application-faults.js';
import type { ChainHead } from '../../core/audit-seal.js';
import type { ListedFault } from '../../core/faults/fault-rules.js';
import { LIMITS } from '../../core/limits.js';
import type { HomeChange } from '../../core/files/home-guard.js';
import { HSM_SESSION_ACTIONS } from '../hsm/session.js';
import { POLICY_QUESTION, type PolicyExplanation } from '../aws/policy-explanation.js';
import { USE_QUESTION, type UseAnswer } from '../aws/use-answer.js';
import { BACKUP_ACTIONS } from './backup-actions.js';
import { REVIEW_ACTIONS } from '../cloudhsm/review.js';
import type { ClockStatus } from '../clock-status.js';
import { REPAIR_ACTIONS } from './repair-actions.js';
import { CREDENTIAL_ACTIONS } from './credential-actions.js';
import { PROXY_ACTIONS, XKS_ACTIONS } from './xks-actions.js';
import { KEY_ACTIONS, type KeyTrouble } from './key-actions.js';
import type { KeyStoreSummary } from './key-stores.js';
import { CONSOLE_ACTIONS } from './console-actions.js';
import { SEED_MODES } from '../seed-rule.js';
import { tokenSpecs } from './token-specs.js';
import { type TracedCall, type TracePage } from './pkcs11-trace.js';
import { RECORD_ACTIONS } from './record.js';
import { ROLE_ACTIONS } from './role-actions.js';
import type { RestoredSnapshot, SnapshotStatus } from './snapshots.js';
import { TEST_ACTIONS } from './test-actions.js';
import type { TokenObject } from './token-object.js';
import { TURN_ACTIONS } from './turn-actions.js';
import { MACHINE_ACTIONS, type MachineStatus } from './machines.js';
import type { Leniencies } from './request-check.js';

/**
 * The operator's interface: `POST /v1/<Action>` with a JSON body on the daemon's unix socket.
 * Responses are 200 with the result, or 4xx/5xx with `{"error":{"code","message"}}`. Access to the
 * socket is the authorization: its mode is 0600, in a 0700 directory.
 */
export const HSM_STATES = [
  'STARTING',
  'JOINING',
  'CATCHING_UP',
  'ACTIVE',
  'DEGRADED',
  'HUNG',
  'PAUSED',
  'KILLED',
  'STOPPED',
  'FAILED',
] as const;
export type HsmState = (typeof HSM_STATES)[number];

export interface HsmStatus {
  readonly id: string;
  readonly az: string;
  readonly state: HsmState;
  /** the address on which it listens */
  readonly eniIp: string;
  /** the `EniIp` in the CloudHSM API if that is another address, such as one of its subnet */
  readonly privateIp?: string;
  readonly pid: number | null;
  /** HSM keys on the token; null while the HSM does not respond */
  readonly keys: number | null;
  /** the name of its machine; only with etcd */
  readonly machine?: string;
  /** why it failed */
  readonly reason?: string;
  /** set if it cannot start because its daemon has lost Node.js or Keyspan's files */
  readonly lacksProgram?: true;
  /** set if it has locked `kmsuser`, which ends no login that KMS has already */
  readonly kmsUserLocked?: true;
}

/** A token of the `softhsm` profile. */
export interface TokenStatus {
  readonly label: string;
  readonly serial: string;
  readonly slot: number;
  /** whether the user's PIN has been set */
  readonly hasPin: boolean;
  readonly objects: number;
  /** the HSM that serves it; null while it is not in use, or is unavailable */
  readonly hsm: string | null;
  /** set while no HSM can serve it */
  readonly isUnavailable?: true;
  /** set if no HSM has the file with its label and PINs */
  readonly isLost?: true;
  /** how many of its `objects` no HSM has; absent if there are none */
  readonly lostObjects?: number;
}

export interface TokenContents {
  readonly token: TokenStatus;
  readonly objects: readonly TokenObject[];
  /** how many objects are visible, even beyond the limit; without a PIN, private ones are not */
  readonly total: number;
}

/**
 * How a daemon was started. Settings are by name, and secret ones are left out. `restart` reads
 * this from a daemon of any release, so a new field must be optional.
 */
export interface StartSettings {
  readonly flags: Readonly<Record<string, unknown>>;
  /** from `keyspan.yaml`, as it was then */
  readonly file: Readonly<Record<string, unknown>>;
  readonly variables: Readonly<Record<string, string>>;
  /** the variables that a restart needs again, because their values are kept nowhere */
  readonly secretVariables?: readonly string[];
  /** false if a terminal, a container or a service manager waits for it */
  readonly isDetached: boolean;
  /** whether a command or a test has started it, and will remove it */
  readonly hasOwner?: boolean;
  /** the systemd unit that runs it */
  readonly service?: string | undefined;
}

/** The token that `keyspan env` names. */
export interface DefaultToken {
  /** empty for the free slot of the `softhsm` profile */
  readonly label: string;
  readonly slot: number;
  /** only in the `softhsm` profile; empty if the daemon does not know it */
  readonly pin?: string;
}

export interface ClusterStatus {
  readonly id: string;
  /** as CloudHSM's API shows it */
  readonly state: string;
  readonly region: string;
  readonly account: string;
  readonly hsms: readonly HsmStatus[];
  /** only while the cluster is not active yet */
  readonly nextStep?: NextStep | undefined;
  /** only while all its HSMs keep failing to start */
  readonly recovery?: AdviceStep;
  /** why it gets no automatic backups; absent while it does */
  readonly backupsStopped?: string;
  /** whether only clients with a certificate from a registered trust anchor are admitted */
  readonly mtlsEnforced?: true;
  /** whether the cluster is in FIPS mode */
  readonly fips?: true;
  /** the labels of its `softhsm` tokens, if it has any and applications do not see them */
  readonly hiddenTokens?: readonly string[];
}

/** How clients connect to a cluster's HSMs. */
export interface ClusterEndpoints {
  readonly region: string;
  readonly websocket: readonly string[];
  /** PEM; absent for the default cluster, whose CA is in the home */
  readonly trustAnchor?: string | undefined;
}

/**
 * The status of an installation that has a default cluster. `status`, `doctor` and `restart` read
 * this from a daemon of any release, so a new field that they use must be optional.
 */
export interface StatusDocument {
  readonly state: 'STARTING' | 'READY' | 'DEGRADED' | 'UNAVAILABLE' | 'STOPPING';
  readonly version: string;
  readonly home: string;
  /** what has happened to the home while the daemon was running; absent if nothing has */
  readonly homeChange?: HomeChange;
  /** the new path of a renamed home */
  readonly homeRenamedTo?: string;
  /** the disk refuses to undo a change, so the store fails; absent otherwise */
  readonly diskError?: boolean;
  /** what has happened to the daemon's own program or its Node.js; absent if nothing has */
  readonly programChange?: 'missing' | 'replaced';
  readonly pid: number;
  readonly ephemeral: boolean;
  /** the default region for clients */
  readonly region: string;
  readonly account: string;
  /** the cluster that backs KMS */
  readonly cluster: ClusterStatus & {
    /** if false, one HSM is enough to acknowledge a new key (the default for one-HSM clusters) */
    readonly keyAvailabilityCheck: boolean;
    /**
     * the store is an outdated copy, so nothing is repaired or deleted until `keyspan store adopt`
     */
    readonly storeBehind?: boolean;
  };
  /** clusters created with CreateCluster */
  readonly clusters: readonly ClusterStatus[];
  /** the custom key stores of all accounts and regions; absent if there are none */
  readonly keyStores?: readonly KeyStoreSummary[];
  /** why KMS keys do not work, in key stores too; absent if no reason is known */
  readonly keyTroubles?: readonly KeyTrouble[] | undefined;
  /** the name of this machine, and all machines; only with etcd */
  readonly machine?: string;
  readonly machines?: readonly MachineStatus[];
  /** the number of injected faults that can still fire; absent if there are none */
  readonly activeFaults?: number;
  /** what the operator of several machines should know */
  readonly warnings?: readonly string[];
  /** only in the `softhsm` profile */
  readonly tokens?: readonly TokenStatus[];
  /** the settings that the daemon started with, except secrets */
  readonly settings?: Readonly<Record<string, unknown>>;
  /** what other machines can reach */
  readonly remote?: readonly RemoteListener[];
  readonly endpoints: {
    readonly websocket: readonly string[];
    /** the endpoint for all AWS services; empty while the daemon starts */
    readonly aws: string;
    /** the same endpoint for other machines, if the daemon listens for them */
    readonly awsRemote?: string;
    /**
     * why the daemon does not listen for other machines, although the `bind` setting asks for it
     */
    readonly awsNotice?: string;
    /** why every user of the machine can use a permanent home's default access key, if they can */
    readonly localNotice?: string;
    /** the path of the unix socket for p11-kit-client.so */
    readonly pkcs11: string;
    /** HOST:PORT for KEYSPAN_PKCS11_ADDRESS, with `--pkcs11-port` */
    readonly pkcs11Address?: string;
    /** for Prometheus, if enabled */
    readonly metrics?: string;
    /** the XKS proxy's URL, if enabled */
    readonly xks?: string;
  };
}

export type ListenerName =
  | 'aws'
  | 'tunnel'
  | 'websocket'
  | 'pkcs11'
  | 'xks'
  | 'console'
  | 'machines';

/** A listener that other machines can reach. */
export interface RemoteListener {
  readonly listener: ListenerName;
  /** a URL, or HOST:PORT, that another machine can dial */
  readonly address: string;
  /** what a client must present, in words */
  readonly needs: string;
}

/** The status of any installation, including one without a default cluster (`up --no-cluster`). */
export type InstallationStatus = Omit<StatusDocument, 'cluster'> &
  Partial<Pick<StatusDocument, 'cluster'>>;

/** A fault and its location: an HSM id, `next` (the next HSM process that starts), or `daemon`. */
export interface PlacedFault extends ListedFault {
  readonly hsm: string;
  /** for `next` and `daemon`, whose faults each cluster numbers by itself */
  readonly cluster?: string;
}

/** How many keys were created, and how many already existed. */
export interface SeedResult {
  readonly made: number;
  readonly present: number;
  /** only if the seed has tokens */
  readonly tokens?: TokenSeedResult;
  /** what the seed has changed, and what is probably a mistake in it, one line for each */
  readonly warning?: string;
  /** the lines of `warning` that say that a policy is gone, or that a part has no effect */
  readonly policyWarnings?: readonly string[];
}

export interface TokenSeedResult {
  readonly made: number;
  readonly present: number;
  /** the labels of the tokens that were present with another PIN */
  readonly withOtherPin: readonly string[];
  /** the labels of the tokens that no HSM can serve; absent if there are none */
  readonly unavailable?: readonly string[];
}

const snapshot = object({ id: text({ max: 64 }) });
const hsm = object({ id: text({ max: 64 }) });
const empty = object({});
/** a cluster's id; if absent, the default cluster */
const cluster = optional(text({ max: 64 }));
/** an absolute path that the daemon reads */
const path = text({ max: 4_096 });
/** a label or PIN; the action checks its length in bytes */
const tokenText = text({ min: 0, max: 1_024 });

const offset = int({ min: -LIMITS.simulated_offset_max_ms, max: LIMITS.simulated_offset_max_ms });
/** The clock moves only if it still has this offset, and `ClockPreview` would give this digest. */
const previewed = optional(object({ offsetMs: offset, digest: text({ max: 64 }) }));

export const OPERATOR_ACTIONS = {
  Version: action(empty, returns<{ readonly version: string }>()),
  Status: action(empty, returns<InstallationStatus>()),
  ...CREDENTIAL_ACTIONS,
  StartSettings: action(empty, returns<StartSettings>()),
  /** compares `pkcs11Secret`, which no action reveals. Without a PKCS #11 port, none differs */
  SecretCompare: action(
    object({ secret: text({ max: LIMITS.p11_port_secret_max_chars }) }),
    returns<{ readonly differs: boolean }>(),
  ),
  AuditHead: action(
    empty,
    // the latest seal in the audit log's file
    returns<ChainHead>(),
  ),
  Shutdown: action(
    empty,
    returns<
      Pick<StatusDocument, 'pid' | 'homeChange' | 'homeRenamedTo'> & {
        readonly leniencies?: Leniencies | undefined;
      }
    >(),
  ),
  /** creates everything in a seed that is missing */
  Seed: action(object({ path, mode: optional(oneOf(...SEED_MODES)) }), returns<SeedResult>()),
  /** copies an ephemeral installation into a new home, for an inner run */
  HomeCopy: action(object({ to: path }), returns()),
  HsmStart: action(hsm, returns<HsmStatus>(), { console: 'button' }),
  HsmStop: action(hsm, returns<HsmStatus>()),
  HsmKill: action(hsm, returns<HsmStatus>(), { console: 'button' }),
  HsmCrash: action(hsm, returns<HsmStatus>()),
  HsmPause: action(hsm, returns<HsmStatus>(), { console: 'button' }),
  HsmResume: action(hsm, returns<HsmStatus>(), { console: 'button' }),
  /** `az`: a zone's name or letter */
  HsmAdd: action(
    object({ cluster, az: optional(text({ max: 32 })) }),
    // returned once the new HSM is in service
    returns<HsmStatus>(),
    { console: 'button' },
  ),
  HsmRemove: action(hsm, returns<{ readonly id: string }>(), { console: 'button' }),
  HsmReplace: action(hsm, returns<HsmStatus>()),
  HsmWipe: action(hsm, returns<HsmStatus>(), { console: 'button' }),
  FaultAdd: action(
    object({ cluster, hsm: text({ max: 64 }), rule: anything }),
    returns<{ readonly id: number }>(),
    { console: 'button' },
  ),
  FaultList: action(
    empty,
    returns<{ readonly faults: readonly (PlacedFault | ApplicationFault)[] }>(),
    { console: 'read' },
  ),
  FaultRemove: action(object({ cluster, hsm: text({ max: 64 }), id: int({ min: 1 }) }), returns(), {
    console: 'button',
  }),
  /** `test`: only the faults of this test */
  FaultClear: action(object({ test: optional(int({ min: 1 })) }), returns(), { console: 'button' }),
  ...RECORD_ACTIONS,
  ...TEST_ACTIONS,
  ...TURN_ACTIONS,
  ...ROLE_ACTIONS,
  ...MACHINE_ACTIONS,
  StoreAdopt: action(object({ cluster }), returns<InstallationStatus>()),
  ClusterEndpoints: action(object({ cluster }), returns<ClusterEndpoints>()),
  ...REPAIR_ACTIONS,
  ...BACKUP_ACTIONS,
  ...KEY_ACTIONS,
  ...PROXY_ACTIONS,
  ...REVIEW_ACTIONS,
  PolicyExplain: action(POLICY_QUESTION, returns<PolicyExplanation>(), { console: 'read' }),
  PolicyExplainUse: action(USE_QUESTION, returns<UseAnswer>(), { isReadOnly: true }),
  ...XKS_ACTIONS,
  /** a token of the `softhsm` profile; without `pin`, its security officer must set one */
  TokenCreate: action(
    object({ label: tokenText, soPin: tokenText, pin: optional(tokenText) }),
    returns<TokenStatus>(),
  ),
  /** creates the tokens whose labels do not exist yet */
  TokenSeed: action(object({ tokens: tokenSpecs }), returns<TokenSeedResult>(), {
    console: 'button',
  }),
  TokenDefault: action(
    object({ cluster }),
    // no token while no cluster is active
    returns<{ readonly token?: DefaultToken | undefined }>(),
  ),
  TokenList: action(empty, returns<{ readonly tokens: readonly TokenStatus[] }>(), {
    console: 'read',
  }),
  TokenShow: action(
    object({
      serial: text({ max: 16 }),
      pin: optional(tokenText),
      limit: orElse(
        int({ min: 1, max: LIMITS.p11_shown_objects_max }),
        LIMITS.p11_shown_objects_max,
      ),
    }),
    returns<TokenContents>(),
    { console: 'read' },
  ),
  /** the key is PKCS #8 and the certificates X.509, all in PEM; `id` is in hex */
  TokenImport: action(
    object({
      serial: text({ max: 16 }),
      pin: tokenText,
      label: text({ max: 256 }),
      id: optional(text({ max: 256, pattern: /^(?:[\da-f]{2})+$/i })),
      privateKey: optional(text({ max: LIMITS.pem_file_max_bytes })),
      certificates: optional(text({ max: LIMITS.token_import_max_bytes })),
    }),
    // lists only the new objects
    returns<TokenContents>(),
  ),
  /** sets the user's PIN; `pin` is the present one of `role` */
  TokenChangePin: action(
    object({
      serial: text({ max: 16 }),
      role: oneOf('user', 'so'),
      pin: tokenText,
      newPin: tokenText,
    }),
    returns<TokenStatus>(),
  ),
  TokenDelete: action(object({ serial: text({ max: 16 }) }), returns<TokenStatus>(), {
    console: 'button',
  }),
  /** `from`: the previous page's `next`; without it, the trace starts now */
  Pkcs11Trace: action(
    object({
      from: optional(int({ min: 0, max: Number.MAX_SAFE_INTEGER })),
      errors: orElse(flag, false),
    }),
    returns<TracePage>(),
  ),
  Pkcs11Refusals: action(
    empty,
    // the last refusals that are not routine and the last searches that found nothing, oldest
    // first, and the number of all calls
    returns<{
      readonly calls: readonly TracedCall[];
      readonly total: number;
      /** what programs under `--softhsm` found wrong with their token directories */
      readonly directories?: readonly string[];
      /** how often they have gone on because the daemon did not say whether a call should fail */
      readonly unanswered?: number;
    }>(),
  ),
  LenienciesTake: action(empty, returns<Leniencies>()),
  ClockShow: action(empty, returns<ClockStatus>(), { console: 'read' }),
  ClockAdvance: action(
    object({ byMs: offset, force: orElse(flag, false), previewed }),
    returns<ClockStatus>(),
    { console: 'button' },
  ),
  ClockReset: action(object({ force: orElse(flag, false), previewed }), returns<ClockStatus>(), {
    console: 'button',
  }),
  SnapshotTake: action(
    object({ name: optional(text({ max: 64, pattern: /^\w[\w.-]*$/ })) }),
    returns<SnapshotStatus>(),
  ),
  SnapshotList: action(empty, returns<{ readonly snapshots: readonly SnapshotStatus[] }>()),
  SnapshotRestore: action(snapshot, returns<RestoredSnapshot>()),
  SnapshotDelete: action(snapshot, returns<{ readonly id: string }>()),
  ...CONSOLE_ACTIONS,
  // CloudHSM's CLI
  ...HSM_SESSION_ACTIONS,
};

export type OperatorAction = keyof typeof OPERATOR_ACTIONS;
export type OperatorResults = Results<typeof OPERATOR_ACTIONS>;

/**
 * What to do next with a cluster that is not active yet. Without `keyspan` in front, its `aws`
 * commands work on AWS too.
 */
export interface NextStep extends AdviceStep {
  readonly step: 'wait' | 'create-hsm' | 'start-hsm' | 'initialize' | 'activate';
}
