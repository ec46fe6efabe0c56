import { expect, test } from 'vitest';
import { findUnderReplicatedKeys } from '../../../src/cluster/repair/under-replicated-keys.js';
import { newHsmKeyId } from '../../../src/core/ids.js';
import {
  findDeletionObstacle,
  findRemovalObstacle,
  KEY_COPIES,
} from '../../../src/protocol/cloudhsm/removal-rules.js';

const KEY = newHsmKeyId();
const STATES = ['ACTIVE', 'KILLED', 'PAUSED'];

const combine = (count: number): string[][] =>
  count === 0 ? [[]] : combine(count - 1).flatMap((rest) => STATES.map((one) => [one, ...rest]));
const toHsms = (states: readonly string[]) => states.map((state, at) => ({ id: `h${at}`, state }));
type Hsms = ReturnType<typeof toHsms>;
const CLUSTERS = [2, 3, 4].flatMap(combine).map(toHsms);

/** Asks the daemon's own proof, if every active HSM has the key. */
function mayFirstLeave([leaving, ...staying]: Hsms): boolean {
  const counted = staying.filter(({ state }) => leaving?.state === 'ACTIVE' || state === 'ACTIVE');
  const held = counted.map(({ state }) => ({
    machine: undefined,
    held: state === 'ACTIVE' ? new Set([KEY]) : undefined,
  }));
  return findUnderReplicatedKeys([KEY], held, KEY_COPIES).length === 0;
}

test('an HSM has an obstacle if and only if the daemon would keep it', () => {
  for (const hsms of CLUSTERS) {
    const isFree = findRemovalObstacle(hsms, 'h0') === undefined;
    expect(isFree, JSON.stringify(hsms)).toBe(mayFirstLeave(hsms));
  }
});

test('a cluster has an obstacle if and only if one of its HSMs would stay', () => {
  for (const hsms of [...CLUSTERS, ...combine(1).map(toHsms)]) {
    const rank = ({ state }: Hsms[number]): number => Number(state === 'ACTIVE');
    const order = hsms.toSorted((a, b) => rank(a) - rank(b));
    const canBackUp = order.at(-1)?.state === 'ACTIVE';
    const canLeave = order.slice(1).every((_, at) => mayFirstLeave(order.slice(at)));
    const isFree = findDeletionObstacle({ id: 'c', state: 'ACTIVE', hsms }) === undefined;
    expect(isFree, JSON.stringify(hsms)).toBe(canBackUp && canLeave);
  }
});

test("an obstacle's commands remove it", () => {
  const follow = (hsms: Hsms, advice = ''): Hsms =>
    hsms.map((hsm) => (advice.includes(` ${hsm.id}`) ? { ...hsm, state: 'ACTIVE' } : hsm));
  const ofCluster = (hsms: Hsms) => findDeletionObstacle({ id: 'c', state: 'ACTIVE', hsms });
  for (const hsms of CLUSTERS) {
    expect(ofCluster(follow(hsms, ofCluster(hsms)))).toBeUndefined();
    const revived = follow(hsms, findRemovalObstacle(hsms, 'h0'));
    expect(findRemovalObstacle(revived, 'h0')).toBeUndefined();
  }
});

test('the only HSM has no obstacle, because it leaves on a backup', () => {
  for (const hsms of combine(1).map(toHsms)) {
    expect(findRemovalObstacle(hsms, 'h0')).toBeUndefined();
  }
});

test('a cluster that is not activated needs no backup', () => {
  const hsms = toHsms(['KILLED']);
  expect(findDeletionObstacle({ id: 'c', state: 'INITIALIZED', hsms })).toBeUndefined();
});
