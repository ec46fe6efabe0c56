import { describe, expect, test } from 'vitest';
import { newGrantId, newKmsKeyId } from '../../../../src/core/ids.js';
import {
  addGrant,
  decodeGrant,
  digestGrantTerms,
  encodeGrant,
  endGrant,
  removeGrant,
  type GrantRecord,
} from '../../../../src/aws/kms/records/grant-records.js';
import { KEYSPACE } from '../../../../src/store/keyspace.js';
import type { Entry } from '../../../../src/store/store.js';
import { encodeValue } from '../../../../src/store/value.js';

const at = { account: '111122223333', region: 'eu-central-1' };
const grant: GrantRecord = {
  id: newGrantId(),
  key: newKmsKeyId(),
  name: 'backup/1',
  grantee: 'arn:aws:iam::111122223333:role/a/Backup',
  retiring: 'arn:aws:iam::444455556666:root',
  operations: ['Decrypt', 'RetireGrant'],
  constraints: {
    subset: [
      ['__proto__', 'ä'],
      ['a', ''],
    ],
    sourceArn: 'arn:aws:s3:::bucket',
  },
  issuer: 'arn:aws:iam::111122223333:root',
  createdAt: 1_800_000_000.123,
};
const path = KEYSPACE.kmsGrant(at.account, at.region, grant.key, grant.id);
const entry = (value: Uint8Array, key = path): Entry => ({
  key,
  value,
  createRevision: 1,
  modRevision: 7,
});

describe('a grant', () => {
  test('round-trips through encoding, and derived fields are not stored', () => {
    const stored = decodeGrant(entry(encodeGrant(grant)));
    expect(stored).toEqual({
      ...grant,
      ...at,
      kind: 'grant',
      path,
      modRevision: 7,
      keyArn: `arn:aws:kms:eu-central-1:111122223333:key/${grant.key}`,
    });
    expect(encodeGrant(stored)).toEqual(encodeGrant(grant));
  });

  test.each<[string, Uint8Array]>([
    ['a record of another version', encodeValue(4, grant)],
    ['a record with an unknown field', encodeValue(1, { ...grant, more: 1 })],
    [
      'a record with an unknown operation',
      encodeValue(1, { ...grant, operations: ['PutKeyPolicy'] }),
    ],
    ['a record that is not a map', new Uint8Array([1])],
  ])('%s is corrupt', (_, value) => {
    expect(() => decodeGrant(entry(value))).toThrow('A stored value cannot be read.');
  });

  test('has a path that matches its record', () => {
    const elsewhere = path.replace(grant.id, newGrantId());
    expect(() => decodeGrant(entry(encodeGrant(grant), elsewhere))).toThrow('matches its record');
  });
});

describe('commit parts', () => {
  const { name: _, ...unnamed } = grant;
  const value = encodeGrant(grant);
  const stored = decodeGrant(entry(value));
  const guard = KEYSPACE.kmsGrantName(
    at.account,
    at.region,
    grant.key,
    digestGrantTerms(grant) ?? '',
  );

  test('a named grant is created together with its name', () => {
    const part = addGrant(at, grant);
    expect(part.compares).toEqual([path, guard].map((key) => ({ key, modRevision: null })));
    expect(part.writes.map(({ op, key }) => [op, key])).toEqual([
      ['put', path],
      ['put', guard],
    ]);
    expect(addGrant(at, unnamed).writes).toHaveLength(1);
  });

  test('a named grant is deleted together with its name', () => {
    const compares = [{ key: path, modRevision: 7 }];
    expect(removeGrant(stored)).toEqual({
      compares,
      writes: [
        { op: 'delete', key: path },
        { op: 'delete', key: guard },
      ],
    });
    expect(endGrant(stored, 5)).toEqual({
      compares,
      writes: [
        { op: 'put', key: path, value: encodeGrant({ ...grant, endedAt: 5 }) },
        { op: 'delete', key: guard },
      ],
    });
  });

  test('removing a revoked grant leaves the name to its successor', () => {
    const ended = decodeGrant(entry(encodeGrant({ ...grant, endedAt: 5 })));
    expect(removeGrant(ended).writes).toEqual([{ op: 'delete', key: path }]);
  });
});

test('the digest covers the name and all terms, in any order of pairs', () => {
  const { subset = [] } = grant.constraints;
  const same = { ...grant, constraints: { ...grant.constraints, subset: subset.toReversed() } };
  expect(digestGrantTerms(same)).toBe(digestGrantTerms(grant));
  const otherIssuer: GrantRecord = { ...grant, issuer: 'arn:aws:iam::444455556666:root' };
  expect(digestGrantTerms(otherIssuer)).toBe(digestGrantTerms(grant));
  const { name: _, ...unnamed } = grant;
  expect(digestGrantTerms(unnamed)).toBeUndefined();
  const { retiring, ...others } = grant;
  for (const other of [
    { ...grant, name: 'backup/2' },
    { ...grant, grantee: 'arn:aws:iam::111122223333:role/Backup' },
    { ...grant, operations: ['Decrypt'] as const },
    { ...grant, constraints: { equals: subset, sourceArn: 'arn:aws:s3:::bucket' } },
    { ...grant, constraints: { subset } },
    others,
    { ...others, retiringService: retiring },
  ]) {
    expect(digestGrantTerms(other)).not.toBe(digestGrantTerms(grant));
  }
});
