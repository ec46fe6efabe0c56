import { AuditedService, type Arrival, type FaultedRequest } from '../../audit/audited-service.js';
import type { Events } from '../../audit/events.js';
import type { Call } from '../../core/call.js';
import type { Clock } from '../../core/clock.js';
import { pause } from '../../core/deadline.js';
import { isKeyspanError, KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { Logger } from '../../core/logs/log.js';
import { KeyedQueue } from '../../core/tasks/keyed-queue.js';
import type { VaultDirectory } from '../../core/vault.js';
import { isKmsAction, isMutating } from '../../protocol/aws/kms.js';
import type { Encoding } from '../codecs/parser.js';
import type { PolicyExplanation, PolicyQuestion } from '../../protocol/aws/policy-explanation.js';
import { principalArn, findUserId, type Identities } from '../../auth/policies/identities.js';
import { localizeParams } from '../../auth/rules/partitions.js';
import { retryOnConflict } from '../../store/change.js';
import type { Sealer } from '../../store/sealed.js';
import type { Entry, Store } from '../../store/store.js';
import { checkCluster } from './actions/key-stores.js';
import { ConsistencyDelay } from './cache/consistency-delay.js';
import { ciphertextFault } from './keys/ciphertext-diagnosis.js';
import { KeyInventory, type AffectedKey } from './keys/key-inventory.js';
import { findNamedKeys } from './keys/named-keys.js';
import { diagnoseRegion } from './keys/region-diagnosis.js';
import { takeMaterialTag } from './formats/custom-tags.js';
import { RecordCache } from './cache/record-cache.js';
import { GrantTokens } from './tokens/grant-tokens.js';
import { ImportTokens } from './tokens/import-tokens.js';
import { KeyJobs, type KeyJobsOptions } from './jobs/key-jobs.js';
import { KeyUsage, trackingStart } from './cache/last-use.js';
import { createManagedKeys, mayNeedManagedKey } from './actions/managed-keys.js';
import type {
  KmsResponse,
  KmsCaller,
  KmsContext,
  KmsRequest,
  KmsSettings,
  RelatedCall,
} from './requests/request.js';
import { repeatResult } from './actions/repeated-request.js';
import { addAwsFields } from './actions/added-fields.js';
import { RequestQuotas } from './requests/request-quotas.js';
import { Visibility } from './keys/visibility.js';
import { KeySeeder, SEED } from './seeds/key-seeder.js';
import { Connections, type ConnectionsOptions } from './key-store-connections.js';
import { explainMissingCopies, toKmsError } from './requests/vault-errors.js';
import type { StoredKeyStore } from './records/key-store-records.js';
import { WrappingKeyRecords } from './records/wrapping-key-records.js';
import { getDeclaration, parseKmsRequest } from './action-table.js';
import type { KmsForwarder } from './following.js';
import { toBlockableRequest } from './request-waits.js';
import { FailureExplainer, type FailureExplainerOptions } from './keys/failure-explainer.js';
import { discardVersion } from './keys/lost-versions.js';

export interface KmsDependencies extends Pick<KmsContext, 'waits' | 'listClusterSteps'> {
  readonly store: Store;
  readonly vaults: VaultDirectory;
  readonly clock: Clock;
  readonly events: Events;
  readonly log: Logger;
  /** encrypts grant tokens */
  readonly sealer: Sealer;
  /**
   * the delay until grant changes take effect, in milliseconds of simulated time; default: no delay
   */
  readonly grantDelayMs?: number | undefined;
  /** see `KmsContext.timeScale`; default: 0 */
  readonly timeScale?: number | undefined;
  readonly isStandIn?: boolean;
  /** if absent, only account roots exist */
  readonly identities?: Identities | undefined;
  readonly settings?: KmsSettings | undefined;
  /** if absent, no roots are trusted */
  readonly attestationRoots?: KmsContext['attestationRoots'] | undefined;
  /** if absent, custom key stores are not supported */
  readonly keyStores?:
    | Pick<ConnectionsOptions, 'connectors' | 'timeScale' | 'isStarted'>
    | undefined;
  /** determines when jobs pause */
  readonly jobs?: Pick<KeyJobsOptions, 'isHeld'> | undefined;
  /** called after each step, for fault injection */
  readonly step?: KmsContext['step'];
  readonly faults?: KmsContext['faults'];
  /** present if another daemon makes the changes and connects the key stores */
  readonly forward?: KmsForwarder | undefined;
  readonly diagnose?: FailureExplainerOptions['diagnose'];
  /** see `KeyUsageOptions.collect` */
  readonly collectUsage?: (() => Promise<void>) | undefined;
}

type KmsArrival = Arrival<KmsCaller, KmsRequest>;

/** Only account roots exist. */
const ROOTS_ONLY: Identities = { of: () => ({ policies: [], tags: new Map() }) };

/** KMS's in-memory state that is not in the store yet, or not in effect yet. */
export interface KmsMemory {
  /** Writes the last uses of keys to the store. */
  write(): Promise<void>;
  /** Forgets the uses that have not been written. */
  forget(): void;
  /** Makes delayed changes take effect now. */
  settle(): void;
  /** Lets changes of aliases and grants wait while a restore compares the records and commits. */
  holdAttachments<T>(restore: () => Promise<T>): Promise<T>;
}

/**
 * The AWS KMS API, shared by all endpoints. Each request returns a result or an AWS error, and
 * writes one audit record.
 */
export class Kms implements AsyncDisposable {
  readonly #parts: KmsContext;
  readonly #service: AuditedService<KmsCaller, KmsRequest, KmsResponse>;
  readonly #conflicts = new KeyedQueue();
  readonly #forward: KmsForwarder | undefined;

  /** runs scheduled key deletions and rotations, once started */
  readonly jobs: KeyJobs;
  readonly inventory: KeyInventory;
  readonly seeder: KeySeeder;

  private constructor(dependencies: KmsDependencies, parts: KmsContext, jobs: KeyJobs) {
    this.#parts = parts;
    this.jobs = jobs;
    this.#forward = dependencies.forward;
    this.inventory = new KeyInventory(parts.records);
    const explainer = new FailureExplainer(dependencies, this.inventory);
    const steps = {
      service: 'kms',
      isKnown: isKmsAction,
      isReadOnly: (action: string) => !isMutating(action),
      principalId: ({ principal }: KmsCaller) => findUserId(parts.identities, principal),
      parse: (arrival: KmsArrival, params: unknown, encoding: Encoding) => {
        this.#takeQuota(arrival, params);
        return this.#parse(arrival, params, encoding);
      },
      describe: (arrival: KmsArrival, params: unknown, encoding: Encoding) => {
        const request = this.#parse(arrival, params, encoding);
        const [resource, key] = findNamedKeys(parts.records, request);
        return { ...request, resource, key };
      },
      // each operation does its own authorization, after finding the key and its policy
      authorize: undefined,
      run: (request: KmsRequest) => this.#attempt(request),
      publicError: (error: unknown, arrival: KmsArrival) =>
        explainer.explain(publicError(error, arrival), arrival.request),
      reason: (error: KeyspanError, request: KmsRequest) =>
        ciphertextFault(error.code, request, parts.records) ??
        explainMissingCopies(error) ??
        (error.code === 'NotFoundException' ? diagnoseRegion(parts.records, request) : undefined),
      recorded: (request: KmsRequest, record: number, arrival: KmsArrival) => {
        this.#noteUse(request, record);
        if (request.related) this.#recordRelated(request.related, arrival);
      },
      complete: (response: KmsResponse, request: KmsRequest, door: string) => {
        if (door === 'aws') addAwsFields(parts, request, response);
      },
    } as const;
    this.#service = new AuditedService(steps, dependencies);
    this.seeder = new KeySeeder(parts, {
      service: this.#service,
      change: (request, run) => this.#change(request, run),
      perform: (...args) => this.perform(...args),
    });
  }

  /**
   * Loads the KMS state from the store and follows its changes.
   * @throws StoreClosed, StoreFailed
   */
  static async open(dependencies: KmsDependencies): Promise<Kms> {
    const { store, vaults, clock, events, log, settings } = dependencies;
    const { identities = ROOTS_ONLY } = dependencies;
    const delayMs = settings?.consistencyDelayMs ?? 0;
    const monotonic = (): number => clock.monotonic();
    const delay = delayMs > 0 ? new ConsistencyDelay<Entry>({ delayMs, monotonic }) : undefined;
    const [records, since] = await Promise.all([
      RecordCache.open(store, clock, delay),
      trackingStart(store, clock),
    ]);
    const { sealer, grantDelayMs = 0, attestationRoots = () => [] } = dependencies;
    const isHeld = dependencies.jobs?.isHeld;
    const collect = dependencies.collectUsage;
    const usage = new KeyUsage({ store, records, events, clock, log, isHeld, collect }, since);
    const { keyStores = { connectors: {}, timeScale: 0 }, step } = dependencies;
    const connections = new Connections({
      ...keyStores,
      records,
      clock,
      sealer,
      log,
      events,
      step,
    });
    const quotas = settings?.requestQuotas;
    const parts = {
      records,
      usage,
      vaults: connections.directory(vaults),
      connections,
      waits: dependencies.waits,
      timeScale: dependencies.timeScale ?? 0,
      listClusterSteps: dependencies.listClusterSteps,
      clock,
      events,
      identities,
      grantTokens: new GrantTokens(sealer),
      importTokens: new ImportTokens(sealer),
      wrappingKeys: new WrappingKeyRecords(store),
      grantDelayMs,
      isStandIn: dependencies.isStandIn,
      requestQuotas: quotas ? new RequestQuotas(quotas, monotonic) : undefined,
      step,
      faults: dependencies.faults,
      visibility: new Visibility(settings?.newKeyDelayMs ?? 0, clock, dependencies.faults),
      attestationRoots,
    };
    if (dependencies.forward) connections.follow();
    else connections.start();
    const jobs = await KeyJobs.open({ kms: parts, store, log, ...dependencies.jobs });
    return new Kms(dependencies, parts, jobs);
  }

  /**
   * Runs one request. Afterwards the caller owns all blobs of the request and the result; the
   * plaintext of an Encrypt request is wiped.
   * @param params as received; they are validated here
   * @param door the endpoint, for the audit record
   * @throws KeyspanError with an AWS code; AssertionError if an invariant is broken
   */
  perform(
    action: string,
    params: unknown,
    encoding: Encoding,
    caller: KmsCaller,
    call: Call,
    door: string,
  ): Promise<KmsResponse> {
    const forwarded = this.#forward?.({ action, params, encoding, caller, call, door });
    if (!forwarded) return this.#service.perform(action, params, encoding, caller, call, door);
    if (!isMutating(action)) return forwarded;
    return forwarded.then((response) =>
      this.#parts.visibility.noteChange(response, call.requestId),
    );
  }

  /** Audits a request that a fault has failed, without running it. */
  auditFault(request: FaultedRequest<KmsCaller>, door: string): void {
    this.#service.auditFault(request, door);
  }

  /**
   * Explains to the operator how a request would be decided.
   * @throws the errors of `explainAccess`
   */
  async explain(question: PolicyQuestion, caller: KmsCaller): Promise<PolicyExplanation> {
    // loaded on first use, to keep the daemon's start fast
    const { explainAccess } = await import('./access/explanation.js');
    return await explainAccess(this.#parts, question, caller);
  }

  /** What the decisions about a service's use of a key need. */
  get context(): KmsContext {
    return this.#parts;
  }

  /** The custom key stores of all accounts and regions. */
  listKeyStores(): readonly StoredKeyStore[] {
    return this.#parts.records.keyStores();
  }

  /** @see discardVersion */
  discardVersion(owners: readonly AffectedKey[]): Promise<void> {
    return discardVersion(this.#parts, owners);
  }

  /** @see checkCluster */
  checkKeyStore(id: string, cluster: string): Promise<void> {
    return checkCluster(this.#parts, id, cluster);
  }

  /** The in-memory state that taking or restoring a snapshot has to handle. */
  get memory(): KmsMemory {
    const { usage, records, visibility } = this.#parts;
    return {
      write: () => usage.write(),
      forget: () => usage.forgetAll(),
      settle: () => {
        records.settle();
        visibility.settle();
      },
      holdAttachments: (restore) => records.holdAttachments(restore),
    };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.jobs[Symbol.asyncDispose]();
    await this.#parts.connections[Symbol.asyncDispose]();
    await this.#parts.usage[Symbol.asyncDispose]();
    await this.#parts.records[Symbol.asyncDispose]();
  }

  #takeQuota({ action, caller }: KmsArrival, params: unknown): void {
    const { requestQuotas } = this.#parts;
    if (!requestQuotas || !isKmsAction(action)) return;
    const place = { account: caller.principal.account, region: caller.region };
    requestQuotas.take(place, action, getDeclaration(action).quota, params);
  }

  #parse({ action, caller, call }: KmsArrival, params: unknown, encoding: Encoding): KmsRequest {
    const custom = takeMaterialTag(action, params);
    const parsed = parseKmsRequest(action, custom?.params ?? params, encoding);
    const request: KmsRequest = {
      action: parsed.action,
      rules: getDeclaration(parsed.action),
      params: localizeParams(this.#parts.identities, call, parsed.params),
      customMaterial: custom?.material,
      caller,
      call,
      resource: undefined,
      key: undefined,
      recipient: undefined,
      used: undefined,
      usedSource: undefined,
    };
    const { principal, origin } = caller;
    const findArn = (): string => principalArn(principal, this.#parts.identities.of(principal));
    call.purpose = { action, origin, principalArn: findArn };
    return request;
  }

  #attempt(request: KmsRequest): Promise<KmsResponse> {
    const { waits } = this.#parts;
    if (!waits) return this.#serve(request);
    return waits.attempt(toBlockableRequest(this.#parts, request), () => this.#serve(request));
  }

  /** Not async, because each promise costs time. */
  #serve(request: KmsRequest): Promise<KmsResponse> {
    if (mayNeedManagedKey(request)) return this.#serveManaged(request);
    return isMutating(request.action) ? this.#once(request) : this.#run(request);
  }

  async #serveManaged(request: KmsRequest): Promise<KmsResponse> {
    await createManagedKeys(this.#parts, request);
    return await (isMutating(request.action) ? this.#once(request) : this.#run(request));
  }

  #run(request: KmsRequest): Promise<KmsResponse> {
    return getDeclaration(request.action).run(this.#parts, request);
  }

  /** Runs a mutating request, or replays its result if it has already completed. */
  async #once(request: KmsRequest): Promise<KmsResponse> {
    const { action, call } = request;
    const kept = call.completion?.result;
    if (kept) return await repeatResult(this.#parts, request, kept, getDeclaration(action));
    const response = await this.#change(request, () => this.#run(request));
    return this.#parts.visibility.noteChange(response, call.requestId);
  }

  /**
   * Runs a change, and retries it, including its authorization, after a commit conflict. Changes
   * that conflict over one key then run one at a time, so that each succeeds.
   */
  async #change<T>(request: KmsRequest, run: () => Promise<T>): Promise<T> {
    try {
      return await run();
    } catch (error) {
      if (!isKeyspanError(error, 'StoreConflict')) throw error;
      return await this.#conflicts.run(request.key ?? request.resource ?? '', () =>
        this.#retryChange(request, run),
      );
    }
  }

  #retryChange<T>({ call }: KmsRequest, run: () => Promise<T>): Promise<T> {
    return retryOnConflict(
      () => this.#parts.records.catchUp(call.deadline).then(run),
      // another daemon may retry at the same time, so a random pause lets one of them go first
      () => pause(Math.random() * LIMITS.kms_conflict_pause_ms),
      LIMITS.kms_change_attempts_max - 1,
    );
  }

  /** Audits what a request did in another region, as a call that KMS made for the same caller. */
  #recordRelated({ request, answer: response }: RelatedCall, arrival: KmsArrival): void {
    const { action, caller: relatedCaller } = request;
    const caller = {
      ...relatedCaller,
      origin: { ...relatedCaller.origin, viaService: 'kms', vpcEndpoint: undefined },
    };
    // the caller sent one request, whose own record has the breaches
    const call = { ...arrival.call, breaches: [], refusedBreach: undefined };
    this.#service.answered({ ...arrival, action, caller, call, request }, response);
  }

  /** Records the use for GetKeyLastUsage, which returns the id of the audit record. */
  #noteUse({ action, call, used, usedSource }: KmsRequest, record: number): void {
    const { usage } = this.#parts;
    if (usedSource) usage.note(usedSource, action, call.requestId, record);
    if (used) usage.note(used, action, call.requestId, record);
  }
}

/**
 * An error about a seed that conflicts with an existing key keeps its code, because it is meant for
 * the operator.
 */
function publicError(error: unknown, { door, request }: KmsArrival): Error {
  if (door === SEED && isKeyspanError(error, 'KeyspanConfig')) return error;
  return toKmsError(error, { decrypts: request?.rules.decrypts, resource: request?.resource });
}
