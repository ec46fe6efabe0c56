import { beforeEach, describe, expect, test } from 'vitest';
import { KMS_PURPOSE } from '../../../src/cluster/keys/key-ledger.js';
import { formatPurpose } from '../../../src/cluster/partitions/catalog.js';
import { discardLost, findLost, listUnavailable } from '../../../src/cluster/repair/lost-keys.js';
import { newHsmKeyId, type HsmKeyId } from '../../../src/core/ids.js';
import { TOKEN_FILE } from '../../../src/protocol/hsm/partition-frames.js';
import { openLedgerScene, PROOF, type LedgerScene } from '../../support/cluster/ledger-scene.js';
import { refused } from '../../support/refusal.js';

let scene: LedgerScene;
beforeEach(async () => {
  scene = await openLedgerScene();
});

const discard = (options = { holdsKmsKeys: true }) => discardLost(scene.cluster, options);
const isKept = (key: HsmKeyId): boolean => scene.cluster.ledger.isWanted(key);

test('a key that no HSM has is given up, and no other', async () => {
  const lost = await scene.addKey([]);
  const safe = await scene.addKey(scene.hsms);
  const begun = await scene.cluster.ledger.createIntent(newHsmKeyId(), {
    epoch: 1,
    purpose: 'user',
  });
  expect(await discard()).toEqual([{ key: lost, kind: 'key' }]);
  expect([lost, safe, begun.id].filter(isKept)).toEqual([safe, begun.id]);
});

describe.each([0, 1, 2] as const)('a key stays if only HSM %i', (at) => {
  test.each([
    ['an intact copy', PROOF],
    ['a damaged copy', Buffer.of()],
    ['a copy with another proof', Buffer.alloc(16)],
  ])('has %s', async (_, proof) => {
    const key = await scene.addKey([]);
    scene.hsms[at].copies.set(key, proof);
    expect(await discard()).toEqual([]);
    expect(isKept(key)).toBe(true);
  });

  test('does not answer, or is out of service', async () => {
    const key = await scene.addKey([]);
    scene.hsms[at].state = 'silent';
    expect(await discard()).toEqual([]);
    scene.hsms[at].state = 'stopped';
    await expect(discard()).rejects.toEqual(refused('KeyspanRefused'));
    expect(isKept(key)).toBe(true);
  });
});

test('a key stays if its loss is not approved', async () => {
  const key = await scene.addKey([]);
  const approve = (lost: readonly object[]) =>
    Promise.reject(new Error(`${lost.length} in a backup`));
  await expect(discardLost(scene.cluster, { holdsKmsKeys: true, approve })).rejects.toThrow(
    '1 in a backup',
  );
  expect(isKept(key)).toBe(true);
});

test('without HSMs, no key is known to be lost', () => {
  expect(findLost([])).toEqual(new Set());
});

test('a key stays if a starting HSM shows that the store is an old copy', async () => {
  const key = await scene.addKey([]);
  scene.startNewerHsm();
  await expect(discard()).rejects.toEqual(refused('KeyspanRefused'));
  expect(isKept(key)).toBe(true);
});

test("the cluster's own key stays, and KMS's material goes only in a key store", async () => {
  const own = await scene.addKey([]);
  scene.record.clusterKey = own;
  const material = await scene.addKey([], KMS_PURPOSE);
  expect(await discard()).toEqual([]);
  expect([own, material].filter(isKept)).toEqual([own, material]);
  expect(await discard({ holdsKmsKeys: false })).toEqual([{ key: material, kind: 'kms-material' }]);
  expect([own, material].filter(isKept)).toEqual([own]);
});

describe('in the softhsm profile', () => {
  const token = { serial: 'a', label: 'token a' };
  const file = (serial: string, name: string): string =>
    formatPurpose(serial, name, { label: `token ${serial}`, flags: 0 });

  test('a lost object goes alone', async () => {
    const tokenFile = await scene.addKey(scene.hsms, file('a', TOKEN_FILE));
    const safe = await scene.addKey(scene.hsms, file('a', 'safe'));
    const lost = await scene.addKey([], file('a', 'lost'));
    expect(await discard()).toEqual([{ key: lost, kind: 'token-object', token }]);
    expect([tokenFile, safe, lost].filter(isKept)).toEqual([tokenFile, safe]);
  });

  test("a lost token file goes after its objects, and spares other tokens'", async () => {
    const tokenFile = await scene.addKey([], file('a', TOKEN_FILE));
    const object = await scene.addKey(scene.hsms, file('a', 'object'));
    await scene.deleteKey(await scene.addKey([], file('a', 'deleted')));
    await scene.addKey(scene.hsms, file('b', 'object'));
    await scene.addKey(scene.hsms);
    const deleted: HsmKeyId[] = [];
    scene.cluster.ledger.onChange((ids) => deleted.push(...ids));
    expect(await discard()).toEqual([{ key: tokenFile, kind: 'token', token, objects: 1 }]);
    expect(deleted).toEqual([object, tokenFile]);
  });
});

test('a live key is unavailable unless an HSM in service has an intact copy', async () => {
  const [serving, stopped] = scene.hsms;
  stopped.state = 'stopped';
  await scene.addKey([serving]);
  await scene.deleteKey(await scene.addKey([]));
  const away = await scene.addKey([stopped]);
  const damaged = await scene.addKey([]);
  serving.copies.set(damaged, Buffer.of());
  const unavailable = await listUnavailable({ ...scene.cluster, members: scene.cluster.members() });
  expect(new Set(unavailable)).toEqual(new Set([away, damaged]));
});
