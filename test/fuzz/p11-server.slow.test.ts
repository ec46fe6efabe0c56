import { once } from 'node:events';
import { existsSync, readFileSync, readdirSync } from 'node:fs';
import { createConnection, type Socket } from 'node:net';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { KeyspanClient } from '../../src/client/client.js';
import { deadlineIn, within } from '../../src/core/deadline.js';
import { CKA, CKM } from '../../src/core/pkcs11.js';
import { P11_HANDSHAKE, type P11Args } from '../../src/protocol/p11/calls.js';
import { P11FrameReader } from '../../src/protocol/p11/frames.js';
import type { P11Version } from '../../src/protocol/p11/wire.js';
import { eventually } from '../support/daemon/daemon-fixture.js';
import { fuzzFrames, fuzzSeed } from '../support/faults/mutation.js';
import { P11_VERSIONS } from '../support/pkcs11/p11-arbitraries.js';
import { writeRequest } from '../support/pkcs11/p11-client-codec.js';
import { P11Client } from '../support/pkcs11/p11-client.js';
import { P11Fixture, template } from '../support/pkcs11/p11-fixture.js';
import { p11Mutants, type P11Mutant } from '../support/pkcs11/p11-mutation.js';
import { residentMiB } from '../support/faults/resident-memory.js';

const FRAMES = fuzzFrames();
const LANES = P11_VERSIONS.length;
/** requests sent before waiting for their responses, because each wait wakes three processes */
const BATCH_SIZE = 50;
const TIMEOUT_MS = 30_000;
/** reconnect after this many requests, to restore the handles and logins that mutants destroyed */
const RECONNECT_AFTER = 500;
/** how much the daemon's memory may grow */
const GROWTH_MAX_MIB = 96;

let fixture: P11Fixture;
beforeAll(async () => {
  fixture = await P11Fixture.start({ hsms: 2 });
});
afterAll(async () => {
  await fixture[Symbol.asyncDispose]();
});

/** Handles are assigned sequentially, so they are the same on each connection. */
const HANDLES = { slot: 1, session: 1, secretKey: 1, publicKey: 2, privateKey: 3 } as const;
const P256 = Buffer.from('06082a8648ce3d030107', 'hex');

/** Sends mutants over a series of connections, reconnecting whenever a mutant closes one. */
class Lane {
  readonly #version: P11Version;
  readonly #user: string;
  readonly #greeting: Buffer;
  #socket: Socket | undefined;
  #reader = new P11FrameReader();
  readonly #waiting = new Set<number>();
  #wake: () => void = () => undefined;
  #isEnded = true;
  #sent = 0;
  connections = 0;

  constructor(version: P11Version, user: string) {
    this.#version = version;
    this.#user = user;
    const args: P11Args<'C_Initialize'> = [Buffer.from(P11_HANDSHAKE), 0, Buffer.of(0)];
    const initialize = writeRequest(1, 'C_Initialize', args, version);
    this.#greeting = Buffer.concat([Buffer.of(version), initialize]);
  }

