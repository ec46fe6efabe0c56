import type { ApiCallEvent } from '../../../audit/api-call.js';
import type { CallWatcher } from '../../../audit/events.js';
import type { ClientSocket } from '../../../core/faults/application-faults.js';
import { LIMITS } from '../../../core/limits.js';
import { BoundedMap } from '../../../core/memo.js';
import { readWorkerTag } from '../../../protocol/keyspan/test-actions.js';
import type { KitTests } from '../../../pkcs11/check/test-names.js';
import { INTERNAL, isSetUp, joinSessions } from '../caller-counts.js';
import { openSocketLookup } from '../../../auth/client-end.js';
import { findSocketOwner } from '../socket-owner.js';
import { digest } from './keyed-digest.js';
import { RepeatedRequests, type KeyRequest } from './repeated-requests.js';
import type { WasteList } from './waste-list.js';

const LOOKUP = /^(?:GetPublicKey|DescribeKey)$/;
const OPERATION =
  /^(?:Sign|Verify|(?:Re)?Encrypt|Decrypt|GenerateDataKey|GenerateMac|DeriveSharedSecret)/;

interface Options {
  readonly list: WasteList;
  readonly tests: KitTests;
  /** whether `--program` leaves a request out */
  readonly isIgnored: (requestId: string) => boolean;
}

interface Arrival extends Pick<KeyRequest, 'began'> {
  readonly socket: ClientSocket;
}

interface Connection {
  readonly number: number;
  /** the counters outlive a connection, and must not keep its socket in memory */
  readonly socket: WeakRef<ClientSocket>;
  /** if its client runs in a thread that is a test runner's worker */
  readonly thread: number | undefined;
  /** whether its process has been looked up */
  isIdentified: boolean;
  /** its last requests until then, and the test that was running */
  waiting: { readonly request: KeyRequest; readonly test: string | undefined }[];
}

/** @returns undefined for a request that no rule is about */
function classify(event: ApiCallEvent): Pick<KeyRequest, 'kind' | 'value'> | undefined {
  const { action, key, params, caller } = event;
  const ciphertext = action === 'Decrypt' ? params?.['CiphertextBlob'] : undefined;
  if (ciphertext instanceof Uint8Array) {
    // different principals must not share a cache
    const value = `${joinSessions(caller.principal.arn)} ${digest(ciphertext)}`;
    return { kind: 'operation', value };
  }
  if (OPERATION.test(action)) return { kind: 'operation' };
  if (LOOKUP.test(action)) return { kind: 'lookup', value: `${action} ${key}` };
  return event.isReadOnly ? undefined : { kind: 'change' };
}

/** Finds the process and the test of each KMS request that may be part of a wasteful habit. */
export class RequestWaste implements CallWatcher {
  readonly #options: Options;
  readonly #arrivals = new BoundedMap<Arrival>(LIMITS.waste_values_max);
  readonly #connections = new WeakMap<ClientSocket, Connection>();
  readonly #processes = new BoundedMap<RepeatedRequests>(LIMITS.waste_processes_max);
  /** the values of all processes' requests */
  readonly #seen = new BoundedMap<true>(LIMITS.waste_values_max);
  /** for each key whose lookup was repeated, how many more of its requests matter */
  readonly #followed = new BoundedMap<number>(LIMITS.waste_values_max);
  /** counts arrivals and completions, to put them in order */
  #events = 0;

  constructor(options: Options) {
    this.#options = options;
  }

  noteArrival(requestId: string, socket: ClientSocket): void {
    this.#arrivals.set(requestId, { socket, began: ++this.#events });
  }

  noteRequest(event: ApiCallEvent): void {
    const { requestId, service, action, key, code } = event;
    const arrival = this.#arrivals.get(requestId);
    if (!arrival || INTERNAL.has(event.door)) return;
    this.#arrivals.delete(requestId);
    if (service !== 'kms' || key === undefined || code !== undefined) return;
    if (isSetUp(event) || this.#options.isIgnored(requestId)) return;
    const meaning = classify(event);
    if (!meaning) return;
    const { socket, began } = arrival;
    const times = { began, ended: ++this.#events, endedAtMs: performance.now() };
    const connection = this.#findConnection(socket, event);
    this.#count(
      { ...meaning, ...times, action, key, socket: connection.socket },
      socket,
      connection,
    );
  }

  #count(request: KeyRequest, socket: ClientSocket, connection: Connection): void {
    const test = this.#options.tests.findName();
    if (this.#mayBeHabit(request)) connection.isIdentified = true;
    connection.waiting.push({ request, test });
    if (connection.waiting.length > LIMITS.waste_distance_max) connection.waiting.shift();
    if (!connection.isIdentified) return;
    const counter = this.#findCounter(socket, connection);
    for (const waiting of connection.waiting.splice(0)) {
      if (waiting.test === test) counter.note(waiting.request);
    }
  }

  /** Whether it repeats a request of any process, or follows a repeated lookup of its key. */
  #mayBeHabit({ kind, key, value }: KeyRequest): boolean {
    const isRepeated = value !== undefined && this.#seen.has(value);
    if (value !== undefined) this.#seen.set(value, true);
    const remaining = this.#followed.get(key) ?? 0;
    if (isRepeated && kind === 'lookup') this.#followed.set(key, LIMITS.waste_distance_max + 1);
    else if (remaining > 0) this.#followed.set(key, remaining - 1);
    return isRepeated || remaining > 0;
  }

  #findConnection(socket: ClientSocket, { caller }: ApiCallEvent): Connection {
    const known = this.#connections.get(socket);
    if (known) return known;
    const connection = {
      number: this.#events,
      socket: new WeakRef(socket),
      thread: readWorkerTag(caller.origin?.userAgent)?.thread,
      isIdentified: false,
      waiting: [],
    };
    this.#connections.set(socket, connection);
    return connection;
  }

  #findCounter(socket: ClientSocket, connection: Connection): RepeatedRequests {
    // a slower method serves until this one is ready
    void openSocketLookup();
    const { program: pid, programName: program } = findSocketOwner(socket) ?? {};
    const { number, thread } = connection;
    const processId = pid === undefined ? `#${number}` : `${pid} ${thread}`;
    const test = this.#options.tests
      .findName(pid, thread)
      ?.slice(0, LIMITS.p11_check_test_name_max_chars);
    const known = this.#processes.get(processId);
    if (known && known.scope.test === test) return known;
    const counter = new RepeatedRequests({ program, pid, test }, this.#options.list);
    this.#processes.set(processId, counter);
    return counter;
  }
}
