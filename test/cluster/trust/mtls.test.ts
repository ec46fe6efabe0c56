import { expect, test, vi } from 'vitest';
import { Mtls } from '../../../src/cluster/trust/mtls.js';
import { newHsmId } from '../../../src/core/ids.js';
import { NO_MTLS, type MtlsPolicy } from '../../../src/protocol/hsm/mtls-frames.js';
import { certify, certifyCa } from '../../support/cryptography/quick-certificates.js';
import { refused } from '../../support/refusal.js';

const ours = certifyCa('ours');
const theirs = certifyCa('theirs');
const CHAIN = [certify({ CN: 'client' }, { issuer: ours }).x509];

const enforced = (revision: number, authorities = [ours]): MtlsPolicy => ({
  revision,
  level: 'cluster',
  anchors: authorities.map(({ pem }, at) => ({ reference: at + 1, certificate: pem })),
});
const open = (revision: number): MtlsPolicy => ({ ...enforced(revision), level: 'none' });

/** An HSM that answers with its policy, or fails if it has none. */
const hsm = (policy: MtlsPolicy | undefined, { isReachable = true, hasMissed = false } = {}) => ({
  id: newHsmId(),
  isReachable,
  hasMissed,
  policy,
  async ask(): Promise<MtlsPolicy> {
    if (!this.policy) throw new Error('no answer');
    return this.policy;
  },
});

function follow(hsms: ReturnType<typeof hsm>[], stored?: MtlsPolicy): Mtls {
  const table = {
    readMtls: async () => stored,
    hasMissedPolicies: (asked: string) =>
      hsms.some(({ id, hasMissed }) => id === asked && hasMissed),
  };
  return new Mtls(
    () => hsms,
    () => table,
  );
}

test.each([
  ['no policy', NO_MTLS, CHAIN, { trusts: false, admits: true }],
  ['an anchor that is not enforced', open(1), CHAIN, { trusts: true, admits: true }],
  ['no enforcement and no certificate', open(1), undefined, { trusts: false, admits: true }],
  ['its anchor among others', enforced(1, [theirs, ours]), CHAIN, { trusts: true, admits: true }],
  ['only another anchor', enforced(1, [theirs]), CHAIN, { trusts: false, admits: false }],
  ['enforcement and no certificate', enforced(1), undefined, { trusts: false, admits: false }],
])('a client with %s, before any HSM has started', async (_, stored, chain, expected) => {
  const mtls = follow([], stored);
  await mtls.load();
  expect({ trusts: mtls.trusts(chain), admits: mtls.admits(chain) }).toEqual(expected);
});

test('an open connection is refused once its anchor is deregistered', () => {
  const mtls = follow([]);
  mtls.adopt(enforced(1, [theirs, ours]));
  expect(() => mtls.require(CHAIN)).not.toThrow();
  mtls.adopt(enforced(2, [theirs]));
  expect(() => mtls.require(CHAIN)).toThrow(refused('HsmMtlsRequired'));
});

test('a listener hears of each change once, until it is removed', () => {
  const mtls = follow([]);
  const listener = vi.fn(() => mtls.admits());
  const remove = mtls.onChange(listener);
  mtls.adopt(enforced(1));
  mtls.adopt(enforced(1));
  remove();
  mtls.adopt(open(2));
  expect(listener.mock.results).toMatchObject([{ value: false }]);
});

test.each([
  ['older HSMs', [hsm(open(1)), hsm(enforced(2)), hsm(open(0))], undefined],
  ['an older stored policy', [hsm(enforced(2))], open(1)],
  ['HSMs that are all older than the store', [hsm(open(1))], enforced(2)],
  ['an HSM that missed a change', [hsm(open(9), { hasMissed: true }), hsm(enforced(2))], undefined],
  ['an HSM that does not answer', [hsm(undefined), hsm(enforced(2))], undefined],
  ['an unreachable HSM', [hsm(open(9), { isReachable: false }), hsm(enforced(2))], undefined],
])('the enforcement applies despite %s', async (_, hsms, stored) => {
  const mtls = follow(hsms, stored);
  await mtls.refresh();
  expect(mtls.policy).toEqual(enforced(2));
});

test('the enforcement stays while no HSM answers', async () => {
  const only = hsm(enforced(1));
  const mtls = follow([only]);
  await mtls.read(only);
  only.policy = undefined;
  await mtls.refresh();
  expect(mtls.admits()).toBe(false);
});

test('after a restore, the last answer of a silent HSM no longer counts', async () => {
  const restored = hsm(open(2));
  const silent = hsm(open(2));
  const mtls = follow([restored, silent]);
  await mtls.refresh();
  restored.policy = enforced(1);
  silent.policy = undefined;
  await mtls.refresh();
  expect(mtls.admits()).toBe(false);
});

test.each([
  ['an older level', true, open(1)],
  ['older anchors', true, enforced(1, [theirs])],
  ['the same policy after fewer changes', false, enforced(1)],
  ['no answer', false, undefined],
])('an HSM with %s is outdated: %s', async (_, isOutdated, policy) => {
  const other = hsm(policy);
  const mtls = follow([hsm(enforced(3)), other]);
  await mtls.refresh();
  expect(mtls.isOutdatedOn(other.id)).toBe(isOutdated);
});
