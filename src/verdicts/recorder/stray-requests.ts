// With `--auth any`, a made-up access key acts in the shared account. So does the built-in key, and
// a cached client acts in an earlier test's account. A test that has asked for an empty account
// would then find the keys of earlier tests, and pass with them.
import type { ApiCallEvent } from '../../audit/api-call.js';
import { KNOWN_ACCESS_KEY } from '../../auth/callers/access-keys.js';
import { UNSIGNED } from '../../auth/callers/caller-keys.js';
import { openSocketLookup } from '../../auth/client-end.js';
import { parseArn } from '../../core/arn.js';
import type { ClientSocket } from '../../core/faults/application-faults.js';
import { LIMITS } from '../../core/limits.js';
import { BoundedMap } from '../../core/memo.js';
import {
  isSameWorker,
  readWorkerTag,
  type StrayRequest,
  type Worker,
} from '../../protocol/keyspan/test-actions.js';
import { listAncestry } from './ancestry.js';
import { discloseAccessKeyId } from './disclosure.js';
import { findSocketOwner } from './socket-owner.js';

interface Test extends Worker {
  readonly name: string;
  readonly isGroup: boolean;
  readonly isSetUp?: boolean | undefined;
  /** whether it stands for the tear-down of a wider scope, which follows a test */
  readonly continues?: boolean | undefined;
  readonly accounts: ReadonlySet<string>;
  /** the one among them that the worker's variables name */
  readonly defaultAccount?: string | undefined;
  /** the other processes that have run tests meanwhile */
  readonly otherPids: ReadonlySet<number>;
}

export type AnsweredRequest = Pick<
  ApiCallEvent,
  'requestId' | 'service' | 'action' | 'caller' | 'params' | 'resource' | 'key'
>;

interface Suspects {
  readonly tests: readonly Test[];
  /** whether the request cannot be from a worker that has none of these tests */
  readonly isWorkerKnown: boolean;
}

/** The requests that may have bypassed a test's own account. */
export class StrayRequests {
  /** the most telling request of each test */
  readonly #strays = new WeakMap<Test, StrayRequest>();
  readonly #idle: Set<string>;
  /** the names of ended tests, by their own accounts */
  readonly #ended = new BoundedMap<string>(LIMITS.ended_accounts_max);

  /** @param idle the accounts of running tests that no request has used or named so far */
  constructor(idle: Set<string>) {
    this.#idle = idle;
  }

  /** The accounts of a group or a set-up have a wider scope, and later tests may use them. */
  noteEnd({ name, accounts, isGroup, isSetUp }: Test): void {
    if (!isGroup && !isSetUp) for (const account of accounts) this.#ended.set(account, name);
  }

  note(request: AnsweredRequest, socket: ClientSocket, running: readonly Test[]): void {
    const { principal, credentials, origin } = request.caller;
    const id = credentials?.accessKeyId;
    const isVerified = credentials?.isUnverified !== true;
    const endedTest = isVerified ? this.#ended.get(principal.account) : undefined;
    if (isVerified && id !== KNOWN_ACCESS_KEY.accessKeyId && endedTest === undefined) {
      if (this.#idle.size > 0) this.#noteNamed(request, running);
      return;
    }
    const isAffected = (test: Test): boolean => {
      // the hooks of a wider scope may clean up after the tests, with their clients
      if (endedTest !== undefined) return !test.isSetUp && !test.continues;
      // a valid key is a mistake only where the variables have another, which no client has used
      if (isVerified) return this.#idle.has(test.defaultAccount ?? '');
      if (test.accounts.size > 0) return true;
      // a later fixture may ask for an account. One such request is enough, and spares the lookups
      return id !== KNOWN_ACCESS_KEY.accessKeyId && !this.#strays.has(test);
    };
    if (!running.some(isAffected)) return;
    // an access key of twelve digits names its account
    if (running.some(({ accounts }) => accounts.has(principal.account))) return;
    if (endedTest === undefined && this.#noteNamed(request, running)) return;
    const accessKeyId = id === undefined || id === UNSIGNED ? undefined : discloseAccessKeyId(id);
    const action = `${request.service}:${request.action}`;
    const { tests, isWorkerKnown } = findSuspects(socket, origin?.userAgent, running);
    for (const test of tests) {
      const isCertain = isWorkerKnown && tests.every((other) => runsWith(test, other));
      const { account } = principal;
      const stray = { action, accessKeyId, account, isVerified, isCertain, endedTest };
      const known = this.#strays.get(test);
      if (isAffected(test) && (!known || rank(stray) > rank(known))) this.#strays.set(test, stray);
    }
  }

  find(test: Test): StrayRequest | undefined {
    const stray = this.#strays.get(test);
    if (stray?.endedTest !== undefined) return stray;
    if (!stray || test.accounts.size === 0) return undefined;
    return isProof(stray) || test.accounts.isSubsetOf(this.#idle) ? stray : undefined;
  }

  /**
   * A request for a resource of a test's account tests that account, whoever sends it.
   * @returns whether it names one
   */
  #noteNamed({ params = {}, resource, key }: AnsweredRequest, running: readonly Test[]): boolean {
    const named = [resource, key, ...Object.values(params)]
      .map((value) => (typeof value === 'string' ? parseArn(value)?.account : undefined))
      .filter((account) => account !== undefined)
      .filter((account) => running.some(({ accounts }) => accounts.has(account)));
    for (const account of named) this.#idle.delete(account);
    return named.length > 0;
  }
}

/** A test may also use the shared account on purpose, with the built-in key of a kit's client. */
const isProof = ({ isCertain, isVerified, accessKeyId }: StrayRequest): boolean =>
  isCertain && !isVerified && accessKeyId !== KNOWN_ACCESS_KEY.accessKeyId;

/** An ended test's key is reported whatever else the test does, and so must not be displaced. */
function rank(stray: StrayRequest): number {
  if (stray.endedTest !== undefined) return stray.isCertain ? 4 : 2;
  return isProof(stray) ? 3 : Number(stray.isCertain);
}

/** Go names a subtest after its parent, whose account it may use. */
const isInside = (test: Test, outer: Test): boolean => test.name.startsWith(`${outer.name}/`);

/** Whether the other test is this one, a part of it, or waits for it. */
const runsWith = (test: Test, other: Test): boolean =>
  other === test ||
  (isSameWorker(test, other) && (other.isGroup || isInside(test, other) || isInside(other, test)));

/** It looks even if only one test runs, because a parallel test need not have told the daemon. */
function findSuspects(
  socket: ClientSocket,
  userAgent: string | undefined,
  running: readonly Test[],
): Suspects {
  const tagged = readWorkerTag(userAgent);
  if (tagged) {
    return { tests: running.filter((test) => isSameWorker(test, tagged)), isWorkerKnown: true };
  }
  void openSocketLookup();
  const ancestry = listAncestry(findSocketOwner(socket)?.program);
  // the system does not name the process of a container, and macOS names none
  if (ancestry.length === 0) {
    return { tests: running, isWorkerKnown: running.every((test) => test.otherPids.size === 0) };
  }
  const worker = ancestry.find((pid) => running.some((test) => test.pid === pid));
  // any test may have called a server that no worker has started
  if (worker === undefined) return { tests: running, isWorkerKnown: false };
  const tests = running.filter(({ pid }) => pid === worker);
  return { tests, isWorkerKnown: tests.every(({ thread }) => thread === undefined) };
}
