// Keeps each running test's requests for its kit's `requests()` (kits/DESIGN.md).
import type { ApiCallEvent, RefusedCall } from '../../audit/api-call.js';
import type { CallWatcher, RequestEvent } from '../../audit/events.js';
import { parseArn } from '../../core/arn.js';
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { BoundedMap } from '../../core/memo.js';
import {
  isSameWorker,
  toWorkerId,
  type TestRequest,
  type Worker,
} from '../../protocol/keyspan/test-actions.js';
import type { OperatorHandlers } from '../server.js';
import {
  describeCall,
  describeRefusal,
  describeUserRequest,
  isClientsCall,
  isClientsUserRequest,
} from './sent-requests.js';

const NEEDS_ACCOUNT =
  "With several workers or concurrent tests, requests() lists only the requests of the test's " +
  'own accounts, and this test has none. Create one with account(), in Java newAccount() or in ' +
  'Go NewAccount(), and give its credentials to your clients.';
const SEVERAL_MACHINES =
  'requests() does not work with a store in etcd, because other machines may answer requests.';

interface NewTest extends Worker {
  readonly name: string;
  readonly isGroup: boolean;
  readonly isConcurrent?: boolean | undefined;
  readonly isParallel?: boolean | undefined;
}

interface Test extends NewTest {
  /** its own, and those of the tests inside it */
  readonly accounts: Set<string>;
  readonly ofAccounts: RequestList;
  /** absent once other tests may be sending requests too */
  all: RequestList | undefined;
}

class RequestList {
  /** absent beyond the limits, because a part of the list would mislead */
  #requests: TestRequest[] | undefined = [];
  #contextChars = 0;

  add(request: TestRequest): void {
    if (!this.#requests) return;
    for (const [name, value] of Object.entries(request.encryptionContext))
      this.#contextChars += name.length + value.length;
    const fits =
      this.#requests.push(request) <= LIMITS.test_listed_requests_max &&
      this.#contextChars <= LIMITS.test_listed_contexts_max_chars;
    if (!fits) this.#requests = undefined;
  }

  read(): readonly TestRequest[] {
    if (this.#requests) return [...this.#requests];
    const message =
      `This test has sent more than requests() keeps: ${LIMITS.test_listed_requests_max} ` +
      `requests, with ${LIMITS.test_listed_contexts_max_chars} characters of encryption contexts.`;
    throw new KeyspanError('KeyspanRefused', message);
  }
}

/** Go names a subtest after its parent, and JUnit's kit a method after its classes. */
function isInside(test: NewTest, outer: NewTest): boolean {
  if (!isSameWorker(test, outer) || !test.name.startsWith(outer.name)) return false;
  const next = test.name.charAt(outer.name.length);
  return outer.isGroup ? ['', '#', '$', '/'].includes(next) : next === '/';
}

export class TestRequests implements CallWatcher {
  readonly #tests = new Map<number, Test>();
  /** the workers that have met another. Their later tests must not depend on luck */
  readonly #parallelWorkers = new BoundedMap<true>(LIMITS.tests_running_max);

  handlers(store: { readonly isShared: boolean }): Pick<OperatorHandlers, 'TestRequests'> {
    return {
      TestRequests: async ({ id }) => {
        if (store.isShared) throw new KeyspanError('KeyspanUsage', SEVERAL_MACHINES);
        return { requests: this.list(id) };
      },
    };
  }

  begin(id: number, given: NewTest): void {
    const test: Test = {
      ...given,
      accounts: new Set(),
      ofAccounts: new RequestList(),
      all: new RequestList(),
    };
    if (test.isConcurrent || test.isParallel || this.#parallelWorkers.has(toWorkerId(test)))
      test.all = undefined;
    for (const other of this.#tests.values()) {
      if (isInside(test, other) || isInside(other, test)) continue;
      test.all = other.all = undefined;
      if (isSameWorker(test, other)) continue;
      this.#parallelWorkers.set(toWorkerId(test), true).set(toWorkerId(other), true);
    }
    this.#tests.set(id, test);
  }

  addAccount(id: number, account: string): void {
    const owner = this.#require(id);
    for (const test of this.#tests.values()) {
      if (test === owner || isInside(owner, test)) test.accounts.add(account);
    }
  }

  end(id: number): void {
    this.#tests.delete(id);
  }

  /** A service reports a request before it answers, so no finished one is missing. */
  list(id: number): readonly TestRequest[] {
    const { all, accounts, ofAccounts } = this.#require(id);
    if (!all && accounts.size === 0) throw new KeyspanError('KeyspanUsage', NEEDS_ACCOUNT);
    return (all ?? ofAccounts).read();
  }

  noteRequest(event: ApiCallEvent): void {
    if (this.#tests.size > 0 && isClientsCall(event))
      this.#add(describeCall(event), event.caller.principal.account);
  }

  noteUserRequest(event: RequestEvent): void {
    if (this.#tests.size > 0 && isClientsUserRequest(event))
      this.#add(describeUserRequest(event), parseArn(event.principal)?.account);
  }

  noteRefusal(call: RefusedCall, code: string): void {
    if (this.#tests.size > 0) this.#add(describeRefusal(call, code));
  }

  #add(request: TestRequest, account = ''): void {
    for (const { all, accounts, ofAccounts } of this.#tests.values()) {
      all?.add(request);
      if (accounts.has(account)) ofAccounts.add(request);
    }
  }

  #require(id: number): Test {
    const test = this.#tests.get(id);
    if (test) return test;
    throw new KeyspanError('KeyspanUsage', 'The test has ended.');
  }
}
