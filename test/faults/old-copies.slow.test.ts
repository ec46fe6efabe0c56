import { cpSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { callOperator } from '../../src/installation/operator-client.js';
import { deadlineIn } from '../../src/core/deadline.js';
import { newHsmKeyId, type HsmKeyId } from '../../src/core/ids.js';
import { LIMITS } from '../../src/core/limits.js';
import { CKO } from '../../src/core/pkcs11.js';
import type { ClusterSession } from '../../src/cluster/sessions/cluster-session.js';
import { USERS } from '../../src/cluster/records/new-cluster.js';
import type { Member } from '../../src/cluster/records/member.js';
import type { ClusterCheck } from '../../src/protocol/keyspan/repair-actions.js';
import type { RecordChange } from '../../src/protocol/hsm/key-frames.js';
import { ClusterFixture } from '../support/cluster/cluster-fixture.js';
import { eventually, type FixtureOptions } from '../support/daemon/daemon-fixture.js';
import { FaultScene, PLAINTEXT, type AcknowledgedKey } from '../support/faults/fault-scene.js';
import { readObjectClass, objectFiles } from '../support/hsm/object-files.js';
import { RecordEditor, SHAREE, WITH_RECORD_EDITOR } from '../support/daemon/record-editor.js';
import { expectCode } from '../support/machines/store-calls.js';

/** A saved copy of a directory, which can be restored later. */
class OldCopy implements Disposable {
  readonly #original: string;
  readonly #copy = mkdtempSync(join(tmpdir(), 'keyspan-copy-'));

  constructor(original: string) {
    this.#original = original;
    cpSync(original, this.#copy, { recursive: true, preserveTimestamps: true });
  }

  /**
   * Restores the saved copy.
   * @param path the directory to restore: the original, or a directory inside it
   */
  restore(path = this.#original): void {
    const copy = join(this.#copy, relative(this.#original, path));
    rmSync(path, { recursive: true });
    cpSync(copy, path, { recursive: true, preserveTimestamps: true });
  }

  [Symbol.dispose](): void {
    rmSync(this.#copy, { recursive: true });
  }
}

describe('a store that is an older copy', () => {
  let scene: FaultScene;
  /** the home that each test starts with, and the keys in it */
  let prepared: OldCopy;
  let known: readonly AcknowledgedKey[];
  /** the file of the last of those keys on the first HSM */
  let file = '';
  let shared: HsmKeyId;

  beforeAll(async () => {
    scene = await FaultScene.start(3, { ...WITH_RECORD_EDITOR, hsms: 2 });
    const { daemon } = scene;
    const directory = join(daemon.home.hsms, (await scene.hsm(0)).id);
    const before = new Set(objectFiles(directory));
    await makeKeys(1)();
    await scene.expectHealthy();
    const isNew = (path: string): boolean =>
      !before.has(path) && readObjectClass(path) === CKO.SECRET_KEY;
    file = objectFiles(directory).find(isNew) ?? expect.unreachable();
    known = [...scene.kept];
    const recordClient = new RecordEditor(daemon);
    shared = await recordClient.create();
    await recordClient.change(shared, { share: [SHAREE] });
    await daemon.down();
    prepared = new OldCopy(daemon.home.root);
  });
  beforeEach(() => {
    prepared.restore();
    scene.kept.splice(0, Infinity, ...known);
  });
  afterEach(() => scene.daemon.down());
  afterAll(async () => {
    prepared?.[Symbol.dispose]();
    await scene?.[Symbol.asyncDispose]();
  });

  const check = (): Promise<ClusterCheck> =>
    callOperator(scene.daemon.home, 'ClusterCheck', { repair: true }, LIMITS.operator_timeout_ms);
  const isBehind = async (): Promise<boolean> =>
    (await scene.daemon.status()).cluster.storeBehind === true;
  const adopt = async (): Promise<void> => {
    await callOperator(scene.daemon.home, 'StoreAdopt', {}, LIMITS.operator_timeout_ms);
  };
  /**
   * the cluster's live keys in the prepared home: the KMS keys, plus the cluster's own key and the
   * shared key
   */
  const LIVE = 4 + 2;

  async function up(options?: FixtureOptions): Promise<void> {
    await scene.daemon.up(options);
    await scene.daemon.allActive();
  }

  /** Runs `work`, and then reverts the store to its earlier state. */
  async function undo(work: () => Promise<void>, options?: FixtureOptions): Promise<void> {
    const { daemon } = scene;
    await up(options);
    await work();
    await daemon.down();
    prepared.restore(daemon.home.store);
    await up(options);
  }

  const makeKeys = (count: number) => async (): Promise<void> => {
    await using client = await scene.daemon.client();
    for (let made = 0; made < count; made += 1) await scene.keep(client);
  };

  test('makes no decisions until it is adopted, reports this, and serves the keys it knows', async () => {
    await undo(makeKeys(3));
    expect(await isBehind()).toBe(true);
    expect(scene.daemon.log()).toContain('the store is behind this token');
    // copies of keys created since then are kept, whatever the operator requests
    await expect(
      callOperator(scene.daemon.home, 'ClusterDiscardUnknown', {}),
    ).rejects.toMatchObject({
      code: 'KeyspanRefused',
    });
    expect(await check()).toMatchObject({ clean: false, live: LIVE });
    for (const hsm of (await check()).hsms) expect(hsm).toMatchObject({ unknown: 3, missing: 0 });
    await using client = await scene.daemon.client();
    for (const { CiphertextBlob } of known) {
      expect(PLAINTEXT.equals((await client.kms.decrypt({ CiphertextBlob })).Plaintext)).toBe(true);
    }
    const { CiphertextBlob = new Uint8Array() } = scene.kept.at(-1) ?? {};
    await expect(client.kms.decrypt({ CiphertextBlob })).rejects.toMatchObject({
      code: 'AccessDeniedException',
    });
    // new keys are new records, so creating them is safe
    await scene.keep(client);
  });

  test('repairs nothing before its adoption and everything after it, even across restarts', async () => {
    const { daemon } = scene;
    await undo(makeKeys(2));
    scene.kept.splice(0, Infinity, ...known);
    const hsm = await scene.hsm(0);
    await scene.whileStopped(hsm, () => rmSync(file));
    await daemon.hsm(hsm.id);
    expect((await check()).hsms[0]).toMatchObject({ missing: 1, unknown: 2 });
    await adopt();
    expect(await isBehind()).toBe(false);
    for (const isRestarted of [false, true]) {
      if (isRestarted) {
        await daemon.down();
        await up();
      }
      expect(await isBehind()).toBe(false);
      const { live, hsms } = await check();
      expect(live).toBe(LIVE);
      for (const one of hsms) expect(one).toMatchObject({ missing: 0, unknown: 2, toDiscard: 0 });
    }
    await scene.expectDecryptsEverywhere();
    await callOperator(daemon.home, 'ClusterDiscardUnknown', {}, LIMITS.operator_timeout_ms);
    expect(await check()).toMatchObject({ clean: true, live: LIVE });
    await scene.expectDecryptsEverywhere();
    const audit = await daemon.auditLog();
    expect(audit.match(/"step":"discarded"/g)).toHaveLength(4);
    expect(audit).toContain('"action":"cluster discard-unknown"');
  });

  test('is detected even if no key was created since, and more than once', async () => {
    const { daemon } = scene;
    const [key = expect.unreachable()] = known;
    const rename = async (): Promise<void> => {
      await using client = await daemon.client();
      await client.kms.createAlias({ name: 'alias/later', targetKeyId: key.KeyId });
    };
    for (let time = 0; time < 2; time += 1) {
      await up();
      if (await isBehind()) await adopt();
      await rename();
      await daemon.down();
      prepared.restore(daemon.home.store);
    }
    await up();
    expect(await isBehind()).toBe(true);
    await adopt();
    await daemon.kill();
    await up();
    expect(await isBehind()).toBe(false);
    await scene.expectHealthy();
  });

  test('does not restore a revoked share: before its adoption, after it, or later', async () => {
    const { daemon } = scene;
    const recordClient = new RecordEditor(daemon);
    const nowhere = [false, false];
    await undo(() => recordClient.change(shared, { unshare: [SHAREE] }), WITH_RECORD_EDITOR);
    expect(await isBehind()).toBe(true);
    expect(await recordClient.allows(shared)).toEqual(nowhere);
    for (const { ahead } of (await check()).hsms) expect(ahead).toBe(1);
    await expect(recordClient.change(shared, { share: [SHAREE] })).rejects.toMatchObject({
      code: 'KeyspanRefused',
    });
    await adopt();
    await scene.expectHealthy();
    expect(await recordClient.allows(shared)).toEqual(nowhere);
    await daemon.down();
    await up(WITH_RECORD_EDITOR);
    await scene.expectHealthy();
    expect(await recordClient.allows(shared)).toEqual(nowhere);
    // and the key can be shared again
    await recordClient.change(shared, { share: [SHAREE] });
    await scene.expectHealthy();
    expect(await recordClient.allows(shared)).toEqual([true, true]);
  });
});

describe('an HSM that is behind', () => {
  let fixture: ClusterFixture;
  /** the live keys of the running test */
  const live = new Set<HsmKeyId>();
  beforeAll(async () => {
    fixture = await ClusterFixture.start(3);
  });
  afterAll(() => fixture?.[Symbol.asyncDispose]());
  afterEach(async () => {
    const { cluster } = fixture;
    for (const id of live) await destroyKey(id);
    await cluster.unknown.discard();
    await eventually(async () => {
      const { clean, live: left, hsms } = await cluster.check(true);
      return clean && left === 0 && hsms.every(({ held }) => held === 0) ? true : undefined;
    }, 'HSMs without any key');
  });

  async function makeKey(): Promise<HsmKeyId> {
    const id = await fixture.makeKey();
    live.add(id);
    return id;
  }

  const call = () => ({ requestId: 'old-copies', deadline: deadlineIn(LIMITS.request_timeout_ms) });
  const input = { plaintext: PLAINTEXT, aad: Buffer.alloc(0) };

  async function destroyKey(id: HsmKeyId): Promise<void> {
    live.delete(id);
    await fixture.store.commit(await fixture.cluster.vault.destroyKey(id));
    await fixture.cluster.check(true);
  }

  const member = (): Member => fixture.cluster.members[1] ?? expect.unreachable();

  /** Stops the HSM, runs `work`, and starts the HSM again. */
  async function whileAway(work: () => Promise<void>): Promise<void> {
    const { cluster } = fixture;
    await cluster.setIntent(member().id, 'stop');
    await eventually(
      async () => (member().supervisor.pid === undefined ? true : undefined),
      'the HSM has exited',
    );
    await work();
    await cluster.setIntent(member().id, 'run');
    await eventually(async () => member().channel, 'the HSM is active');
  }

  async function holds(id: HsmKeyId): Promise<boolean> {
    const { held } = await examine(member());
    return held.has(id);
  }

  async function examine(one: Member): Promise<{ held: ReadonlySet<string> }> {
    const held = new Set<string>();
    const deadline = deadlineIn(LIMITS.request_timeout_ms);
    const page = await one.ask('inventory', { after: '', limit: 1_000 }, deadline);
    for (const { id, proof } of page.items) if (proof.length > 0) held.add(id);
    return { held };
  }

  /**
   * Checks that the HSM has the live keys, that the destroyed key cannot be used, and that all
   * three HSMs agree.
   */
  async function expectNotResurrected(
    alive: readonly HsmKeyId[],
    dead: HsmKeyId,
  ): Promise<ClusterCheck> {
    const { cluster } = fixture;
    const state = await cluster.check(true);
    for (const id of alive) expect(await holds(id)).toBe(true);
    expect(state).toMatchObject({ live: alive.length, lost: 0, underReplicated: 0, destroyed: 0 });
    await expect(cluster.vault.encrypt(dead, input, call())).rejects.toMatchObject({
      code: expect.stringMatching(/^Vault/),
    });
    return state;
  }

  test('gets what it missed while it was down, and drops what was destroyed', async () => {
    const [kept, dead] = [await makeKey(), await makeKey()];
    let later = kept;
    await whileAway(async () => {
      await destroyKey(dead);
      later = await makeKey();
    });
    const state = await expectNotResurrected([kept, later], dead);
    expect(state.clean).toBe(true);
    expect(await holds(dead)).toBe(false);
  });

  test('comes back from an older copy of its directory and resurrects nothing', async () => {
    const [kept, dead] = [await makeKey(), await makeKey()];
    await fixture.cluster.check(true);
    let copy: OldCopy | undefined;
    await whileAway(async () => {
      copy = new OldCopy(join(fixture.home.hsms, member().id));
    });
    // every HSM confirms that this key is destroyed, and its ledger entry is removed
    await destroyKey(dead);
    const later = await makeKey();
    await whileAway(async () => copy?.restore());
    copy?.[Symbol.dispose]();
    const state = await expectNotResurrected([kept, later], dead);
    // no record of its destruction is left, so the copy is set aside and reported, but not given to
    // any other HSM
    expect(state.hsms.map(({ unknown }) => unknown)).toEqual([0, 1, 0]);
    expect(state.hsms.map(({ missing }) => missing)).toEqual([0, 0, 0]);
  });

  test('comes back from an older copy of its directory and does not undo an unshare', async () => {
    const { cluster, secrets } = fixture;
    const login = async (user: string): Promise<ClusterSession> =>
      await cluster.login(user, await secrets.getPassword(cluster.id, user));
    const [owner, friend] = [await login(USERS.kms), await login(USERS.cryptoUser)];
    const change = (key: HsmKeyId, what: RecordChange): Promise<void> =>
      cluster.records.change(owner, key, what, call());
    const opens = async (key: HsmKeyId): Promise<boolean> => {
      const request = { ...call(), entry: member().id };
      const fields = { keyId: key, aad: Buffer.alloc(0), data: PLAINTEXT };
      const outcome = friend.run('encrypt', fields, request, key);
      return await outcome.then(
        () => true,
        () => false,
      );
    };
    const key = await makeKey();
    await change(key, { share: [USERS.cryptoUser] });
    await cluster.check(true);
    expect(await opens(key)).toBe(true);
    let copy: OldCopy | undefined;
    await whileAway(async () => {
      copy = new OldCopy(join(fixture.home.hsms, member().id));
    });
    await change(key, { unshare: [USERS.cryptoUser] });
    await whileAway(async () => copy?.restore());
    copy?.[Symbol.dispose]();
    // the HSM is active now, and was not until it had the current record
    expect(await opens(key)).toBe(false);
    expect(await cluster.check(false)).toMatchObject({ clean: true });
    const { revision } = await member().ask(
      'record-extract',
      { keyId: key },
      deadlineIn(LIMITS.request_timeout_ms),
    );
    expect(revision).toBe(3);
  });

  test('keeps unknown copies until the operator discards them', async () => {
    const { cluster } = fixture;
    const [kept, dead] = [await makeKey(), await makeKey()];
    await cluster.check(true);
    let copy: OldCopy | undefined;
    await whileAway(async () => {
      copy = new OldCopy(join(fixture.home.hsms, member().id));
    });
    await destroyKey(dead);
    await whileAway(async () => copy?.restore());
    copy?.[Symbol.dispose]();
    const before = await cluster.check(true);
    expect(before.hsms.map(({ unknownKeys }) => unknownKeys)).toEqual([[], [dead], []]);
    await expectCode(cluster.unknown.discard([kept]), 'KeyspanRefused');
    await expectCode(cluster.unknown.discard([dead, newHsmKeyId()]), 'KeyspanUsage');
    expect(await holds(dead)).toBe(true);
    const gone = { discarded: [{ hsm: member().id, key: dead }], unasked: [] };
    expect(await cluster.unknown.discard([dead])).toEqual(gone);
    expect(await cluster.check(false)).toMatchObject({ clean: true, live: 1 });
    expect([await holds(dead), await holds(kept)]).toEqual([false, true]);
    expect(await cluster.unknown.discard()).toEqual({ discarded: [], unasked: [] });
  });
});
