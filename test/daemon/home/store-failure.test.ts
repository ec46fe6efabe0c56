import { expect, onTestFinished, test } from 'vitest';
import { guardHome, type HomeChange } from '../../../src/core/files/home-guard.js';
import type { Logger } from '../../../src/core/logs/log.js';
import { endWithStore } from '../../../src/daemon/home/store-failure.js';
import type { Store } from '../../../src/store/store.js';

test.each<['etcd' | 'sqlite', HomeChange | undefined, boolean]>([
  ['sqlite', undefined, true],
  ['sqlite', 'replaced', false],
  ['etcd', undefined, true],
  ['etcd', 'replaced', true],
])('a failure of %s, with the home change %s, ends the daemon: %s', (failing, change, ends) => {
  guardHome(() => change);
  onTestFinished(() => guardHome(() => undefined));
  const failures = { etcd: new AbortController(), sqlite: new AbortController() };
  const store = { isShared: true, failed: failures.etcd.signal } as Store;
  const local = { isShared: false, failed: failures.sqlite.signal } as Store;
  const ending = new AbortController();
  const log = { fatal: () => undefined } as unknown as Logger;
  endWithStore({ store, local }, { log, ending, tellOwner: () => undefined });
  const cause = new Error('the cause');
  failures[failing].abort(cause);
  expect(ending.signal.reason).toBe(ends ? cause : undefined);
});
