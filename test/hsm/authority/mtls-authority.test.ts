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
