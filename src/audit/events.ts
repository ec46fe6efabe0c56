import { randomUUID } from 'node:crypto';
import type { ChainHead } from '../core/audit-seal.js';
import type { Clock } from '../core/clock.js';
import { SEED_ACTION, type RuleBreach } from '../core/call.js';
import { LIMITS } from '../core/limits.js';
import { BoundedMap } from '../core/memo.js';
import type { ClientSocket, RecordedFault } from '../core/faults/application-faults.js';
import {
  CallRecords,
  refusalRecord,
  roundMs,
  type ApiCallEvent,
  type RefusedCall,
} from './api-call.js';
import type { AuditLog, AuditRecord } from './audit-log.js';
import { Metrics, type Counter, type CounterName, type Histogram } from './metrics.js';
import type { Labels } from './prometheus.js';
import { serviceRecord, type ServiceEvent } from './service-event.js';

/** A completed request that is not an AWS API call. AWS API calls use ApiCallEvent. */
export interface RequestEvent extends Pick<
  ApiCallEvent,
  | 'requestId'
  | 'door'
  | 'action'
  | 'resource'
  | 'code'
  | 'denial'
  | 'hsm'
  | 'refusedBy'
  | 'beganMs'
  | 'attempts'
  | 'entry'
  | 'latencyMs'
  | 'decideMs'
  | 'hsmMs'
> {
  /** the caller's ARN, or an HSM user's name */
  readonly principal: string;
}

export interface HsmStateEvent {
  readonly cluster: string;
  readonly hsm: string;
  readonly from: string;
  readonly to: string;
  readonly reason?: string | undefined;
}

/** A login of an HSM user or to a token, successful or not. */
export interface LoginEvent {
  /** absent for a token as in SoftHSM2, which has `token` instead */
  readonly cluster?: string;
  /** its label */
  readonly token?: string | undefined;
  readonly hsm?: string | undefined;
  /** absent if the PIN names none */
  readonly user?: string;
  readonly role?: string | undefined;
  /** the error code; absent after a success */
  readonly code?: string | undefined;
  /** what the application's return value does not say */
  readonly reason?: string | undefined;
}

/** A client or request that an endpoint refused before it reached a service. */
export interface RefusalEvent {
  readonly door: string;
  readonly peer?: string | undefined;
  readonly code: string;
  /** present if the API call could be identified */
  readonly call?: RefusedCall | undefined;
}

/** A state change of an HSM key: `live`, `abandoned`, `destroyed`, `quarantined`, `repaired`. */
export interface KeyEvent {
  readonly cluster: string;
  readonly key: string;
  readonly step: string;
  readonly hsm?: string | undefined;
}

/** The result of comparing an HSM with the ledger: how many keys were repaired or inconsistent. */
export interface RepairEvent {
  readonly cluster: string;
  readonly hsm: string;
  readonly copied: number;
  readonly updated: number;
  readonly discarded: number;
  readonly unknown: number;
  readonly conflicting: number;
}

/** An operator action on the operator socket. */
export interface OperatorEvent {
  readonly action: string;
  readonly target?: string | undefined;
  readonly code?: string | undefined;
}

/** A failed attempt to connect a custom key store, for which CloudTrail has no record. */
export interface KeyStoreFailureEvent {
  /** the key store's id */
  readonly target: string;
  readonly reason?: string | undefined;
  readonly name: string;
  /** its ConnectionErrorCode */
  readonly code: string;
}

/** A fault that was injected into an application's call. */
export interface FaultEvent extends RecordedFault {
  /** `C_Sign` or `kms:Decrypt` */
  readonly action: string;
  readonly requestId?: string | undefined;
}

/** A button that was pressed in the web console. */
export interface ConsoleEvent extends OperatorEvent {
  /** `operator`, or the principal that the operator acted as */
  readonly principal: string;
  /** the address of the browser */
  readonly peer: string;
}

/** A violation of one of AWS's rules that no `ApiCallEvent` carries. */
export interface BreachEvent {
  readonly breach: RuleBreach;
  /** whether the request was refused for it */
  readonly wasEnforced?: true;
  readonly action: string;
  readonly caller: string;
  readonly requestId: string;
}

