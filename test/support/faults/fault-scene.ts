import { afterAll, beforeAll, expect } from 'vitest';
import { callOperator } from '../../../src/installation/operator-client.js';
import type { KeyspanClient } from '../../../src/client/client.js';
import { LIMITS } from '../../../src/core/limits.js';
import { monotonic } from '../../../src/core/clock.js';
import { pause } from '../../../src/core/deadline.js';
import type { ClusterCheck } from '../../../src/protocol/keyspan/repair-actions.js';
import type { HsmStatus } from '../../../src/protocol/keyspan/operator.js';
import { DaemonFixture, eventually, type FixtureOptions } from '../daemon/daemon-fixture.js';
import { Dice, fuzzSeed } from './mutation.js';

/** An acknowledged key, and a ciphertext that it must always be able to decrypt. */
export interface AcknowledgedKey {
  readonly KeyId: string;
  readonly CiphertextBlob: Uint8Array;
}

export const PLAINTEXT = Buffer.from('what must not be lost');
/** the timeout of the client that must not retry */
const STRICT_TIMEOUT_MS = 3_000;

/**
 * Workers pause after each round trip or new key, because a load that keeps all cores busy delays
 * an HSM's recovery, and with it the end of the test. Call `burst` before injecting a fault.
 */
const WORKERS = 8;
const ROUND_TRIP_PAUSE_MAX_MS = 20;
const CREATE_PAUSE_MS = 50;
/** the number of requests in a burst, besides creating a key; most of them run without a pause */
const BURST_REQUESTS = 20;

/** how long to wait for a busy HSM */
const LATE_MS = 10_000;

/** the number of lines of the daemon's log to show when a request fails */
const LOG_LINES = 40;

/** Encrypts, decrypts and creates keys until it is stopped, and records every failure. */
export class SteadyLoad {
  readonly failures: unknown[] = [];
  longestMs = 0;
  requests = 0;
  readonly #client: KeyspanClient;
  readonly #kept: AcknowledgedKey[];
  readonly #options: { retries?: boolean; timeoutMs?: number };
  readonly #workers: Promise<void>[];
  readonly #dice = new Dice(fuzzSeed());
  #ending = false;
  #rest = new AbortController();
  /** workers do not pause between round trips until the request count reaches this value */
  #burstUntil = BURST_REQUESTS;

  /** @param kept the keys to work with; newly acknowledged keys are added to it */
  constructor(
    client: KeyspanClient,
    kept: AcknowledgedKey[],
    options: { retries?: boolean; timeoutMs?: number } = {},
  ) {
    this.#client = client;
    this.#kept = kept;
    this.#options = options;
    const crypto = Array.from({ length: WORKERS }, (_, index) =>
      this.#work(() => this.#roundTrip(index)),
    );
    this.#workers = [...crypto, this.#work(() => this.#create())];
  }

  /**
   * Starts a burst: all workers have requests in flight on return, and send many more without
   * pausing.
   */
  async burst(): Promise<void> {
    this.#burstUntil = this.requests + BURST_REQUESTS;
    this.#rest.abort();
    this.#rest = new AbortController();
    // the workers send their requests before timers run
    await pause(0);
  }

  /** Waits until the requests of the current burst have been made. */
  async burstFinished(): Promise<void> {
    const isCalm = async (): Promise<true | undefined> =>
      this.requests >= this.#burstUntil ? true : undefined;
    await eventually(isCalm, `${this.#burstUntil} requests`);
  }

  async end(): Promise<void> {
    this.#ending = true;
    this.#rest.abort();
    await Promise.all(this.#workers);
  }

  async #work(step: () => Promise<void>): Promise<void> {
    while (!this.#ending) {
      try {
        await step();
      } catch (error) {
        this.failures.push(error);
        // a worker whose requests fail immediately must not spin
        await pause(100);
      }
    }
  }

