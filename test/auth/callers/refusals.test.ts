import { randomBytes } from 'node:crypto';
import { describe, expect, test } from 'vitest';
import { CertificateRecords } from '../../../src/auth/callers/client-certificates.js';
import { decodeAccessKey } from '../../../src/auth/callers/credentials.js';
import { RoleKeys } from '../../../src/auth/callers/role-keys.js';
import { verifySignature } from '../../../src/auth/callers/sigv4.js';
import { encodeCborItem } from '../../../src/core/cbor/encode.js';
import { LIMITS } from '../../../src/core/limits.js';
import { MemoryStore } from '../../../src/store/memory.js';
import {
  ALICE,
  iamPrincipal,
  PrincipalsFixture,
  ROOT,
  trusting,
} from '../../support/aws/principals-fixture.js';
import { onTheWire, received, signedHeaders } from '../../support/aws/sigv4-signer.js';
import { refused, refusedWith } from '../../support/refusal.js';

const secret = Buffer.from('test');

describe('a signature is refused', () => {
  const request = { method: 'POST', path: '/', headers: { host: 'kms', note: '' }, body: '' };
  const find = (id: string) => ({ id, secret });
  const verify = (headers: Record<string, string>, keys = {}) =>
    verifySignature(received(onTheWire(request, headers)), {
      keys: { find, ...keys },
      service: undefined,
      nowMs: Date.now(),
    });

  test('if an empty signed header has been removed', async () => {
    const headers = await signedHeaders(request);
    expect(verify(headers).key.id).toBe('test');
    delete headers['note'];
    expect(() => verify(headers)).toThrow(refused('InvalidSignatureException'));
  });

  test('for a known key with a wrong secret, even where unknown keys are accepted', async () => {
    const headers = await signedHeaders(request, { secretAccessKey: 'wrong' });
    expect(() => verify(headers, { unknownKey: find })).toThrow(
      refused('InvalidSignatureException'),
    );
  });
});

test('a stored access key is corrupt if its state is not a boolean', () => {
  const stored = encodeCborItem({ v: 2, principal: ALICE.arn, secret, active: 'no', createdAt: 0 });
  expect(() => decodeAccessKey('id', stored)).toThrow(refused('StoreCorrupt'));
});

test('at the limit, a new client certificate can replace only an expired one', async () => {
  Object.assign(LIMITS, { client_certificates_max: 1 });
  await using store = new MemoryStore();
  const records = new CertificateRecords(store);
  const valid = {
    principal: ALICE.arn,
    notBeforeMs: 0,
    notAfterMs: Date.now() + 86_400_000,
    revokedMs: null,
  };
  await records.add({ ...valid, serial: '01', notAfterMs: 1 });
  await records.add({ ...valid, serial: '02' });
  expect(await refusedWith(records.add({ ...valid, serial: '03' }))).toBe('KeyspanRefused');
  expect(await records.list()).toMatchObject([{ serial: '02' }]);
});

test('only a role gets a temporary key of --as, and the key needs its token', async () => {
  await using fixture = await PrincipalsFixture.open();
  const { Role } = await fixture.call('CreateRole', {
    RoleName: 'app',
    AssumeRolePolicyDocument: trusting(ROOT.arn),
  });
  const { directory, sessions } = fixture;
  const options = { directory, sessions, secret: randomBytes(32) };
  const strict = new RoleKeys({ ...options, requiresToken: true });
  const lenient = new RoleKeys({ ...options, requiresToken: false });
  expect(strict.issueTemporary(ROOT, ROOT.account)).toBeUndefined();

  const { accessKeyId, sessionToken } =
    strict.issueTemporary(iamPrincipal('role/app'), Role.RoleId) ?? expect.unreachable();
  const unrecognized = refused('UnrecognizedClientException');
  expect(strict.find(accessKeyId, sessionToken)).toBeDefined();
  expect(() => strict.find(accessKeyId)).toThrow(unrecognized);
  expect(() => lenient.find(accessKeyId, 'made-up')).toThrow(unrecognized);
});

test('a key of --as that was in use is refused once its role has been recreated', async () => {
  await using fixture = await PrincipalsFixture.open();
  const { directory, sessions } = fixture;
  const keys = new RoleKeys({ directory, sessions, secret, requiresToken: false });
  const createRoleWithKey = async () => {
    const { Role } = await fixture.call('CreateRole', {
      RoleName: 'app',
      AssumeRolePolicyDocument: trusting(ROOT.arn),
    });
    return keys.issue(iamPrincipal('role/app'), Role.RoleId).accessKeyId;
  };
  const former = await createRoleWithKey();
  expect(keys.find(former)?.id).toBe(former);

  await fixture.call('DeleteRole', { RoleName: 'app' });
  const current = await createRoleWithKey();
  expect(() => keys.find(former)).toThrow(refused('UnrecognizedClientException'));
  expect(keys.find(current)?.id).toBe(current);
});
