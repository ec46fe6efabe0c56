import { readFileSync } from 'node:fs';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { deadlineIn, pause } from '../../../src/core/deadline.js';
import { LIMITS } from '../../../src/core/limits.js';
import type { Channel } from '../../../src/cluster/supervision/channel.js';
import type { Intent } from '../../../src/cluster/supervision/lifecycle.js';
import type { Launch } from '../../../src/protocol/hsm-launch.js';
import { startTime } from '../../../src/core/processes/process-identity.js';
import { Supervisor } from '../../../src/cluster/supervision/supervisor.js';
import type { HsmState } from '../../../src/protocol/keyspan/operator.js';
import { HsmHost, type TestHsm } from '../../support/hsm/hsm-host.js';
import { silentLog } from '../../support/silent-log.js';

const POLLING = { timeout: 40_000, interval: 10 };
const { hung_restart_ms } = LIMITS;
const restartHungAfter = (ms: number): void => void Object.assign(LIMITS, { hung_restart_ms: ms });

let host: HsmHost;
beforeAll(async () => {
  host = await HsmHost.open();
});
afterAll(() => host[Symbol.asyncDispose]());
afterEach(() => restartHungAfter(hung_restart_ms));

/** A supervisor for which the cluster's preparation of an HSM is reduced to a single request. */
class Supervised implements AsyncDisposable {
  readonly hsm: TestHsm;
  readonly supervisor: Supervisor;
  readonly states: HsmState[] = [];
  readonly found: string[] = [];
  launch: () => Promise<Launch>;
  rise: (channel: Channel) => Promise<void>;
  hasOther = true;

  constructor(hsm: TestHsm = host.newHsm(), intent: Intent = 'run') {
    this.hsm = hsm;
    this.launch = () => Promise.resolve({ ...hsm.launch, serial: this.found.at(-1) ?? null });
    this.rise = async (channel) => void (await askInfo(channel));
    this.supervisor = new Supervisor({
      id: hsm.id,
      intent,
      log: silentLog(),
      launch: () => this.launch(),
      tokenCreated: (serial) => Promise.resolve(void this.found.push(serial)),
      prepare: (channel) => this.rise(channel),
      joined: () => true,
      hasOther: () => this.hasOther,
      changed: (state) => void this.states.push(state),
    });
  }

  get pid(): number {
    return this.supervisor.pid ?? 0;
  }

  async until(state: HsmState): Promise<void> {
    // the message of a failure has the states that it has passed through
    const describeStates = () => ({ state: this.supervisor.state, history: this.states.join() });
    await expect.poll(describeStates, POLLING).toEqual({ state, history: expect.any(String) });
  }

  async up(): Promise<this> {
    this.supervisor.start();
    await this.until('ACTIVE');
    return this;
  }

  /** Waits until the HSM is serving from a new process. */
  async replaced(pid: number): Promise<void> {
    await expect.poll(() => this.pid !== 0 && this.pid !== pid, POLLING).toBe(true);
    await this.until('ACTIVE');
    await this.serves();
    expect(startTime(pid)).toBeUndefined();
  }

  async serves(): Promise<void> {
    const { channel } = this.supervisor;
    if (!channel) throw new Error('there is no channel');
    expect(await askInfo(channel)).toMatchObject({ phase: 'new' });
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.supervisor[Symbol.asyncDispose]();
  }
}

const askInfo = (channel: Channel): Promise<unknown> =>
  channel.request({ operation: 'info', fields: {}, deadline: deadlineIn(30_000) });

const isStopped = (pid: number): boolean =>
  readFileSync(`/proc/${pid}/stat`, 'utf8').includes(') T');

/** Waits longer than a restart without earlier failures takes to begin. */
const settled = (): Promise<void> => pause(5 * LIMITS.restart_backoff_first_ms);

