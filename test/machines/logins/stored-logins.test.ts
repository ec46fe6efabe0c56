import { expect, onTestFinished, test, vi } from 'vitest';
import { KeyspanError } from '../../../src/core/errors.js';
import { LIMITS } from '../../../src/core/limits.js';
import { LoginSessions } from '../../../src/cluster/users/actions/login-sessions.js';
import { StoredLogins } from '../../../src/machines/logins/stored-logins.js';
import { MemoryStore } from '../../../src/store/memory.js';
import { WatchCache } from '../../../src/store/watch-cache.js';

const LOGIN = { cluster: 'cluster-a', username: 'alice', owner: 'operator', password: 'secret' };
const OWNER = { name: 'operator', quotaGroup: 'operator', logins_max: 10 };

async function open() {
  const store = await MemoryStore.open();
  const stored = await StoredLogins.open(store);
  onTestFinished(() => store[Symbol.asyncDispose]());
  for (const token of ['used', 'idle']) await stored.save(token, LOGIN);
  const login = vi.fn();
  const sessions = new LoginSessions(LIMITS.cli_session_idle_ms, stored);
  const cluster = { id: LOGIN.cluster, loginAgain: login, logout: vi.fn() };
  const resume = (token: string) => sessions.resume(token, OWNER, () => cluster as never);
  return { stored, sessions, login, resume };
}

test('a login expires unless some daemon uses it', async () => {
  const { stored, sessions, login, resume } = await open();
  const later = performance.now() + LIMITS.cli_session_idle_ms;
  const now = vi.spyOn(performance, 'now').mockReturnValue(later);
  onTestFinished(() => now.mockRestore());
  await Promise.all([resume('used'), resume('used')]);
  expect(login.mock.calls).toEqual([['alice', 'secret']]);
  sessions.use('used');
  await stored.save('new', LOGIN);
  await stored.expire(LIMITS.cli_session_idle_ms);
  expect(['used', 'idle', 'new'].filter((token) => stored.find(token))).toEqual(['used', 'new']);
});

test("a password that the HSMs refuse is tried once for all of a user's logins", async () => {
  const { login, resume } = await open();
  login.mockRejectedValue(new KeyspanError('HsmCredentialsRefused'));
  await expect(resume('used')).rejects.toMatchObject({ code: 'HsmNotLoggedIn' });
  expect([resume('used'), resume('idle')]).toEqual([undefined, undefined]);
});

test('a logout fails at its deadline if the watch is silent', async () => {
  const { stored } = await open();
  const waitFor = vi.spyOn(WatchCache.prototype, 'waitFor').mockReturnValue(new Promise(() => {}));
  vi.useFakeTimers({ toFake: ['setTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
  onTestFinished(() => waitFor.mockRestore());
  const outcome = stored.withdraw('used').catch((error: unknown) => error);
  await vi.waitUntil(() => waitFor.mock.calls.length > 0);
  await vi.advanceTimersByTimeAsync(LIMITS.request_timeout_ms);
  expect(await Promise.race([outcome, Promise.resolve('waiting')])).toMatchObject({
    code: 'KeyspanDeadlineExceeded',
  });
});
