import * as fc from 'fast-check';
import { beforeEach, describe, expect, test } from 'vitest';
import {
  ClusterSession,
  type ClusterSessionOptions,
} from '../../../src/cluster/sessions/cluster-session.js';
import type { AffectedUser } from '../../../src/cluster/sessions/stored-users.js';
import type { Call } from '../../../src/core/call.js';
import { deadlineIn } from '../../../src/core/deadline.js';
import { newHsmKeyId, type HsmId, type HsmKeyId } from '../../../src/core/ids.js';
import { LIMITS } from '../../../src/core/limits.js';
import type { HsmOperation } from '../../../src/protocol/hsm/frames.js';
import { FakeHsm } from '../../support/cluster/fake-hsm.js';
import { refused, refusedWith } from '../../support/refusal.js';

const KEYS = { token: newHsmKeyId(), other: newHsmKeyId(), session: newHsmKeyId() };
type KeyName = keyof typeof KEYS;

let a: FakeHsm, b: FakeHsm, c: FakeHsm;
let hsms: FakeHsm[];
let lacking: Map<HsmKeyId, Set<HsmId>>;
let session: ClusterSession;

const ids = (...some: FakeHsm[]): Set<HsmId> => new Set(some.map(({ id }) => id));

async function logIn(options: Partial<ClusterSessionOptions> = {}): Promise<ClusterSession> {
  const opened = new ClusterSession({
    username: 'alice',
    password: 'password',
    members: () => hsms.map(({ member }) => member),
    hsmsWithout: (key) => lacking.get(key),
    ...options,
  });
  for (const { member, channel } of hsms) await opened.attach(member, channel);
  return opened;
}

beforeEach(async () => {
  hsms = [a, b, c] = [new FakeHsm(), new FakeHsm(), new FakeHsm()];
  lacking = new Map();
  session = await logIn();
});

const callAt = ({ id }: FakeHsm): Call => ({
  requestId: 'r',
  deadline: deadlineIn(1_000),
  entry: id,
});

/** Fake HSMs do not check the fields. */
const run = (call: Call, operation: HsmOperation, keys: readonly KeyName[] = [], fields = {}) =>
  session.run(operation, fields, call, ...keys.map((name) => KEYS[name]));

/** @returns the name of the HSM that served the operation, or else the error's code */
async function route(entry: FakeHsm, operation: HsmOperation, keys?: readonly KeyName[]) {
  const call = callAt(entry);
  const outcome = await refusedWith(run(call, operation, keys));
  return outcome === 'done' ? 'abc'[hsms.findIndex(({ id }) => id === call.servedBy)] : outcome;
}

describe('with a session key on HSM b', () => {
  beforeEach(() => void session.sessionKeys.set(KEYS.session, b.id));

  // operation, keys, result via a, result via b if b is down, result via b if b fails
  test.each<[HsmOperation, KeyName[], string, string, string]>([
    ['random', [], 'a', 'a', 'a'],
    ['sign', ['token'], 'a', 'a', 'a'],
    ['key-wrap', ['token', 'other'], 'a', 'a', 'a'],
    ['sign', ['session'], 'b', 'VaultKeyMissing', 'HsmBusy'],
    ['key-wrap', ['session', 'token'], 'b', 'VaultKeyMissing', 'HsmBusy'],
    ['key-wrap', ['token', 'session'], 'b', 'VaultKeyMissing', 'HsmBusy'],
    ['key-find', [], 'b', 'a', 'HsmBusy'],
  ])('%s with %j', async (operation, keys, usually, ifDown, ifFailing) => {
    expect(await route(a, operation, keys)).toBe(usually);
    b.active = false;
    expect(await route(b, operation, keys)).toBe(ifDown);
    b.active = true;
    b.failure = 'HsmBusy';
    expect(await route(b, operation, keys)).toBe(ifFailing);
    session.detach(b.id);
    expect(await route(b, operation, keys)).toBe(ifDown);
  });

  test('only b has that key, and is woken up for it', () => {
    lacking.set(KEYS.token, ids(a, b));
    expect([session.hsmsWith(KEYS.session), session.hsmsWith(KEYS.token)]).toEqual([
      [b.id],
      [c.id],
    ]);
    session.wakeUp(KEYS.session);
    session.wakeUp(KEYS.token);
    expect(hsms.map(({ wakeUps }) => wakeUps)).toEqual([0, 1, 1]);
    b.active = c.active = false;
    session.wakeUp(KEYS.token);
    expect([session.hsmsWith(KEYS.session), session.hsmsWith(KEYS.other)]).toEqual([[], [a.id]]);
  });

  test('an operation with that key is not repeated', async () => {
    b.failure = 'HsmBusy';
    await route(a, 'sign', ['session']);
    expect(hsms.map(({ work }) => work)).toEqual([0, 1, 0]);
  });

  test('a search on another HSM does not find that key', () => {
    expect([a, b].map(({ id }) => session.sessionKeys.notOn(id))).toEqual([[KEYS.session], []]);
  });

  test('an operation for b alone never fails over', async () => {
    const runOnB = () => refusedWith(session.runOn(b.id, 'random', { length: 1 }, callAt(a)));
    expect(await runOnB()).toBe('done');
    b.active = false;
    expect(await runOnB()).toBe('VaultKeyMissing');
    session.detach(b.id);
    expect(await runOnB()).toBe('VaultKeyMissing');
    expect(hsms.map(({ work }) => work)).toEqual([0, 1, 0]);
  });
});

