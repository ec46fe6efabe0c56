// With `--auth any`, a made-up access key acts in the shared account. So does the built-in key, and
// a cached client acts in an earlier test's account. A test that has asked for an empty account
// would then find the keys of earlier tests, and pass with them.
import type { ApiCallEvent } from '../../audit/api-call.js';
import { KNOWN_ACCESS_KEY } from '../../auth/callers/access-keys.js';
import { UNSIGNED } from '../../auth/callers/caller-keys.js';
import { openSocketLookup } from '../../auth/client-end.js';
import type { ClientSocket } from '../../core/faults/application-faults.js';
import { isTestAccountKeyId } from '../../core/ids.js';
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
  readonly accounts: ReadonlySet<string>;
  /** the one among them that the worker's variables name */
  readonly defaultAccount?: string | undefined;
  /** the other processes that have run tests meanwhile */
  readonly otherPids: ReadonlySet<number>;
}

export type AnsweredRequest = Pick<ApiCallEvent, 'requestId' | 'service' | 'action' | 'caller'>;

interface Suspects {
  readonly tests: readonly Test[];
  /** whether the request cannot be from a worker that has none of these tests */
  readonly isWorkerKnown: boolean;
}

/** The requests that may have bypassed a test's own account. */
export class StrayRequests {
  /** the most telling request of each test */
  readonly #strays = new WeakMap<Test, StrayRequest>();
  readonly #idle: ReadonlySet<string>;

  /** @param idle the accounts that have sent no request so far */
  constructor(idle: ReadonlySet<string>) {
    this.#idle = idle;
  }

  note(request: AnsweredRequest, socket: ClientSocket, running: readonly Test[]): void {
    const { principal, credentials, origin } = request.caller;
    const id = credentials?.accessKeyId;
    const isVerified = credentials?.isUnverified !== true;
    if (isVerified && id !== KNOWN_ACCESS_KEY.accessKeyId && !isTestAccountKeyId(id ?? '')) return;
    const isAffected = (test: Test): boolean => {
      // a valid key is a mistake only where the variables have another, which no client has used
      if (isVerified) return this.#idle.has(test.defaultAccount ?? '');
      if (test.accounts.size > 0) return true;
      // a later fixture may ask for an account. One such request is enough, and spares the lookups
      return id !== KNOWN_ACCESS_KEY.accessKeyId && !this.#strays.has(test);
    };
    if (!running.some(isAffected)) return;
    // an access key of twelve digits names its account
    if (running.some(({ accounts }) => accounts.has(principal.account))) return;
    const accessKeyId = id === undefined || id === UNSIGNED ? undefined : discloseAccessKeyId(id);
    const action = `${request.service}:${request.action}`;
    const { tests, isWorkerKnown } = findSuspects(socket, origin?.userAgent, running);
    for (const test of tests) {
      const isCertain = isWorkerKnown && tests.every((other) => runsWith(test, other));
      const stray = { action, accessKeyId, account: principal.account, isVerified, isCertain };
      const known = this.#strays.get(test);
      if (isAffected(test) && (!known || rank(stray) > rank(known))) this.#strays.set(test, stray);
    }
  }

  find(test: Test): StrayRequest | undefined {
    const stray = test.accounts.size > 0 ? this.#strays.get(test) : undefined;
    if (!stray || isProof(stray)) return stray;
    return test.accounts.isSubsetOf(this.#idle) ? stray : undefined;
  }
}

/** A test may also use the shared account on purpose, with the built-in key of a kit's client. */
const isProof = ({ isCertain, isVerified, accessKeyId }: StrayRequest): boolean =>
  isCertain && !isVerified && accessKeyId !== KNOWN_ACCESS_KEY.accessKeyId;

const rank = (stray: StrayRequest): number => Number(stray.isCertain) + Number(isProof(stray));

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
