import { once } from 'node:events';
import { createConnection, type Socket } from 'node:net';
import { expect, test } from 'vitest';
import { deadlineIn, within } from '../../src/core/deadline.js';
import { newHsmKeyId } from '../../src/core/ids.js';
import { FrameReader } from '../../src/protocol/hsm/frame-codec.js';
import { FRAME_VERSION, RECORD_VERSION } from '../../src/protocol/hsm/handshake.js';
import { makeCryptoCorpus } from '../support/hsm/crypto-frames.js';
import { encodeFrame } from '../support/hsm/hsm-frame.js';
import { HsmHost, PASSWORDS, type FrameClient, type TestHsm } from '../support/hsm/hsm-host.js';
import { Dice, fuzzFrames, fuzzSeed } from '../support/faults/mutation.js';
import { residentMiB } from '../support/faults/resident-memory.js';
import {
  EPOCH,
  NOBODY,
  TIMEOUT_MS,
  mutant,
  rawMutant,
  type Corpus,
  type Frame,
  type Sessions,
} from '../support/hsm/frame-mutation.js';

const FRAMES = fuzzFrames();
/**
 * how many are sent as invalid frames or as frames that are not requests; these close connections
 */
const RAW = FRAMES / 10;
const WARM_UP = FRAMES / 4;
const IN_FLIGHT = 64;
const CONNECTIONS = 4;

interface Tally {
  answers: number;
  reached: number;
  /** frames that closed their connection */
  ended: number;
  readonly codes: Map<string, number>;
  readonly failures: string[];
}

/** A connection that floods an HSM with requests and checks the responses. */
class Flood {
  readonly #socket: Socket;
  readonly #reader = new FrameReader();
  readonly #tally: Tally;
  readonly #waiting = new Map<number, Frame | undefined>();
  readonly broken: string[] = [];
  #wake: () => void = () => undefined;
  #isClosed = false;
  /** far from any id that flipping a bit in a mutant's id 0 can produce */
  #nextId = 1_000_000;
  /** sessions opened by mutants, which a logout may close */
  readonly #spare: number[] = [];

