import { describe, expect, test } from 'vitest';
import type { Member } from '../../../src/cluster/records/member.js';
import { PublicSession } from '../../../src/cluster/sessions/public-session.js';
import type { Call } from '../../../src/core/call.js';
import { deadlineIn } from '../../../src/core/deadline.js';
import { KeyspanError, type ErrorCode } from '../../../src/core/errors.js';
import { newHsmId, newHsmKeyId } from '../../../src/core/ids.js';
import { refused } from '../../support/refusal.js';

/** A fake HSM that responds with its own id, or always fails with a configured error. */
class FakeHsm {
  readonly id = newHsmId();
  readonly asked: unknown[] = [];
  channel: object | undefined = {};
  failure: Error | undefined;

  ask(...request: unknown[]): Promise<{ bytes: string }> {
    this.asked.push(request);
    if (this.failure) return Promise.reject(this.failure);
    return Promise.resolve({ bytes: this.id });
  }

  fails(code: ErrorCode): this {
    this.failure = new KeyspanError(code);
    return this;
  }
}

const createSession = (members: readonly FakeHsm[]): PublicSession =>
  new PublicSession(() => members as unknown as Member[]);
const newCall = (ms = 1_000): Call => ({ deadline: deadlineIn(ms), requestId: 'request' });
const three = (): [FakeHsm, FakeHsm, FakeHsm] => [new FakeHsm(), new FakeHsm(), new FakeHsm()];

describe('an operation on any HSM', () => {
  test("is retried on the next one, with the request's id", async () => {
    const members = three();
    const session = createSession(members);
    const served = new Set<unknown>();
    for (let i = 0; i < 6; i += 1) {
      const call = newCall();
      await session.run('random', { length: 1 }, call);
      served.add(call.servedBy);
      const asked = members.find(({ id }) => id === call.servedBy)?.asked.at(-1);
      expect(asked).toEqual(['random', { length: 1 }, call.deadline, 'request']);
    }
    expect(served).toEqual(new Set(members.map(({ id }) => id)));
    expect(members.map(({ asked }) => asked.length)).toEqual([2, 2, 2]);
  });

  test.each<ErrorCode>([
    'KeyspanConnection',
    'HsmBusy',
    'HsmDeviceError',
    'HsmKeyNotFound',
    'HsmKeyUnproven',
    'HsmNotLoggedIn',
    'HsmPhase',
  ])('is sent to another HSM when one fails with %s', async (name) => {
    const members = three();
    members[0].fails(name);
    members[1].fails(name);
    const session = createSession(members);
    for (let i = 0; i < 3; i += 1) {
      const call = newCall();
      await session.run('random', { length: 1 }, call);
      expect(call.servedBy).toBe(members[2].id);
    }
    members[2].fails(name);
    const call = newCall();
    await expect(session.run('random', { length: 1 }, call)).rejects.toEqual(refused(name));
    expect(call.servedBy).toBeUndefined();
  });

  test('is not retried after a refusal', async () => {
    const members = three();
    for (const each of members) each.fails('HsmDataInvalid');
    const asked = createSession(members).run('random', { length: 1 }, newCall());
    await expect(asked).rejects.toEqual(refused('HsmDataInvalid'));
    expect(members.flatMap((one) => one.asked)).toHaveLength(1);
    for (const each of members) each.failure = new TypeError('a mistake');
    const mistaken = createSession(members).run('random', { length: 1 }, newCall());
    await expect(mistaken).rejects.toThrow(TypeError);
  });

  test('fails at its deadline', async () => {
    const members = three();
    for (const each of members) each.fails('HsmBusy');
    const asked = createSession(members).run('random', { length: 1 }, newCall(-1));
    await expect(asked).rejects.toEqual(refused('VaultTimeout'));
    expect(members.flatMap((one) => one.asked)).toHaveLength(1);
  });

  test('skips inactive HSMs, and fails without an active one', async () => {
    const members = three();
    members[0].channel = undefined;
    members[1].channel = undefined;
    const session = createSession(members);
    const call = newCall();
    await session.run('random', { length: 1 }, call, newHsmKeyId());
    expect(call.servedBy).toBe(members[2].id);
    members[2].channel = undefined;
    const asked = session.run('random', { length: 1 }, newCall());
    await expect(asked).rejects.toEqual(refused('VaultUnavailable'));
  });
});

describe('an operation on one HSM', () => {
  test('is not retried on another', async () => {
    const members = three();
    const session = createSession(members);
    const [, second] = members;
    const fields = { stream: 1 };
    expect(await session.runOn(second.id, 'stream-close', fields, newCall())).toEqual({
      bytes: second.id,
    });
    second.fails('HsmBusy');
    const asked = session.runOn(second.id, 'stream-close', fields, newCall());
    await expect(asked).rejects.toEqual(refused('HsmBusy'));
    expect(members.map((one) => one.asked.length)).toEqual([0, 2, 0]);
  });

  test('fails if that HSM is inactive', async () => {
    const [gone, other] = three();
    gone.channel = undefined;
    const session = createSession([gone, other]);
    for (const id of [gone.id, newHsmId()]) {
      const asked = session.runOn(id, 'stream-close', { stream: 1 }, newCall());
      await expect(asked).rejects.toEqual(refused('VaultKeyMissing'));
    }
    expect(other.asked).toEqual([]);
  });
});