  async #timed<T>(request: Promise<T>): Promise<T> {
    const begin = monotonic();
    try {
      return await request;
    } finally {
      this.longestMs = Math.max(this.longestMs, monotonic() - begin);
      this.requests += 1;
    }
  }

  async #roundTrip(index: number): Promise<void> {
    const { KeyId } = this.#kept[index % this.#kept.length] ?? { KeyId: '' };
    const context = { EncryptionContext: { worker: String(index) } };
    const { kms } = this.#client;
    const request = { KeyId, Plaintext: PLAINTEXT, ...context };
    const { CiphertextBlob } = await this.#timed(kms.encrypt(request, this.#options));
    const sealed = { CiphertextBlob, ...context };
    const opened = await this.#timed(kms.decrypt(sealed, this.#options));
    if (!PLAINTEXT.equals(opened.Plaintext))
      throw new Error('decryption returned a different plaintext');
    if (this.requests < this.#burstUntil) return;
    await pause(ROUND_TRIP_PAUSE_MAX_MS * this.#dice.roll(), this.#rest.signal);
  }

  async #create(): Promise<void> {
    const { kms } = this.#client;
    const { KeyId } = await this.#timed(kms.createKey({}, this.#options));
    const request = { KeyId, Plaintext: PLAINTEXT };
    const { CiphertextBlob } = await this.#timed(kms.encrypt(request, this.#options));
    this.#kept.push({ KeyId, CiphertextBlob });
    await pause(CREATE_PAUSE_MS, this.#rest.signal);
  }
}

/** A cluster to inject faults into, with the keys that it has acknowledged. */
export class FaultScene implements AsyncDisposable {
  readonly daemon: DaemonFixture;
  readonly kept: AcknowledgedKey[] = [];
  /** the options for every start of the daemon */
  readonly options: FixtureOptions;
  /** the longest request during each fault */
  readonly #longest: string[] = [];
  #client: Promise<KeyspanClient> | undefined;

  private constructor(daemon: DaemonFixture, options: FixtureOptions) {
    this.daemon = daemon;
    this.options = options;
  }

  /** @param keys the number of keys to create up front */
  static async start(keys: number, options: FixtureOptions = {}): Promise<FaultScene> {
    const scene = new FaultScene(await DaemonFixture.start(options), options);
    await using client = await scene.daemon.client();
    for (let count = 0; count < keys; count += 1) await scene.keep(client);
    return scene;
  }

  /** A shared client. It reconnects automatically, and every new connection costs CPU time. */
  client(): Promise<KeyspanClient> {
    return (this.#client ??= this.daemon.client());
  }

  /** Creates a key through a client, and remembers it. */
  async keep(client: KeyspanClient): Promise<void> {
    const { KeyId } = await client.kms.createKey();
    const request = { KeyId, Plaintext: PLAINTEXT };
    const { CiphertextBlob } = await client.kms.encrypt(request);
    this.kept.push({ KeyId, CiphertextBlob });
  }

  async hsm(index: number): Promise<HsmStatus> {
    return (await this.daemon.hsms())[index] ?? expect.unreachable();
  }

  /**
   * Runs two loads while `fault` hits an HSM, and checks that no request fails. One load uses
   * another ENI and must not retry; the other prefers the ENI of that HSM.
   * @param name the fault's name in the list of the longest requests
   */
  async survive(name: string, hsm: HsmStatus, fault: () => Promise<void>): Promise<void> {
    const { daemon } = this;
    const others = (await daemon.hsms()).filter(({ id }) => id !== hsm.id);
    const other = others.find(({ state }) => state === 'ACTIVE');
    const endpoints = [await daemon.endpoint(other?.id ?? '')];
    const [strict, anywhere] = await Promise.all([
      daemon.client({ endpoints }),
      daemon.client({ endpoints: [await daemon.endpoint(hsm.id), ...endpoints] }),
    ]);
    const options = { retries: false, timeoutMs: STRICT_TIMEOUT_MS };
    const loads = [
      new SteadyLoad(strict, this.kept, options),
      new SteadyLoad(anywhere, this.kept),
    ] as const;
    try {
      const burst = (): Promise<unknown> => Promise.all(loads.map((load) => load.burst()));
      const burstFinished = (): Promise<unknown> =>
        Promise.all(loads.map((load) => load.burstFinished()));
      await burstFinished();
      await burst();
      await fault();
      await burst();
      await burstFinished();
    } finally {
      await Promise.all(loads.map((load) => load.end()));
      await Promise.all([strict.close(), anywhere.close()]);
    }
    this.#note(name, loads);
    for (const load of loads) {
      expect(load.failures, this.#logTail()).toEqual([]);
      expect(load.requests).toBeGreaterThan(20);
    }
  }

  #note(name: string, loads: readonly [SteadyLoad, SteadyLoad]): void {
    const [byAnother, byItsOwn] = loads.map(({ longestMs }) => longestMs.toFixed(0));
    const requests = loads[0].requests + loads[1].requests;
    this.#longest.push(
      `${name}: ${byAnother} ms through another ENI, ${byItsOwn} ms through its own of ${requests}`,
    );
  }