describe('a supervised HSM', () => {
  let one: Supervised;
  beforeEach(async () => {
    one ??= new Supervised();
    one.supervisor.setIntent('run');
    await one.until('ACTIVE');
    one.states.length = 0;
  });
  afterAll(() => one[Symbol.asyncDispose]());

  test('stores the serial number of its token before it serves', async () => {
    expect(one.found.length).toBeGreaterThan(0);
    await one.serves();
  });

  test('restarts after kill -9', async () => {
    const { pid } = one;
    process.kill(pid, 'SIGKILL');
    await one.replaced(pid);
    expect(new Set(one.found).size).toBe(1);
    expect(one.states).not.toContain('FAILED');
  });

  test('restarts after a crash that the operator requested', async () => {
    const { pid } = one;
    one.supervisor.crash();
    await one.replaced(pid);
  });

  test('leaves service when it hangs, and returns without a restart', async () => {
    const { pid } = one;
    process.kill(pid, 'SIGSTOP');
    await one.until('HUNG');
    expect(one.supervisor.channel).toBeUndefined();
    process.kill(pid, 'SIGCONT');
    await one.until('ACTIVE');
    expect(one.pid).toBe(pid);
    await one.serves();
  });

  test('restarts when it hangs too long', async () => {
    restartHungAfter(300);
    const { pid } = one;
    process.kill(pid, 'SIGSTOP');
    await one.until('HUNG');
    await one.replaced(pid);
  });

  test('stays killed until it is started', async () => {
    const { pid } = one;
    one.supervisor.setIntent('kill');
    expect(one.supervisor.channel).toBeUndefined();
    await one.until('KILLED');
    await expect.poll(() => one.supervisor.pid, POLLING).toBeUndefined();
    await settled();
    expect([one.supervisor.pid, startTime(pid)]).toEqual([undefined, undefined]);
    one.supervisor.setIntent('run');
    await one.until('ACTIVE');
    await one.serves();
  });

  test('can be paused and resumed, and is not shown as hung', async () => {
    restartHungAfter(50);
    const { pid } = one;
    one.supervisor.setIntent('pause');
    await one.until('PAUSED');
    expect(one.supervisor.channel).toBeUndefined();
    await pause(2 * LIMITS.heartbeat_missed_ms);
    expect([one.pid, isStopped(pid)]).toEqual([pid, true]);
    one.supervisor.setIntent('run');
    await one.until('ACTIVE');
    expect(one.pid).toBe(pid);
    await one.serves();
    expect(one.states).not.toContain('HUNG');
  });

  test('stays stopped until it is started', async () => {
    one.supervisor.setIntent('stop');
    await one.until('STOPPED');
    await expect.poll(() => one.supervisor.pid, POLLING).toBeUndefined();
    await settled();
    expect(one.supervisor.pid).toBeUndefined();
  });

  test('can be stopped while it is paused', async () => {
    const { pid } = one;
    one.supervisor.setIntent('pause');
    await one.until('PAUSED');
    one.supervisor.setIntent('stop');
    await expect.poll(() => startTime(pid), POLLING).toBeUndefined();
    await one.until('STOPPED');
  });
});

describe('several supervised HSMs', () => {
  test('start concurrently and stop cleanly', async () => {
    const three = [new Supervised(), new Supervised(), new Supervised()];
    await Promise.all(three.map((one) => one.up()));
    const pids = three.map(({ pid }) => pid);
    expect(new Set(pids).size).toBe(3);
    three[1]?.supervisor.setIntent('pause');
    await three[1]?.until('PAUSED');
    await Promise.all(three.map((one) => one[Symbol.asyncDispose]()));
    expect(pids.map((pid) => startTime(pid))).toEqual([undefined, undefined, undefined]);
  });
});

describe('a start', () => {
  test('does not happen if the operator does not want the HSM to run', async () => {
    for (const intent of ['kill', 'stop', 'pause'] as const) {
      await using one = new Supervised(host.newHsm(), intent);
      one.supervisor.start();
      await settled();
      expect([one.supervisor.pid, one.found]).toEqual([undefined, []]);
    }
  });

  test.each(['kill', 'stop', 'pause'] as const)(
    'is cancelled if the operator requests %s during its preparation, and can be repeated',
    async (intent) => {
      await using one = new Supervised();
      const { launch } = one;
      let proceed = (): void => undefined;
      const prepared = new Promise<void>((resolve) => {
        proceed = resolve;
      });
      one.launch = async () => {
        await prepared;
        return await launch();
      };
      one.supervisor.start();
      one.supervisor.setIntent(intent);
      proceed();
      await settled();
      expect(one.supervisor.pid).toBeUndefined();
      expect(one.supervisor.state).toBe(intent === 'kill' ? 'KILLED' : 'STOPPED');
      one.supervisor.setIntent('run');
      await one.until('ACTIVE');
      await one.serves();
    },
  );

  test('is retried after a failure, and the reason is shown', async () => {
    await using one = new Supervised();
    const { launch, rise } = one;
    const failures = ['no launch', 'no rise'];
    one.launch = () => {
      if (failures[0] === 'no launch') throw new Error(failures.shift());
      return launch();
    };
    one.rise = async (channel) => {
      if (failures[0] === 'no rise') throw new Error(failures.shift());
      expect(one.supervisor.failures).toBe(2);
      expect(one.supervisor.reason).toBe('no rise');
      await rise(channel);
    };
    one.supervisor.start();
    await one.until('ACTIVE');
    expect(failures).toEqual([]);
    expect(one.states).toContain('FAILED');
    expect([one.supervisor.failures, one.supervisor.reason]).toEqual([0, undefined]);
  });

  test('kills the leftover process of an earlier daemon', async () => {
    const hsm = await host.newHsm().start();
    const pid = hsm.process?.pid ?? 0;
    process.kill(pid, 'SIGSTOP');
    await using one = new Supervised(hsm);
    one.found.push(hsm.serial ?? '');
    await one.up();
    expect(startTime(pid)).toBeUndefined();
    expect(one.pid).not.toBe(pid);
    await one.serves();
  });
});
