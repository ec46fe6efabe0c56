import { beforeEach, expect, test } from 'vitest';
import { UnknownCopies } from '../../../src/cluster/repair/unknown-copies.js';
import { newHsmKeyId, type HsmKeyId } from '../../../src/core/ids.js';
import { openLedgerScene, PROOF, type LedgerScene } from '../../support/cluster/ledger-scene.js';
import { refused } from '../../support/refusal.js';

const FIRST = newHsmKeyId();
const SECOND = newHsmKeyId();
let scene: LedgerScene;
let live: HsmKeyId;

beforeEach(async () => {
  scene = await openLedgerScene();
  live = await scene.addKey(scene.hsms);
  scene.hsms[0].copies.set(FIRST, PROOF).set(SECOND, PROOF);
  scene.hsms[1].copies.set(FIRST, PROOF);
});

const discard = (keys?: HsmKeyId[]) => new UnknownCopies(scene.cluster).discard(keys);
const listCopies = (): HsmKeyId[][] => scene.hsms.map(({ copies }) => [...copies.keys()]);

test.each([
  ['no key is named', undefined, []],
  ['both are named', [FIRST, SECOND], []],
  ['one is named', [FIRST], [SECOND]],
])('only the unknown copies that are meant go if %s', async (_, keys, kept) => {
  await discard(keys);
  expect(listCopies()).toEqual([[live, ...kept], [live], [live]]);
});

test('the copies of a key that is being created stay', async () => {
  await scene.cluster.ledger.createIntent(FIRST, { epoch: 1, purpose: 'user' });
  await discard();
  expect(listCopies()).toEqual([[live, FIRST], [live, FIRST], [live]]);
});

test('the result names each discarded copy, and the HSMs that are out of service', async () => {
  const [stopped, serving] = scene.hsms;
  stopped.state = 'stopped';
  expect(await discard()).toEqual({
    discarded: [{ hsm: serving.id, key: FIRST }],
    unasked: [stopped.id],
  });
});

test.each([
  ['is in the ledger', () => live, 'KeyspanRefused'],
  ['has no copy', newHsmKeyId, 'KeyspanUsage'],
] as const)('nothing goes if one of the named keys %s', async (_, getKey, code) => {
  const before = listCopies();
  await expect(discard([FIRST, getKey()])).rejects.toEqual(refused(code));
  expect(listCopies()).toEqual(before);
});

test('nothing goes if a starting HSM shows that the store is an old copy', async () => {
  const before = listCopies();
  scene.startNewerHsm();
  await expect(discard()).rejects.toEqual(refused('KeyspanRefused'));
  expect(listCopies()).toEqual(before);
});