  constructor(path: string, hsm: TestHsm, tally: Tally) {
    this.#tally = tally;
    this.#socket = createConnection(path);
    this.#socket.on('error', () => undefined);
    this.#socket.on('data', (chunk) => {
      for (const frame of this.#reader.push(chunk)) this.#take(frame);
      this.#wake();
    });
    this.#socket.on('close', () => {
      this.#isClosed = true;
      this.#wake();
    });
    const { hsm: id, cluster } = hsm.launch;
    const versions = { hello: FRAME_VERSION, recordVersion: RECORD_VERSION };
    this.#socket.write(encodeFrame({ ...versions, hsm: id, cluster }));
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  #take(answer: unknown): void {
    if (!Array.isArray(answer)) return;
    const [id, failed, code] = answer as [number, number, unknown];
    const frame = this.#waiting.get(id);
    const isKnown = this.#waiting.delete(id);
    if (isKnown && !frame) return;
    if (!isKnown) this.broken.push(`an answer to nothing: ${id}`);
    const named = failed === 0 ? 'ok' : String(code);
    this.#tally.answers += 1;
    this.#tally.codes.set(named, (this.#tally.codes.get(named) ?? 0) + 1);
    if (named !== 'HsmBadFrame') this.#tally.reached += 1;
    if (frame?.[3] === 'login' && failed === 0) {
      this.#spare.push((code as { session: number }).session);
    }
    if (named === 'HsmDeviceError') {
      this.#tally.failures.push(JSON.stringify([answer, frame]).slice(0, 900));
    }
  }

  async login(username: string, password: string): Promise<number> {
    const id = this.#nextId;
    this.#nextId += 1;
    const take = new Promise<number>((resolve) => {
      const reader = new FrameReader();
      const listen = (chunk: Buffer): void => {
        for (const frame of reader.push(chunk)) {
          if (!Array.isArray(frame) || frame[0] !== id) continue;
          this.#socket.off('data', listen);
          resolve((frame[2] as { session: number }).session);
        }
      };
      this.#socket.on('data', listen);
    });
    this.#waiting.set(id, undefined);
    this.#socket.write(encodeFrame([id, TIMEOUT_MS, 1, 'login', 0, { username, password }]));
    return await within(take, deadlineIn(TIMEOUT_MS), 'a login');
  }

  /** Sends `amount` mutants, limiting the number in flight, and waits for all responses. */
  async run(dice: Dice, amount: number, corpus: Corpus, sessions: Sessions): Promise<void> {
    let burst: Buffer[] = [];
    for (let left = amount; left > 0; left -= 1) {
      const frame = mutant(dice, this.#nextId, corpus, sessions);
      if (frame[3] === 'logout') frame[4] = this.#spare.pop() ?? 0;
      this.#nextId += 1;
      this.#waiting.set(frame[0], frame);
      burst.push(encodeFrame(frame));
      if (this.#waiting.size < IN_FLIGHT && left > 1) continue;
      this.#socket.write(Buffer.concat(burst));
      burst = [];
      // send in batches, because each single frame would wake both processes
      await this.#below(IN_FLIGHT / 2);
    }
    await this.#below(1);
    if (this.#isClosed) this.broken.push('closed');
  }

  async #below(bound: number): Promise<void> {
    while (this.#waiting.size >= bound && !this.#isClosed) {
      const woken = new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
      const oldest = String([...this.#waiting.values()][0]?.[3]);
      await within(woken, deadlineIn(TIMEOUT_MS), `a response to ${oldest}`);
    }
  }

  /**
   * Sends arbitrary bytes and then a request, and waits until the request is answered or the
   * connection closes.
   */
  async probe(bytes: Uint8Array): Promise<void> {
    this.#socket.write(bytes);
    const id = this.#nextId;
    this.#nextId += 1;
    this.#waiting.set(id, undefined);
    this.#socket.write(encodeFrame([id, TIMEOUT_MS, 1, 'info', 0, {}]));
    // a response to the mutant has a different id
    while (this.#waiting.has(id) && !this.#isClosed) await this.#below(this.#waiting.size);
    this.broken.length = 0;
    if (this.#isClosed) this.#tally.ended += 1;
  }

  async end(): Promise<void> {
    if (this.#isClosed) return;
    const closed = once(this.#socket, 'close');
    this.#socket.destroy();
    await closed;
  }
}

async function floodWithBytes(
  dice: Dice,
  amount: number,
  corpus: Corpus,
  open: () => Flood,
): Promise<void> {
  let flood = open();
  for (let i = 0; i < amount; i += 1) {
    await flood.probe(rawMutant(dice, corpus));
    if (flood.isClosed) flood = open();
  }
  await flood.end();
}

async function loginAll(flood: Flood): Promise<Sessions> {
  return {
    admin: await flood.login('admin', PASSWORDS.admin),
    appliance: await flood.login('app_user', PASSWORDS.appUser),
    alice: await flood.login('alice', PASSWORDS.user),
    bob: await flood.login('bob', PASSWORDS.user),
  };
}

const KEPT = Buffer.from('kept');
const AAD = Buffer.from('aad');

async function createCorpus(client: FrameClient, admin: number): Promise<Corpus> {
  const as = { session: admin, epoch: EPOCH };
  const keys: string[] = [];
  let masked: Uint8Array = KEPT;
  for (const username of ['bob', 'alice']) {
    const user = { username, role: 'crypto-user', password: PASSWORDS.user };
    await client.ask('user-create', user, as);
    const session = await client.login(username, PASSWORDS.user);
    for (let i = 0; i < 4; i += 1) {
      const fields = { keyId: newHsmKeyId(), kind: 'aes-256', label: username };
      masked = (await client.ask<'generate'>('generate', fields, { session })).masked;
      await client.ask('insert', { masked }, { session, epoch: EPOCH });
      keys.unshift(fields.keyId);
    }
    await client.ask('logout', {}, { session });
  }
  const session = await client.login('alice', PASSWORDS.user);
  const crypto = await makeCryptoCorpus(client, { session, epoch: EPOCH });
  const fields = { keyId: keys[0], aad: AAD, data: KEPT };
  const sealed = await client.ask<'encrypt'>('encrypt', fields, { session });
  const change = { keyId: keys[0], change: { label: 'changed' } };
  const { masked: record } = await client.ask<'record-prepare'>('record-prepare', change, {
    session,
  });
  await client.ask('logout', {}, { session });
  return { keys, masked, record, sealed, crypto };
}

/**
 * Checks that all keys of the corpus pass their proofs, that no other key is left, and that the
 * ciphertext decrypts.
 */
async function expectCorpusIntact(client: FrameClient, corpus: Corpus): Promise<void> {
  const session = await client.login('app_user', PASSWORDS.appUser);
  const page = { after: '', limit: 2_000 };
  const { items } = await client.ask<'inventory'>('inventory', page, { session });
  const all = [...corpus.keys, ...corpus.crypto.keyIds].sort();
  expect(items.map(({ id }) => String(id)).sort()).toEqual(all);
  for (const { proof } of items) expect(proof).toHaveLength(16);
  const alice = await client.login('alice', PASSWORDS.user);
  const fields = { keyId: corpus.keys[0], aad: AAD, ...corpus.sealed };
  const { data } = await client.ask<'decrypt'>('decrypt', fields, { session: alice });
  expect(Buffer.from(data)).toEqual(KEPT);
  for (const each of [session, alice]) await client.ask('logout', {}, { session: each });
}

test('no frame crashes an HSM', { timeout: 300_000 }, async () => {
  const seed = fuzzSeed();
  await using host = await HsmHost.open();
  const hsm = await host.newHsm().start();
  const client = await hsm.connect();
  const corpus = await createCorpus(client, await host.found(hsm, client));
  const pid = hsm.process?.pid ?? 0;
  const info = () => client.ask<'info'>('info', {});
  const idle = await info();
  const tally: Tally = { answers: 0, reached: 0, ended: 0, codes: new Map(), failures: [] };
  const open = (): Flood => new Flood(hsm.launch.socket, hsm, tally);
  const floods = Array.from({ length: CONNECTIONS }, open);
  const sessions = await Promise.all(floods.map(loginAll));
  const dice = floods.map((_, i) => new Dice(seed + i));
  const run = async (amount: number): Promise<void> => {
    const each = Math.ceil(amount / CONNECTIONS);
    await Promise.all(
      floods.map((flood, i) =>
        flood.run(dice[i] ?? new Dice(seed), each, corpus, sessions[i] ?? NOBODY),
      ),
    );
  };
  await run(WARM_UP);
  const before = residentMiB(pid);
  await run(FRAMES - RAW - WARM_UP);
  const byBytes = dice.map((each) => floodWithBytes(each, RAW / CONNECTIONS, corpus, open));
  await Promise.all(byBytes);
  const after = residentMiB(pid);
  const broken = floods.flatMap((flood) => flood.broken);
  await Promise.all(floods.map((flood) => flood.end()));

  const figures = { seed, ...tally, codes: Object.fromEntries(tally.codes), before, after };
  process.stdout.write(`frame fuzz: ${JSON.stringify({ ...figures, failures: undefined })}\n`);
  expect(broken).toEqual([]);
  expect(tally.failures).toEqual([]);
  expect(hsm.happened).not.toContain('exited');
  expect(hsm.process?.pid).toBe(pid);
  // a slow response is lost when the following bytes close the connection
  expect(tally.answers + tally.ended).toBeGreaterThanOrEqual(FRAMES * 0.995);
  expect(tally.reached).toBeGreaterThanOrEqual(FRAMES * 0.45);
  expect(after, 'MiB').toBeLessThan(before * 1.5 + 64);
  await expect
    .poll(async () => (await info()).sessions, { timeout: TIMEOUT_MS })
    .toBe(idle.sessions);
  const { keys, hotKeys } = await info();
  expect({ keys, hot: hotKeys <= keys }).toEqual({ keys: idle.keys, hot: true });
  await expectCorpusIntact(client, corpus);
  await expectCorpusIntact(await hsm.restart(), corpus);
});