describe('HSMs that lack keys', () => {
  test('are skipped for either key of an operation', async () => {
    lacking.set(KEYS.token, ids(a));
    expect(await route(a, 'key-wrap', ['token', 'other'])).toBe('b');
    expect(await route(a, 'key-wrap', ['other', 'token'])).toBe('b');
    lacking.set(KEYS.other, ids(b));
    expect(await route(a, 'key-wrap', ['token', 'other'])).toBe('c');
  });

  test('are still skipped after a failure', async () => {
    lacking.set(KEYS.token, ids(b));
    a.failure = 'KeyspanConnection';
    expect(await route(a, 'sign', ['token'])).toBe('c');
    c.failure = 'KeyspanConnection';
    expect(await route(a, 'sign', ['token'])).toBe('KeyspanConnection');
    expect(hsms.map(({ work }) => work)).toEqual([2, 0, 2]);
  });

  test('are avoided by a search, unless there are no others', async () => {
    expect(await route(a, 'key-find')).toBe('a');
    session = await logIn({ hsmsBehind: () => ids(a, b) });
    expect([await route(a, 'key-find'), await route(a, 'random')]).toEqual(['c', 'a']);
    c.active = false;
    expect(await route(a, 'key-find')).toBe('a');
  });
});

describe('a failover', () => {
  test('is recorded in the call, with each attempt', async () => {
    const [direct, call] = [callAt(a), callAt(a)];
    await run(direct, 'random');
    expect(direct.attempts).toBeUndefined();
    a.failure = 'HsmKeyNotFound';
    b.failure = 'HsmDeviceError';
    await run(call, 'random');
    expect(call.attempts?.map(({ hsm, code }) => [hsm, code])).toEqual([
      [a.id, 'HsmKeyNotFound'],
      [b.id, 'HsmDeviceError'],
      [c.id, undefined],
    ]);
    expect(call).toMatchObject({ refusedBy: b.id, vaultAskedAt: call.attempts?.[0]?.beganMs });
  });

  test('ends after a limited number of attempts', async () => {
    hsms = Array.from({ length: LIMITS.attempts_max + 1 }, () => new FakeHsm());
    session = await logIn();
    for (const hsm of hsms) hsm.failure = 'HsmBusy';
    expect(await route(a, 'random')).toBe('HsmBusy');
    expect(hsms.filter(({ work }) => work > 0)).toHaveLength(LIMITS.attempts_max);
  });

  test.each([
    ['HsmKeyNotFound', 'HsmKeyNotFound'],
    ['KeyspanConnection', 'b'],
  ] as const)('after %s, while HSM b is starting, ends with %s', async (failure, outcome) => {
    a.failure = failure;
    b.active = c.active = false;
    b.isExpected = true;
    setImmediate(() => (b.active = true));
    expect(await route(a, 'random')).toBe(outcome);
  });

  test('returns to an HSM that died during the request and has restarted', async () => {
    b.active = c.active = false;
    a.failure = 'KeyspanConnection';
    const outcome = route(a, 'random');
    Object.assign(a, { active: false, isExpected: true, failure: undefined });
    setImmediate(() => {
      Object.assign(a, { active: true, served: new FakeHsm().channel });
      void session.attach(a.member, a.served);
    });
    expect(await outcome).toBe('a');
  });

  test.each([
    [false, 'HsmKeyNotFound'],
    [true, 'HsmBusy'],
  ])('of a user who owns all keys (%s) ends with %s', async (ownsKeys, code) => {
    session = await logIn({ ownsKeys });
    a.failure = b.failure = 'HsmKeyNotFound';
    c.failure = 'HsmBusy';
    expect(await route(a, 'sign', ['token'])).toBe(code);
  });

  const setAll = (changes: Partial<FakeHsm>): void => {
    for (const hsm of hsms) Object.assign(hsm, changes);
  };

  test.each<[string | undefined, string, () => unknown]>([
    [undefined, 'VaultUnavailable', () => setAll({ active: false })],
    ['connection-lost', 'KeyspanConnection', () => setAll({ failure: 'KeyspanConnection' })],
    ['key-not-on-active-hsm', 'VaultUnavailable', () => lacking.set(KEYS.token, ids(...hsms))],
    [
      'login-refused',
      'VaultUnavailable',
      () => {
        setAll({ active: false });
        Object.assign(b, { active: true, served: new FakeHsm().channel });
      },
    ],
  ])('that gets no answer names the cause %s', async (cause, code, arrange) => {
    arrange();
    const detail = cause && { kind: 'unavailable', cause };
    const error: unknown = await run(callAt(a), 'sign', ['token']).catch((why: unknown) => why);
    expect(error).toMatchObject({ code });
    expect((error as { detail?: unknown }).detail).toEqual(detail);
  });
});

