// Faults that an application sees, as the endpoints and KMS know them (src/operator/faults).
import { KeyspanError, type ErrorCode } from '../errors.js';
import { withKind } from '../errors/detail.js';
import type { FaultRule, Listed } from './fault-rules.js';

/** The target of these faults, where others have an HSM's id. */
export const APPLICATION = 'application';

export type ApplicationAction =
  | { readonly do: 'delay'; readonly ms: number }
  /** `code`: a PKCS #11 return value, an AWS error code, or a state of failed-states.ts */
  | { readonly do: 'error'; readonly code: string }
  /** an AWS request loses its connection, and a PKCS #11 call gets no reply */
  | { readonly do: 'drop' };

/** Its operation is a PKCS #11 function such as `C_Sign`, or an action such as `kms:Decrypt`. */
export type ApplicationRule = FaultRule<ApplicationAction>;

export interface ApplicationFault extends Listed<ApplicationAction> {
  readonly hsm: typeof APPLICATION;
}

/** What an injected fault has done to a call, as the audit log has it. */
export interface RecordedFault {
  /** `fault 3`, or `the drill` */
  readonly origin: string;
  readonly effect: string;
  /** set if the caller got an error or no response. Older records never have it */
  readonly failsCall?: true | undefined;
}

export const isPkcs11Call = (name: string): boolean => name.startsWith('C_');

/** The daemon's end of a TCP connection. */
export interface ClientSocket {
  readonly localAddress?: string | undefined;
  readonly remoteAddress?: string | undefined;
  readonly localPort?: number | undefined;
  readonly remotePort?: number | undefined;
  /** false once the client has closed it */
  readonly readable?: boolean;
}

/** A request to KMS or CloudHSM, before it has been validated. */
export interface KmsArguments {
  readonly params: unknown;
  readonly region: string;
  /** the caller's */
  readonly account: string;
  readonly accessKeyId?: string | undefined;
}

export interface KmsKeyName {
  /** the same in another run, if the key has the same alias or id there */
  readonly identity: string;
  /** absent for a key without an alias */
  readonly name?: string | undefined;
}

/** Names a key without an alias, by its id. */
export type NameUnaliased = (id: string) => KmsKeyName | undefined;

/** The properties of a key or an alias that requests can change, such as `state` and `policy`. */
export type ResourceState = Readonly<Record<string, string>>;

/** The property of a tag has this before the tag's key. */
export const TAG_PROPERTY = 'tag ';

/** A key or an alias. */
export interface KmsResource {
  readonly arn: string;
  /** for a report */
  readonly name: string;
  /** the store's revision at its last change */
  readonly revision: number;
  /** Reads its present state. An alias names its key by `nameTarget`. */
  read(nameTarget: (key: KmsResource) => string): ResourceState;
  /** Whether it is gone or on its way out, or has lost its material. */
  isDeleted(): boolean;
}

/** What a drill reads of KMS's records. */
export interface KmsResources {
  /** the store's */
  readonly revision: number;
  /** Finds the existing keys and the alias that a request names, and that alias's key. */
  findResources(request: KmsArguments): { keys: KmsResource[]; alias?: KmsResource | undefined };
  /** Finds the key that a request is about, without authorizing the request. */
  nameKey(request: KmsArguments, nameUnaliased: NameUnaliased): KmsKeyName | undefined;
}

/** A call that has arrived at an endpoint. */
export interface ApplicationCall {
  /** `C_Sign` or `kms:Decrypt` */
  readonly name: string;
  readonly requestId?: string;
  /** the same for all attempts that an AWS SDK makes by itself */
  readonly invocationId?: string | undefined;
  /** of a PKCS #11 call, unless the program's own library answers it */
  readonly args?: readonly unknown[];
  readonly kms?: KmsArguments | undefined;
  /** identifies its PKCS #11 session among those of all applications */
  readonly session?: string | undefined;
  /** the process id of its program or, if that is unknown, a name for its connection */
  readonly program?: number | string | undefined;
  /** the name by which its program was started, without the folder */
  readonly programName?: string | undefined;
  /** if it has set a title: its current name, and then any others that `--program` accepts */
  readonly otherNames?: readonly string[] | undefined;
  /** identifies its program's use of the library, from C_Initialize to C_Finalize */
  readonly instance?: number | string | undefined;
  /** the connection of an AWS request, by which its program can be found */
  readonly socket?: ClientSocket | undefined;
  /** the request for which S3 has made this call to KMS */
  readonly s3Request?: ApplicationCall;
  /** whether that connection carries other requests at the same time */
  readonly isShared?: boolean;
  /** whether it only asks for the length of its output */
  readonly isLengthQuery?: boolean;
  /** whether one of Keyspan's set-up commands or a hook has made it */
  readonly isSetUp?: boolean | undefined;
  /** whether the JCE provider has made it */
  readonly isJce?: boolean;
  /** finds the HSM on which its session depends most */
  readonly findHsm?: () => string | undefined;
  /** names an error of the call as the application sees it; by default its `code` */
  readonly nameError?: (error: unknown) => string;
  /** set by `perform` if it injects a fault: what it does, and which fault that is */
  fault?: string;
  /** set by `failsLater`: the state in which its slow operation will end */
  failedState?: string;
}

