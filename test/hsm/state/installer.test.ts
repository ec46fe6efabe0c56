import { readdirSync } from 'node:fs';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { newHsmKeyId } from '../../../src/core/ids.js';
import type { HsmResults } from '../../../src/protocol/hsm/frames.js';
import { HsmHost, PASSWORDS, type FrameClient } from '../../support/hsm/hsm-host.js';
import { step } from '../../support/step.js';

let host: HsmHost;
let client: FrameClient;
let session: number;
let pid: number | undefined;
beforeEach(async () => {
  host = await HsmHost.open();
  const hsm = await host.newHsm().start();
  client = await hsm.connect();
  pid = hsm.process?.pid;
  const admin = await host.found(hsm, client);
  const password = PASSWORDS.user;
  const alice = { username: 'alice', role: 'crypto-user', password };
  await client.ask<'user-create'>('user-create', alice, { session: admin });
  session = await client.login('alice', password);
});
afterEach(() => host[Symbol.asyncDispose]());

const generate = (): Promise<HsmResults['generate']> =>
  client.ask<'generate'>(
    'generate',
    { keyId: newHsmKeyId(), kind: 'aes-256', label: '' },
    { session },
  );
const insert = (masked: Uint8Array, timeoutMs?: number): Promise<HsmResults['insert']> =>
  client.ask<'insert'>('insert', { masked }, { session, ...(timeoutMs && { timeoutMs }) });
const keys = async (): Promise<number> => (await client.ask<'info'>('info', {})).keys;

// Only the worker thread has a queue in which a deadline can pass, and the first step starts it.
test('an HSM writes keys on a worker thread', async () => {
  await step('the first keys stay on the main thread, and later ones move', async () => {
    const use = async (): Promise<string> => {
      const { keyId } = await client.newKey(session);
      const sealed = await client.encrypt(session, keyId, 'hello');
      return await client.decrypt(session, keyId, sealed);
    };
    const threads = (): number => readdirSync(`/proc/${pid}/task`).length;
    const idle = threads();
    const opened = [await use()];
    expect(threads()).toBe(idle);
    while (threads() === idle) opened.push(await use());
    opened.push(...(await Promise.all(Array.from({ length: 16 }, use))));
    expect(new Set(opened)).toEqual(new Set(['hello']));
    expect(await keys()).toBe(opened.length);
  });

  await step('a key is not written after its deadline', async () => {
    let last: Uint8Array | undefined;
    const late = async (): Promise<unknown> => {
      const made = await Promise.all(Array.from({ length: 12 }, () => generate()));
      const before = await keys();
      // the last insert queues behind the others for longer than its deadline allows
      const [one, ...first] = made.map(({ masked }) => masked);
      last = one;
      const inTime = first.map((masked) => insert(masked));
      const refused = insert(one ?? expect.unreachable(), 1).then(() => 0, Object);
      await Promise.all(inTime);
      return { code: (await refused).code, written: (await keys()) - before };
    };
    const isLate = { code: 'HsmDeadlineExceeded', written: 11 };
    await expect.poll(late).toEqual(isLate);
    // the failed insert does not block a retry
    expect(await insert(last ?? expect.unreachable())).toMatchObject({ revision: 1 });
  });

  await step('a request that waits for the same key checks its deadline', async () => {
    // it waits only if the worker thread is not ahead
    const waitForSameKey = async (): Promise<unknown> => {
      const others = await Promise.all(Array.from({ length: 12 }, () => generate()));
      const { masked } = await generate();
      const inTime = others.map((other) => insert(other.masked));
      const first = insert(masked);
      const second = await insert(masked, 1).catch(Object);
      await Promise.all(inTime);
      expect(await first).toEqual(await insert(masked));
      return second;
    };
    await expect.poll(waitForSameKey).toMatchObject({ code: 'HsmDeadlineExceeded' });
  });
});