describe.each(['random', 'sign'] as const)('after a fault, %s', (operation) => {
  const condition = fc.record({
    inflight: fc.constantFrom(0, 1, 40),
    failure: fc.constantFrom(undefined, 'HsmBusy', 'HsmDeviceError', 'KeyspanConnection'),
    lacksKey: fc.boolean(),
  });
  const request = fc.record({
    conditions: fc.tuple(condition, condition, condition),
    entry: fc.nat(3),
    healthy: fc.nat(2),
  });

  test('reaches a healthy HSM however busy it is, and asks no HSM twice', async () => {
    const history = fc.array(request, { minLength: 2, maxLength: 4 });
    const property = fc.property(history, fc.constantFrom(0, 32), async (requests, fillTo) => {
      hsms = [new FakeHsm(), new FakeHsm(), new FakeHsm()];
      session = await logIn({ fillTo });
      for (const { conditions, entry, healthy } of requests) {
        for (const [at, { inflight, failure }] of conditions.entries()) {
          Object.assign(hsms[at], { inflight, failure: at === healthy ? undefined : failure });
        }
        const withoutKey = hsms.filter((_, at) => at !== healthy && conditions[at].lacksKey);
        lacking.set(KEYS.token, ids(...withoutKey));
        const before = hsms.map(({ work }) => work);

        // an HTTP request has no entry
        await run({ ...callAt(a), entry: hsms[entry]?.id }, operation, ['token']);
        for (const [at, hsm] of hsms.entries()) {
          expect(hsm.work - before[at]).toBeLessThanOrEqual(withoutKey.includes(hsm) ? 0 : 1);
        }
      }
    });
    await fc.assert(property);
  });

  test('returns to the HSM of its ENI once that works again', async () => {
    b.inflight = c.inflight = 5;
    a.failure = 'HsmDeviceError';
    expect(await route(a, operation, ['token'])).toBe('b');
    a.failure = undefined;
    expect(await route(a, operation, ['token'])).toBe('a');
  });
});

test.each(['approval', 'payloadApproval', 'wrappingApproval'])(
  'a used %s cannot be used again on another HSM',
  async (name) => {
    const among = [Buffer.from('token')];
    await run(callAt(a), 'key-wrap', [], { [name]: { data: among } });
    expect(hsms.map(({ work }) => work)).toEqual([2, 1, 1]);
    for (const { asked, fields } of hsms) {
      expect([asked.at(-1), fields.at(-1)]).toEqual(['token-delete', { scope: 'user', among }]);
    }
  },
);

test('an operation on each HSM can have its own fields and result on each', async () => {
  for (const hsm of hsms) hsm.result = { from: hsm.id };
  b.ended = true;
  const outcomes = await session.runOnEach('random', (id) => ({ length: id === c.id ? 2 : 1 }));
  expect(outcomes).toEqual(hsms.map(({ result }) => ({ status: 'fulfilled', value: result })));
  expect(hsms.map(({ fields }) => fields.at(-1))).toEqual([1, 1, 2].map((length) => ({ length })));
});

