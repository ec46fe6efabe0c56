import { test as base, type TestAPI } from 'vitest';
import type { TestRequest } from '../../protocol/keyspan/test-actions.js';
import type { Keyspan, TestAccount } from '../keyspan.js';
import { beginTest, connect, useAccount } from './worker.js';

export type { Keyspan, TestAccount, TestRequest };

/** What a test can ask for in its first parameter. */
export interface KeyspanFixtures {
  /** the installation. Kills, faults and changes of the clock end with the test */
  keyspan: Keyspan;
  /** an empty AWS account, which `process.env` names during the test */
  keyspanAccount: TestAccount;
  /** the installation, for fixtures that outlive a test. Nothing that is done with it is undone */
  keyspanFile: Keyspan;
}

/** Vitest's `test`, with Keyspan's fixtures. It needs the plugin of `keyspan/vitest/config`. */
export const test: TestAPI<KeyspanFixtures> = base.extend<KeyspanFixtures>({
  keyspan: async ({ task, onTestFinished }, use) => use(await beginTest({ task, onTestFinished })),
  keyspanAccount: ({ keyspan, task }, use) => useAccount({ keyspan, task }, use),
  keyspanFile: [
    // oxlint-disable-next-line no-empty-pattern
    async ({}, use) => {
      const keyspan = await connect();
      await use(keyspan);
      await keyspan.stop();
    },
    { scope: 'file' },
  ],
});

/** Another name for `test`. */
export const it: TestAPI<KeyspanFixtures> = test;