/** A `cluster activate` that has succeeded, or that has come before the initialization ended. */
export interface ActivationEvent {
  readonly cluster: string;
  readonly requestId: string;
  readonly isPremature: boolean;
}

/** Sees every AWS request. It must be quick and not throw. */
export interface CallWatcher {
  noteArrival?(requestId: string, socket: ClientSocket): void;
  noteRequest(event: ApiCallEvent): void;
  /** a request of an HSM user, a PKCS #11 application or an XKS client */
  noteUserRequest?(event: RequestEvent): void;
  noteBreach?(event: BreachEvent): void;
  noteActivation?(event: ActivationEvent): void;
  noteUnserved?(requestId: string, name: string): void;
  /** a request that has reached no service, for example because of its signature */
  noteRefusal?(call: RefusedCall, code: string): void;
}

/** A completed request of any endpoint. */
export type CompletedRequest = ApiCallEvent | RequestEvent;

/** A request as the console counts it. PKCS #11 calls and refusals are not timed. */
export type WatchedRequest = Partial<
  Pick<
    CompletedRequest,
    | 'code'
    | 'hsm'
    | 'refusedBy'
    | 'entry'
    | 'hsmMs'
    | 'attempts'
    | 'decideMs'
    | 'beganMs'
    | 'latencyMs'
  >
> &
  Pick<CompletedRequest, 'requestId' | 'action'> & {
    /** of a PKCS #11 session, or the one that a request names, even if no HSM took part */
    readonly cluster?: string | undefined;
  };

export interface DaemonEvent {
  readonly step: 'started' | 'stopping' | 'stopped';
  readonly version: string;
  readonly pid: number;
}

/** Shortens an ISO 8601 time to whole seconds, as in CloudTrail. */
const toSecond = (time: string): string => `${time.slice(0, 19)}Z`;

interface RequestSeries {
  readonly counter: Counter;
  readonly whole: Histogram;
  readonly decide: Histogram;
  readonly hsm: Histogram;
}

/** The event is absent if the failure did not come from a service's action. */
type FailureWatcher = (record: string, event: ApiCallEvent | undefined) => void;

/**
 * Records events. Each event has one method that both writes the audit line and updates the
 * metrics, so that neither can be forgotten.
 */
export class Events {
  /** called whenever a verdict's record begins */
  readonly onRecordStart: (() => void)[] = [];
  /** by their place; kept for the records that start after the seed */
  readonly seedBreaches = new BoundedMap<BreachEvent[]>(LIMITS.p11_check_findings_max);
  /** by request id. A fault is injected before its request's record is written */
  readonly #faults = new BoundedMap<RecordedFault>(LIMITS.audit_faulted_requests_max);
  readonly #log: AuditLog;
  readonly #clock: Clock;
  readonly metrics = new Metrics();
  readonly #requests = new Map<string, RequestSeries>();
  /** the prefix of all event ids of this daemon run */
  readonly #eventIdPrefix = randomUUID().slice(0, 24);
  readonly #records = new CallRecords();
  #watcher: ((request: WatchedRequest) => void) | undefined;
  readonly #failureWatchers: FailureWatcher[] = [];
  readonly #callWatchers = new Set<CallWatcher>();
  #calls = 0;
  #timeMs = Number.NaN;
  #time = '';

  constructor(log: AuditLog, clock: Clock) {
    this.#log = log;
    this.#clock = clock;
    this.metrics.addSource(() => [
      { name: 'keyspan_audit_lines_dropped_total', value: log.droppedTotal },
    ]);
  }

  /** the last seal of the audit log */
  get auditHead(): ChainHead {
    return this.#log.head;
  }

  /** Resolves when all events so far are in the audit log's files. */
  flushed(): Promise<void> {
    return this.#log.flushed();
  }