  /** Sends all mutants and waits for every expected response or disconnect. */
  async send(mutants: readonly P11Mutant[]): Promise<void> {
    if (this.#isEnded || this.#sent >= RECONNECT_AFTER) await this.#connect();
    this.#sent += mutants.length;
    const others = mutants.filter((mutant) => !isEnding(mutant));
    for (const { codes } of others) for (const code of codes) this.#waiting.add(code);
    this.#socket?.write(Buffer.concat(others.map(({ bytes }) => bytes)));
    const ends = mutants.filter(isEnding).map((mutant) => this.#sacrifice(mutant));
    await Promise.all([this.#answered(), ...ends]);
  }

  /** Sends a mutant that closes the connection over a separate connection. */
  async #sacrifice({ bytes, fate }: P11Mutant): Promise<void> {
    this.connections += 1;
    const socket = createConnection(fixture.socket).resume();
    const closed = new Promise((resolve) => socket.once('close', resolve));
    socket.on('error', () => undefined);
    socket.write(Buffer.concat([this.#greeting, bytes]));
    // in all other cases the server must close the connection itself
    if (fate === 'incomplete') socket.end();
    await within(closed, deadlineIn(TIMEOUT_MS), 'end');
  }

  close(): void {
    this.#socket?.destroy();
    this.#isEnded = true;
  }

  async #connect(): Promise<void> {
    this.#socket?.destroy();
    this.connections += 1;
    this.#sent = 0;
    const socket = createConnection(fixture.socket);
    await once(socket, 'connect');
    const client = await P11Client.over(socket, { offer: this.#version });
    const session = await client.open(HANDLES.slot);
    await this.#logIn(client, session);
    const key = template({ [CKA.VALUE_LEN]: 32, [CKA.LABEL]: 'fuzz' });
    await client.generateKey(session, { type: CKM.AES_KEY_GEN }, key);
    await client.generateKeyPair(
      session,
      { type: CKM.EC_KEY_PAIR_GEN },
      {
        publicKey: template({ [CKA.EC_PARAMS]: P256 }),
        privateKey: template({ [CKA.DERIVE]: true }),
      },
    );
    socket.removeAllListeners('data');
    this.#reader = new P11FrameReader();
    socket.on('data', (chunk: Buffer) => this.#receive(chunk));
    const end = (): void => {
      if (this.#socket !== socket) return;
      this.#isEnded = true;
      this.#wake();
    };
    for (const event of ['end', 'close', 'error']) socket.on(event, end);
    this.#socket = socket;
    this.#isEnded = false;
  }

  /** Logs in, resetting the user if needed: mutants may have locked the user or changed the PIN. */
  async #logIn(client: P11Client, session: number): Promise<void> {
    const pin = `${this.#user}:password1`;
    try {
      await client.login(session, pin);
    } catch {
      await resetUser(this.#user);
      await client.login(session, pin);
    }
  }

  #receive(chunk: Buffer): void {
    for (const { code } of this.#reader.push(chunk)) this.#waiting.delete(code);
    this.#wake();
  }

  async #answered(): Promise<void> {
    const end = deadlineIn(TIMEOUT_MS);
    while (this.#waiting.size > 0) {
      const told = `the codes ${[...this.#waiting].join(' ')}`;
      if (this.#isEnded) throw new Error(`the connection was closed: ${told}`);
      const woken = new Promise<void>((resolve) => (this.#wake = resolve));
      await within(woken, end, told);
    }
  }
}

let admin: KeyspanClient | undefined;

async function resetUser(username: string): Promise<void> {
  admin ??= await fixture.daemon.client();
  const [name = '', password = ''] = fixture.soPin.split(':');
  const officer = await admin.session({ username: name, password, role: 'admin' });
  const user = { username, role: 'crypto-user', password: 'password1' } as const;
  await officer.createUser(user).catch(() => officer.changePassword(user));
  await officer.logout();
}

const descriptors = (pid: number): number => readdirSync(`/proc/${pid}/fd`).length;

const isEnding = ({ fate }: P11Mutant): boolean => fate === 'dropped' || fate === 'incomplete';

function* batches(mutants: Iterable<P11Mutant>): Generator<readonly P11Mutant[]> {
  let batch: P11Mutant[] = [];
  for (const mutant of mutants) {
    batch.push(mutant);
    if (batch.length < BATCH_SIZE) continue;
    yield batch;
    batch = [];
  }
  if (batch.length > 0) yield batch;
}

async function run(seed: number, count: number): Promise<{ connections: number; calls: number }> {
  let calls = 0;
  const lanes = P11_VERSIONS.map(async (version, at) => {
    const user = `fuzz${at}`;
    await resetUser(user);
    const lane = new Lane(version, user);
    const handles = { ...HANDLES, pin: `${user}:password1` };
    const plan = { seed: seed + at, handles, version, count: count / LANES };
    for (const mutants of batches(p11Mutants(plan))) {
      calls += mutants.filter((mutant) => mutant.calls.length > 0).length;
      try {
        await lane.send(mutants);
      } catch (error) {
        const told = mutants.map((mutant) => `${mutant.codes.join()} ${mutant.calls.join()}`);
        throw new Error(`FUZZ_SEED=${seed} lane ${at}: ${told.join('; ')}`, { cause: error });
      }
    }
    lane.close();
    return lane.connections;
  });
  const connections = (await Promise.all(lanes)).reduce((sum, one) => sum + one, 0);
  return { connections, calls };
}

test('mutated requests cause no crashes and no leaks', async () => {
  const seed = fuzzSeed();
  const { pid } = fixture.daemon;
  await run(seed + 1_000, FRAMES / 10);
  const before = { mib: residentMiB(pid), descriptors: descriptors(pid) };
  const { calls, connections } = await run(seed, FRAMES);
  const told = `FUZZ_SEED=${seed}, ${connections} connections`;
  expect(calls, told).toBeGreaterThan(FRAMES / 2);
  await eventually(
    async () => (descriptors(pid) <= before.descriptors + 2 ? true : undefined),
    'the connections are closed',
  );
  expect(residentMiB(pid) - before.mib, told).toBeLessThan(GROWTH_MAX_MIB);
  const failures = fixture.daemon
    .log()
    .split('\n')
    .filter((line) => line.includes('"level":50'));
  expect(failures, told).toEqual([]);
  for (const { id, state } of await fixture.daemon.hsms()) {
    expect(state, told).toBe('ACTIVE');
    const path = join(fixture.daemon.home.logs, `${id}.log`);
    const log = existsSync(path) ? readFileSync(path, 'utf8') : '';
    expect(
      log.split('\n').filter((line) => line.includes('the token failed')),
      told,
    ).toEqual([]);
  }
  expect(await (await fixture.connect()).slots()).toEqual([1]);
}, 180_000);