  /** The end of the daemon's log, which shows what it was doing when a request failed. */
  #logTail(): string {
    const lines = this.daemon.log().trimEnd().split('\n');
    return `no request fails; the log ends with\n${lines.slice(-LOG_LINES).join('\n')}\n`;
  }

  /** Waits until the daemon has noticed that an HSM failed or was replaced by a new process. */
  async noticed({ id, pid }: HsmStatus): Promise<void> {
    await eventually(async () => {
      const now = (await this.daemon.hsms()).find((hsm) => hsm.id === id);
      return now?.state === 'ACTIVE' && now.pid === pid ? undefined : true;
    }, `the failure of ${id} is detected`);
  }

  /** Stops an HSM, runs `work` on its files, and starts it again. */
  async whileStopped({ id }: { id: string }, work: () => void): Promise<void> {
    await callOperator(this.daemon.home, 'HsmStop', { id });
    await eventually(async () => {
      const now = (await this.daemon.hsms()).find((hsm) => hsm.id === id);
      return now?.state === 'STOPPED' && now.pid === null ? true : undefined;
    }, `${id} has exited`);
    work();
    await callOperator(this.daemon.home, 'HsmStart', { id });
  }

  /** Repairs the cluster, and returns the result of the check. */
  async repaired(): Promise<ClusterCheck> {
    const params = { repair: true };
    return await callOperator(this.daemon.home, 'ClusterCheck', params, LIMITS.operator_timeout_ms);
  }

  /**
   * Waits for a clean check, then verifies that each ACTIVE HSM can decrypt with every acknowledged
   * key.
   */
  async expectHealthy(kept: readonly AcknowledgedKey[] = this.kept): Promise<void> {
    await eventually(async () => {
      const { clean, intents } = await this.repaired();
      return clean && intents === 0 ? true : undefined;
    }, 'a clean check after the repair');
    await this.expectDecryptsEverywhere(kept);
  }

  /** Verifies that each ACTIVE HSM can itself decrypt with every acknowledged key. */
  async expectDecryptsEverywhere(kept: readonly AcknowledgedKey[] = this.kept): Promise<void> {
    const { cluster, endpoints } = await this.daemon.status();
    let active = 0;
    for (const [index, { id, state }] of cluster.hsms.entries()) {
      if (state !== 'ACTIVE') continue;
      active += 1;
      await this.#opens({ id, endpoint: endpoints.websocket[index] ?? '' }, kept);
    }
    expect(active).toBeGreaterThan(0);
  }

  async #opens(
    { id, endpoint }: { id: string; endpoint: string },
    kept: readonly AcknowledgedKey[],
  ): Promise<void> {
    const client = await this.daemon.client({ endpoints: [endpoint] });
    const open = async ({ KeyId, CiphertextBlob }: AcknowledgedKey): Promise<true | undefined> => {
      const { result, hsm } = await client.call('Decrypt', { CiphertextBlob });
      expect(result['Plaintext'], KeyId).toEqual(PLAINTEXT);
      // routing briefly skips a busy HSM that has missed heartbeats
      return hsm === id ? true : undefined;
    };
    const opened = kept.map((one) =>
      eventually(() => open(one), `${id} itself decrypts a ciphertext of ${one.KeyId}`, LATE_MS),
    );
    try {
      await Promise.all(opened);
    } finally {
      await client.close();
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#longest.length > 0) {
      process.stdout.write(`the longest request while\n  ${this.#longest.join('\n  ')}\n`);
    }
    await this.daemon[Symbol.asyncDispose]();
  }
}

/**
 * Shares one scene among all tests of a file. The other parameters are those of `FaultScene.start`.
 */
export function useFaultScene(
  take: (scene: FaultScene) => void,
  ...how: Parameters<typeof FaultScene.start>
): void {
  let scene: FaultScene | undefined;
  beforeAll(async () => {
    scene = await FaultScene.start(...how);
    take(scene);
  });
  afterAll(async () => {
    await scene?.[Symbol.asyncDispose]();
  });
}
