import { KeyspanError } from '../core/errors.js';
import { tryOr } from '../core/fallback.js';
import { LIMITS } from '../core/limits.js';
import { hasEnded, identify, type ProcessIdentity } from '../core/processes/process-identity.js';
import type { OperatorResults } from '../protocol/keyspan/operator.js';
import type { OperatorHandlers } from '../operator/server.js';
import type { TestRefusal } from '../protocol/keyspan/test-actions.js';

interface RunningTest {
  readonly name: string;
  readonly pid: number;
  readonly owner: ProcessIdentity;
  readonly isGroup: boolean;
  claim?: 'waiting' | 'granted';
  readonly accounts: Set<string>;
  readonly records: TestRefusal[];
  omitted: number;
  readonly otherPids: Set<number>;
}

/**
 * The tests that are running, so that reports can name them and each gets its own refusals.
 *
 * It also keeps parallel workers apart: a test that disturbs the whole installation first claims
 * it, and waits until the tests of all other processes have ended or wait for a claim too. The
 * tests of one process never wait for each other, because a runner may suspend one of them until
 * another has ended.
 */
export class RunningTests {
  readonly #tests = new Map<number, RunningTest>();
  #lastId = 0;

  /** The newest test of a process, or else the only test that is running. */
  findName(pid?: number): string | undefined {
    const running = this.#all().filter(({ claim }) => claim !== 'waiting');
    const isOneProcess = running.every((test) => test.pid === running[0]?.pid);
    return running.findLast((test) => isOneProcess || test.pid === pid)?.name;
  }

  /** The test that has sent a request from this account, as far as that is known. */
  findNameByAccount(account: string): string | undefined {
    return this.#all().find(({ accounts }) => accounts.has(account))?.name ?? this.findName();
  }

  /** @param record the audit record of a failed request, as JSON */
  noteRefusal(record: string): void {
    if (this.#tests.size === 0) return;
    const account =
      tryOr(() => JSON.parse(record) as Caller, undefined)?.userIdentity?.accountId ?? '';
    const running = this.#all().filter(({ claim }) => claim !== 'waiting');
    const owner = running.find(({ accounts }) => accounts.has(account));
    const isShared = !owner && running.some(({ pid }) => pid !== running[0]?.pid);
    for (const test of running) {
      // a subtest may use its parent's account
      if (owner && owner.pid !== test.pid) continue;
      if (test.records.push({ record, isShared }) <= LIMITS.test_refusals_max) continue;
      test.records.shift();
      test.omitted += 1;
    }
  }

  handlers() {
    return {
      TestBegin: async (params) => this.#begin(params),
      TestClaim: async ({ id }) => this.#claim(this.#require(id)),
      TestAccount: async ({ id, account }) => {
        const { accounts } = this.#require(id);
        if (accounts.size < LIMITS.test_accounts_max) accounts.add(account);
        return {};
      },
      TestRefusals: async ({ id }) => {
        const { records, omitted, otherPids } = this.#require(id);
        return { records, omitted, otherPids: [...otherPids] };
      },
      TestEnd: async ({ id }) => {
        this.#tests.delete(id);
        return {};
      },
    } satisfies Partial<OperatorHandlers>;
  }

  #begin(params: {
    name: string;
    pid: number;
    owner: number;
    isGroup: boolean;
  }): OperatorResults['TestBegin'] {
    const { pid } = params;
    const others = this.#listOthers(pid);
    const claimant = others.find(({ claim }) => claim !== undefined);
    if (claimant && others.length === this.#all().length) return { waitsFor: claimant.name };
    if (this.#tests.size >= LIMITS.tests_running_max) {
      throw new KeyspanError('KeyspanRefused', 'Too many tests have begun and not ended.');
    }
    for (const other of others) other.otherPids.add(pid);
    const otherPids = new Set(others.map((other) => other.pid));
    const owner = identify(params.owner);
    const test = { ...params, owner, accounts: new Set<string>(), records: [], omitted: 0 };
    this.#lastId += 1;
    this.#tests.set(this.#lastId, { ...test, otherPids });
    return { id: this.#lastId };
  }

  #claim(test: RunningTest): OperatorResults['TestClaim'] {
    test.claim ??= 'waiting';
    const others = this.#listOthers(test.pid);
    const waiting = new Set(others.filter(({ claim }) => claim === 'waiting').map((t) => t.pid));
    const obstacle = others.find(({ claim, pid }) => claim === 'granted' || !waiting.has(pid));
    if (obstacle) return { waitsFor: obstacle.name };
    test.claim = 'granted';
    return { othersWait: others.length > 0 };
  }

  /** The tests of other processes. It forgets those whose owner was killed. */
  #listOthers(pid: number): RunningTest[] {
    for (const [id, test] of this.#tests) {
      // an owner in another container cannot be seen from here
      const isVisible = test.owner.startedAt !== '';
      if (test.pid !== pid && isVisible && hasEnded(test.owner)) this.#tests.delete(id);
    }
    return this.#all().filter((test) => test.pid !== pid);
  }

  #all(): RunningTest[] {
    return [...this.#tests.values()].filter(({ isGroup, claim }) => !isGroup || claim);
  }

  #require(id: number): RunningTest {
    const test = this.#tests.get(id);
    if (test) return test;
    throw new KeyspanError('KeyspanUsage', 'The test has ended.');
  }
}

interface Caller {
  readonly userIdentity?: { readonly accountId?: string };
}