  /**
   * Records an AWS API call. It is cheap and never blocks or throws.
   * @returns the record number, for `getEventId`
   */
  apiCallEvent(event: ApiCallEvent): number {
    const fault = this.#faults.size > 0 ? this.#faults.get(event.requestId) : undefined;
    this.#countRequest(event, fault);
    this.#calls += 1;
    const time = this.#now();
    const eventId = this.getEventId(this.#calls);
    const record = this.#records.format(event, { time: toSecond(time), eventId, fault });
    this.#log.writeLine(record, time);
    if (event.code !== undefined) this.#noteFailure(`${record}}`, event);
    for (const watcher of this.#callWatchers) watcher.noteRequest(event);
    return this.#calls;
  }

  /** Returns the eventID of a record from the current daemon run. */
  getEventId(record: number): string {
    return this.#eventIdPrefix + record.toString(16).padStart(12, '0');
  }

  /** the eventTime of the last record, in seconds since 1970 */
  get recordedAt(): number {
    return Math.floor(this.#timeMs / 1_000);
  }

  /** Like `apiCallEvent`, but for requests from HSM users and PKCS #11 applications. */
  requestEvent(event: RequestEvent): void {
    this.#countRequest(event);
    const { requestId, door, principal, action, resource, code, hsm, entry } = event;
    const latencyMs = roundMs(event.latencyMs);
    const fields = { requestId, door, principal, action, resource, code, hsm, latencyMs, entry };
    this.#write('request', event.denial ? { ...fields, denial: event.denial } : fields);
    for (const watcher of this.#callWatchers) watcher.noteUserRequest?.(event);
  }

  hsmStateEvent(event: HsmStateEvent): void {
    this.#record('hsm.state', event, 'keyspan_hsm_state_changes_total', { to: event.to });
  }

  loginEvent(event: LoginEvent): void {
    const result = event.code ?? 'ok';
    this.#record('user.login', event, 'keyspan_logins_total', { result });
  }

  refusalEvent(event: RefusalEvent): void {
    const { door, peer, code, call } = event;
    this.metrics.counter('keyspan_refusals_total', { door, code }).value += 1;
    if (door !== 'console') {
      this.#watcher?.({
        requestId: call?.requestId ?? randomUUID(),
        action: call?.action ?? 'Request',
        code,
      });
    }
    if (!call) return this.#write('client.refused', { door, peer, code });
    for (const watcher of this.#callWatchers) watcher.noteRefusal?.(call, code);
    const time = this.#now();
    const record = refusalRecord({ ...call, door, peer, code }, toSecond(time));
    this.#log.writeLine(record, time);
    this.#noteFailure(`${record}}`);
  }

  serviceEvent(event: ServiceEvent): void {
    this.metrics.counter('keyspan_service_events_total', { action: event.action }).value += 1;
    const time = this.#now();
    this.#log.writeLine(serviceRecord(event, toSecond(time)), time);
  }

  keyEvent(event: KeyEvent): void {
    this.#record('key.step', event, 'keyspan_key_steps_total', { step: event.step });
  }

  repairEvent(event: RepairEvent): void {
    const { hsm } = event;
    for (const kind of ['copied', 'updated', 'discarded', 'unknown', 'conflicting'] as const) {
      this.metrics.counter('keyspan_repairs_total', { hsm, kind }).value += event[kind];
    }
    this.#write('hsm.repair', event);
  }

  operatorEvent(event: OperatorEvent): void {
    const { action, code } = event;
    const result = code ?? 'ok';
    this.#record('operator.action', event, 'keyspan_operator_actions_total', { action, result });
  }

  keyStoreFailureEvent(event: KeyStoreFailureEvent): void {
    this.#write('key-store.failed', event);
    this.#noteFailure(JSON.stringify({ time: this.#now(), event: 'key-store.failed', ...event }));
  }

  faultEvent(event: FaultEvent): void {
    const { requestId, origin, effect, failsCall } = event;
    if (requestId) this.#faults.set(requestId, { origin, effect, failsCall });
    this.#write('fault.injected', event);
  }

  /** The action behind the button counts and records itself, so this adds only who asked. */
  consoleEvent(event: ConsoleEvent): void {
    this.#write('console.action', event);
  }

  /** Sets or removes the one function that sees every request. It must be quick and not throw. */
  watchRequests(watcher: ((request: WatchedRequest) => void) | undefined): void {
    this.#watcher = watcher;
  }

  /** set while a console is open, for calls that are counted there but not recorded */
  get watcher(): ((request: WatchedRequest) => void) | undefined {
    return this.#watcher;
  }

  /** Adds a function that gets the record of each failed AWS request, as JSON. */
  watchFailures(watcher: FailureWatcher): void {
    this.#failureWatchers.push(watcher);
  }

  /** @returns a function that removes the watcher */
  watchCalls(watcher: CallWatcher): () => void {
    this.#callWatchers.add(watcher);
    return () => void this.#callWatchers.delete(watcher);
  }

  /** Lets a check find the program behind a request, while it is still connected. */
  arrivalEvent(requestId: string, socket: ClientSocket): void {
    for (const watcher of this.#callWatchers) watcher.noteArrival?.(requestId, socket);
  }

  /** @param name a service that Keyspan lacks, or `SERVICE:ACTION` */
  unservedEvent(requestId: string, name: string): void {
    for (const watcher of this.#callWatchers) watcher.noteUnserved?.(requestId, name);
  }

  /** Only a check mentions it, so it has no audit line. */
  breachEvent(event: BreachEvent): void {
    for (const watcher of this.#callWatchers) watcher.noteBreach?.(event);
  }

  /** Lets a check find a missing wait. It has no audit line either. */
  activationEvent(event: ActivationEvent): void {
    for (const watcher of this.#callWatchers) watcher.noteActivation?.(event);
  }

  /** @param place the part of a seed that was checked, which a later seed may have corrected */
  seedCheckEvent(place: string, breaches: readonly RuleBreach[]): void {
    const events = breaches.map((breach) => {
      return { breach, action: SEED_ACTION, caller: place, requestId: '' };
    });
    this.seedBreaches.delete(place);
    if (events.length > 0) this.seedBreaches.set(place, events);
    for (const event of events) this.breachEvent(event);
  }

  daemonEvent(event: DaemonEvent): void {
    this.#record('daemon.step', event, 'keyspan_daemon_steps_total', { step: event.step });
  }

  #noteFailure(record: string, event?: ApiCallEvent): void {
    for (const watcher of this.#failureWatchers) watcher(record, event);
  }

  /** Counts an event and writes its audit line. */
  #record(name: string, event: object, counter: CounterName, labels?: Labels): void {
    this.metrics.counter(counter, labels).value += 1;
    this.#write(name, event);
  }

  #write(name: string, fields: object): void {
    const record: AuditRecord = { time: this.#now(), event: name, ...fields };
    this.#log.write(record);
  }

  /**
   * The current time in ISO 8601. It is formatted at most once per millisecond, because formatting
   * costs more than the rest of an event.
   */
  #now(): string {
    const ms = Math.floor(this.#clock.simulated());
    if (ms !== this.#timeMs) {
      this.#timeMs = ms;
      this.#time = new Date(ms).toISOString();
    }
    return this.#time;
  }

  #countRequest(event: CompletedRequest, fault?: RecordedFault): void {
    const seen = fault?.failsCall ? { ...event, code: event.code ?? 'Failed by a fault' } : event;
    // the tracer shows every PKCS #11 call, and not only those that are audited
    if (event.door !== 'pkcs11') this.#watcher?.(seen);
    const { door, action, code = 'ok', latencyMs, decideMs, hsmMs } = event;
    const series = this.#requestSeries(door, action, code);
    series.counter.value += 1;
    series.whole.observe(latencyMs);
    if (decideMs !== undefined) series.decide.observe(decideMs);
    if (hsmMs !== undefined) series.hsm.observe(hsmMs);
  }

  #requestSeries(door: string, action: string, code: string): RequestSeries {
    const id = `${door} ${action} ${code}`;
    const known = this.#requests.get(id);
    if (known) return known;
    const duration = (stage: string): Histogram =>
      this.metrics.histogram('keyspan_request_duration_seconds', { action, stage });
    const series = {
      counter: this.metrics.counter('keyspan_requests_total', { door, action, code }),
      whole: duration('whole'),
      decide: duration('decide'),
      hsm: duration('hsm'),
    };
    // once the series limit is reached, new label sets share one series and are not cached
    if (this.#requests.size < LIMITS.metrics_series_max) this.#requests.set(id, series);
    return series;
  }
}
