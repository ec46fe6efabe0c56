import { expect, test } from 'vitest';
import { LIMITS } from '../../../src/core/limits.js';
import { addAnchor, removeAnchor, setLevel } from '../../../src/hsm/authority/mtls-authority.js';
import type { MtlsPolicy } from '../../../src/protocol/hsm/mtls-frames.js';
import { makeSession } from '../../support/hsm/object-record.js';

const REFUSED = { refuse: 'HsmMtlsRefused' };

function withAnchors(length: number, level: MtlsPolicy['level'] = 'none'): MtlsPolicy {
  const anchors = Array.from({ length }, (_, index) => ({
    reference: index + 1,
    certificate: `anchor ${index}`,
  }));
  return { revision: 1, level, anchors };
}

test('the number of trust anchors is limited', () => {
  expect(addAnchor(withAnchors(LIMITS.mtls_anchors_max), { certificate: 'new' })).toMatchObject(
    REFUSED,
  );
});

test('the last trust anchor stays while mutual TLS is enforced', () => {
  expect(removeAnchor(withAnchors(1), { reference: 1 })).toMatchObject({ anchors: [] });
  expect(removeAnchor(withAnchors(1, 'cluster'), { reference: 1 })).toMatchObject(REFUSED);
});

test('enforcement needs the default admin, a mutual connection and a trust anchor', () => {
  const admin = makeSession('admin', 'admin');
  const change = { level: 'cluster', isMutual: true } as const;
  expect(setLevel(withAnchors(1), change, admin)).toMatchObject({ level: 'cluster' });
  expect(setLevel(withAnchors(1), change, makeSession('other', 'admin'))).toMatchObject(REFUSED);
  expect(setLevel(withAnchors(1), { ...change, isMutual: false }, admin)).toMatchObject(REFUSED);
  expect(setLevel(withAnchors(0), change, admin)).toMatchObject(REFUSED);
});

test.each([
  [[], undefined, ['1 new']],
  [[], 2, ['2 new']],
  [[1], 1, ['1 old', '2 new']],
  [[2], undefined, ['1 new', '2 old']],
])('beside the anchors %j, one that asks for the reference %s gives %j', (taken, wanted, all) => {
  const anchors = taken.map((reference) => ({ reference, certificate: 'old' }));
  const before = { ...withAnchors(0), anchors };
  const after = addAnchor(before, { certificate: 'new', reference: wanted }) as MtlsPolicy;
  expect(after.anchors.map((anchor) => `${anchor.reference} ${anchor.certificate}`)).toEqual(all);
  expect(after.revision).toBe(2);
});

test('removing a trust anchor keeps the other one, and the enforcement', () => {
  expect(removeAnchor(withAnchors(2, 'cluster'), { reference: 2 })).toEqual({
    ...withAnchors(1, 'cluster'),
    revision: 2,
  });
});

test('ending the enforcement needs the default admin and a mutual connection too', () => {
  const admin = makeSession('admin', 'admin');
  const enforced = withAnchors(1, 'cluster');
  const change = { level: 'none', isMutual: true } as const;
  expect(setLevel(enforced, change, admin)).toEqual({ ...withAnchors(1), revision: 2 });
  expect(setLevel(enforced, change, makeSession('other', 'admin'))).toMatchObject(REFUSED);
  expect(setLevel(enforced, { ...change, isMutual: false }, admin)).toMatchObject(REFUSED);
});

test('a repeated change does not make a policy newer', () => {
  expect(addAnchor(withAnchors(2), { certificate: 'anchor 1' })).toEqual(withAnchors(2));
  expect(removeAnchor(withAnchors(1), { reference: 2 })).toEqual(withAnchors(1));
  const change = { level: 'none', isMutual: true } as const;
  expect(setLevel(withAnchors(0), change, makeSession('admin', 'admin'))).toEqual(withAnchors(0));
});