export type NewResource = 'key' | 'alias' | 'replica' | 'grant';

/** What a drill does to KMS's resources. A grant is named by its id, the others by their ARNs. */
export interface KeyConditions {
  noteCreated(kind: NewResource, id: string, requestId: string): void;
  /** Whether an action must not see a new resource yet. */
  hides(kind: NewResource, action: string, id: string): boolean;
  /**
   * @param keyStorePath empty for a key that is not in a custom key store
   * @throws KeyspanError if the key store is away
   */
  useKeyStore(action: string, keyStorePath: string): void;
}

/** An AWS request that may be for a page of a list. */
export interface ListRequest {
  /** as received */
  readonly params: unknown;
  /** performs the request with these parameters instead */
  readonly perform: (params: unknown) => Promise<object>;
}

/** What a drill does to the pages of lists. */
export interface ListConditions {
  /** Call this inside `ApplicationFaults.perform`, for every request of KMS and CloudHSM. */
  answer(call: ApplicationCall, request: ListRequest): Promise<object>;
}

/** A drill's run, as the PKCS #11 endpoints see it. */
export interface RunningDrill {
  /** whether its failure has been injected */
  readonly hasFired: boolean;
  /** Is told of a watched program while it waits, because its records may arrive after its end. */
  noteProgram(call: ApplicationCall): void;
  /** Counts a call that a watched program has made without asking. */
  noteUnasked(call: ApplicationCall, error: string | undefined): void;
}

export interface ApplicationFaults {
  /** whether any call may get a fault. Endpoints skip `perform` unless it may */
  readonly isArmed: boolean;
  /** whether the daemon was started with `--faults` */
  readonly isForTests: boolean;
  /** whether Keyspan's module must send every call, even those that it could answer itself */
  readonly needsEveryCall: boolean;
  /** Whether `perform` must see the calls with this name. */
  concerns(name: string): boolean;
  /** Whether such a call may get a fault now, so that a watched program must ask before it. */
  mayFail(name: string): boolean;
  /** called when `needsEveryCall` or `mayFail` may have become true */
  readonly onArmed: (() => void)[];
  /** present during a drill */
  readonly drill: RunningDrill | undefined;
  readonly keys: KeyConditions | undefined;
  readonly lists: ListConditions | undefined;
  /**
   * Runs a call, with the fault that is due.
   * @throws InjectedError, DroppedResponse, or the error of `work`
   */
  perform<T>(call: ApplicationCall, work: () => T | Promise<T>): T | Promise<T>;
  /** Whether a fault wants the slow operation that this request begins to end in failure. */
  failsLater(requestId: string): boolean;
  /**
   * Runs a call that S3 makes to KMS. Only a drill can fail it.
   * @throws KeyspanError
   */
  performForS3<T>(action: string, kms: KmsArguments, work: () => Promise<T>): Promise<T>;
  /** @throws KeyspanError KeyspanUsage, LimitExceededException */
  add(rule: ApplicationRule): Promise<number>;
  list(): ApplicationFault[];
  /** Removes the faults of one test, or else all. */
  clear(test?: number): void;
  remove(id: number): void;
}

/** Its code is in the terms of the caller's interface, and need not be one of `ERRORS`. */
export class InjectedError extends KeyspanError {
  readonly when: FaultRule['when'];

  constructor(code: string, { when, origin }: { when: FaultRule['when']; origin: string }) {
    super(code as ErrorCode, `injected by ${origin}`, withKind('injected'));
    this.when = when;
  }
}

/** Whether a fault has failed a call before its service saw it. */
export const isInjectedBefore = (error: unknown): error is InjectedError =>
  error instanceof InjectedError && error.when === 'before';

/** Tells an endpoint not to respond. */
export class DroppedResponse extends Error {
  override readonly name = 'DroppedResponse';
}
