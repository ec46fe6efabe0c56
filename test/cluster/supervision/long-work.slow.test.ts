// A preloaded script blocks a real HSM's main thread, as a large token or a hang does.
// @module-tag long
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import type { Channel } from '../../../src/cluster/supervision/channel.js';
import { Supervisor } from '../../../src/cluster/supervision/supervisor.js';
import { deadlineIn } from '../../../src/core/deadline.js';
import { LIMITS } from '../../../src/core/limits.js';
import { HsmHost } from '../../support/hsm/hsm-host.js';
import { silentLog } from '../../support/silent-log.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const flags = vi.hoisted(() => ['--require', '']);
vi.mock('../../../src/core/processes/node-flags.js', async (original) => ({
  ...(await original<object>()),
  HSM_FLAGS: flags,
}));

const POLLING = { timeout: 40_000 };
const SHORT_LIMITS = {
  hsm_progress_sample_ms: 200,
  hsm_start_timeout_ms: 2_000,
  hsm_stop_timeout_ms: 2_000,
  hsm_stop_busy_max_ms: 2_500,
  hsm_busy_max_ms: 1_500,
  hung_restart_ms: 2_000,
};
const WORK = `
  for (let file = 0; file < 100; file += 1) {
    fs.readFileSync(__filename);
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 45);
  }`;
/** It ends after the tests' timeout, so that an interrupted run leaves no process spinning. */
const SPIN = 'while (process.uptime() < 180);';

const usualLimits = { ...LIMITS };
let host: HsmHost;
beforeAll(async () => {
  Object.assign(LIMITS, SHORT_LIMITS);
  host = await HsmHost.open();
});
afterAll(async () => {
  Object.assign(LIMITS, usualLimits);
  await host[Symbol.asyncDispose]();
});

interface Scene {
  readonly code: string;
  /** the signal that runs the code; without one, it runs at the start */
  readonly signal?: NodeJS.Signals;
  readonly hasOther?: boolean;
  readonly prepare?: (channel: Channel, pid: number) => Promise<void>;
}

function startHsm({ code, signal, hasOther = false, prepare }: Scene) {
  const script = join(temporaryDirectory(), 'block.cjs');
  const run = signal ? `process.once('${signal}', block)` : 'block()';
  writeFileSync(
    script,
    `const fs = require('node:fs');
    function block() {
      fs.writeFileSync(__filename + '.begun', '');
      ${code}
      fs.writeFileSync(__filename + '.done', '');
    }
    ${run}`,
  );
  flags[1] = script;
  const { id, launch } = host.newHsm();
  const supervisor: Supervisor = new Supervisor({
    id,
    intent: 'run',
    log: silentLog(),
    launch: async () => launch,
    tokenCreated: async () => undefined,
    prepare: async (channel) => await prepare?.(channel, supervisor.pid as number),
    joined: () => true,
    hasOther: () => hasOther,
    changed: () => undefined,
  });
  onTestFinished(async () => {
    supervisor.crash();
    await supervisor[Symbol.asyncDispose]();
  });
  supervisor.start();
  const isDone = (): boolean => existsSync(`${script}.done`);
  return {
    supervisor,
    isDone,
    waitUntilBlocked: () => vi.waitUntil(() => existsSync(`${script}.begun`), POLLING),
    waitUntilActive: () => vi.waitUntil(() => supervisor.channel, POLLING),
    async isKilled(): Promise<boolean> {
      await vi.waitUntil(
        () => supervisor.restarts > 0 || (isDone() && supervisor.channel),
        POLLING,
      );
      return supervisor.restarts > 0;
    },
  };
}

describe.each([
  ['makes progress is spared', WORK, false],
  ['spins is killed', SPIN, true],
])('an HSM that %s', { tags: 'linux' }, (_, code, isKilled) => {
  test('while it starts', async () => {
    expect(await startHsm({ code }).isKilled()).toBe(isKilled);
  });

  test('while it catches up', async () => {
    const prepare = async (channel: Channel, pid: number): Promise<void> => {
      process.kill(pid, 'SIGUSR2');
      await hsm.waitUntilBlocked();
      await channel.request({ operation: 'info', fields: {}, deadline: deadlineIn(2_000) });
    };
    const hsm = startHsm({ code, signal: 'SIGUSR2', prepare });
    expect(await hsm.isKilled()).toBe(isKilled);
  });

  test.each([true, false])('in service; another HSM runs: %s', async (hasOther) => {
    const hsm = startHsm({ code, signal: 'SIGUSR2', hasOther });
    await hsm.waitUntilActive();
    process.kill(hsm.supervisor.pid as number, 'SIGUSR2');
    expect(await hsm.isKilled()).toBe(isKilled);
  });

  test('while it stops', async () => {
    const hsm = startHsm({ code, signal: 'SIGTERM' });
    await hsm.waitUntilActive();
    await hsm.supervisor[Symbol.asyncDispose]();
    expect(hsm.isDone()).toBe(!isKilled);
  });
});