describe('a change to a user', () => {
  let changes: { affected: AffectedUser; hung: boolean[] }[];
  let others: ClusterSession[];
  let outdated: Set<HsmId>;

  beforeEach(async () => {
    changes = [];
    outdated = new Set();
    others = [await logIn(), await logIn({ username: 'Bob' })];
    session = await logIn({
      sessions: () => [session, ...others],
      users: {
        missedBy: () => [],
        lacksPolicies: (id) => outdated.has(id),
        async change(push, affected) {
          const outcomes = await push();
          changes.push({ affected, hung: outcomes.map(({ isHung }) => isHung) });
          return outcomes.map(({ outcome }) => outcome);
        },
      },
    });
  });

  const change = async (operation: HsmOperation, fields = {}): Promise<string[]> =>
    (await session.runOnEach(operation, fields)).map(({ status }) => status);
  const listLoggedOut = (): string[] =>
    [session, ...others].filter(({ isLoggedOut }) => isLoggedOut).map(({ username }) => username);

  test.each<[HsmOperation, object, string | undefined, string[]]>([
    ['user-create', { username: 'BOB' }, 'bob', []],
    ['user-delete', { username: 'BOB' }, 'bob', ['Bob']],
    ['user-change-password', { username: 'alice' }, 'alice', ['alice']],
    ['user-change-mfa', { username: 'bob' }, 'bob', ['Bob']],
    ['user-change-quorum', {}, 'alice', []],
    ['user-insert', {}, 'carol', []],
    ['quorum-set', {}, undefined, []],
  ])('by %s of %j affects %s, and logs out %j', async (operation, fields, username, loggedOut) => {
    // one HSM is enough for the change to count
    a.failure = 'HsmBusy';
    b.result = { username: 'carol' };
    expect(await change(operation, fields)).toEqual(['rejected', 'fulfilled', 'fulfilled']);
    const isPolicy = username === undefined;
    expect(changes.map(({ affected }) => affected)).toEqual([
      { username, isPolicy, endsLogins: loggedOut.length > 0 },
    ]);
    expect(listLoggedOut()).toEqual(loggedOut);
  });

  test('that no HSM has made logs nobody out, and names the HSM that hangs', async () => {
    for (const hsm of hsms) hsm.failure = 'KeyspanConnection';
    b.isHung = true;
    await change('user-delete', { username: 'bob' });
    expect(changes).toMatchObject([{ hung: [false, true, false] }]);
    expect(listLoggedOut()).toEqual([]);
  });

  test('reaches an HSM that had closed the login', async () => {
    b.ended = true;
    expect(await change('user-create')).toEqual(['fulfilled', 'fulfilled', 'fulfilled']);
  });

  test('waits for an HSM that is starting', async () => {
    a.active = b.active = c.active = false;
    b.isExpected = true;
    setImmediate(() => (b.active = true));
    expect(await change('user-create')).toEqual(['fulfilled']);
  });

  test('does not wait for it if another is active', async () => {
    b.active = c.active = false;
    b.isExpected = true;
    setImmediate(() => (b.active = true));
    expect(await change('user-create')).toEqual(['fulfilled']);
  });

  test('reaches an HSM with outdated policies only if another has accepted it', async () => {
    outdated = ids(a);
    b.failure = c.failure = 'HsmRoleRefused';
    await expect(change('user-create')).rejects.toThrow(refused('HsmRoleRefused'));
    expect(a.work).toBe(0);
  });

  test("on a follower goes to the leader, with the session's logins", async () => {
    const requests: unknown[] = [];
    const forward = async (request: unknown): Promise<[]> => {
      requests.push([request, session.isChangingUser]);
      return [];
    };
    session = await logIn({ users: { missedBy: () => [], syncLock: undefined as never, forward } });
    await change('user-delete', { username: 'bob' });
    const logins = new Map(hsms.map(({ id, boot }) => [id, { boot, session: 7 }]));
    const request = { username: 'alice', operation: 'user-delete', logins };
    expect(requests).toMatchObject([[request, true]]);
    expect(session.isChangingUser).toBe(false);
    await session.runOnEach('user-list', {});
    expect(hsms.map(({ work }) => work)).toEqual([1, 1, 1]);
  });
});
