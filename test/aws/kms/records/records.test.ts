import { describe, expect, test } from 'vitest';
import { newHsmKeyId, newKmsKeyId, newMaterialId } from '../../../../src/core/ids.js';
import { defaultPolicy } from '../../../../src/aws/kms/actions/policies.js';
import {
  decodeRecord,
  encodeAlias,
  encodeKey,
  encodeMaterial,
  keyAt,
  type KeyRecord,
} from '../../../../src/aws/kms/records/records.js';
import { KEYSPACE } from '../../../../src/store/keyspace.js';
import type { Entry } from '../../../../src/store/store.js';
import { encodeValue } from '../../../../src/store/value.js';

const ACCOUNT = '111122223333';
const REGION = 'eu-central-1';
const key: KeyRecord = {
  id: newKmsKeyId(),
  account: ACCOUNT,
  region: REGION,
  description: 'ä',
  spec: 'SYMMETRIC_DEFAULT',
  usage: 'ENCRYPT_DECRYPT',
  origin: 'AWS_KMS',
  state: 'Enabled',
  createdAt: 1.5,
  policy: defaultPolicy(ACCOUNT),
  multiRegion: false,
  currentMaterial: newMaterialId(),
  onDemandRotations: 0,
  tags: [{ key: 'a', value: 'b' }],
};
const path = KEYSPACE.kmsKey(ACCOUNT, REGION, key.id);
const entry = (key: string, value: Uint8Array): Entry => ({
  key,
  value,
  createRevision: 1,
  modRevision: 7,
});

describe('a record round-trips through encoding', () => {
  test('a key, whose derived fields are not stored', () => {
    const stored = decodeRecord(entry(path, encodeKey(key)));
    expect(stored).toMatchObject({ ...key, kind: 'key', path, modRevision: 7 });
    if (stored.kind !== 'key') return;
    expect(stored.arn).toBe(`arn:aws:kms:${REGION}:${ACCOUNT}:key/${key.id}`);
    expect(encodeKey(stored)).toEqual(encodeKey(key));
  });

  test('a key with imported material, which is pending import once that expires', () => {
    const imported = { isComplete: true, validTo: 10, nextExpiry: 9 };
    const stored = decodeRecord(entry(path, encodeKey({ ...key, origin: 'EXTERNAL', imported })));
    if (stored.kind !== 'key') throw new Error('no key');
    expect(keyAt(stored, 9_999)).toBe(stored);
    const expired = keyAt(stored, 10_000);
    expect(expired).toMatchObject({ ...key, origin: 'EXTERNAL', state: 'PendingImport' });
    expect(expired?.imported).toEqual({ isComplete: false, nextExpiry: 9 });
    const deleted = { ...stored, state: 'PendingDeletion', goneAtMs: 20_000 } as const;
    expect(keyAt(deleted, 10_000)?.state).toBe('PendingDeletion');
    expect(keyAt(deleted, 20_000)).toBeUndefined();
  });

  test('a key that awaits its first import', () => {
    const { currentMaterial: _, ...empty } = key;
    const waiting = { ...empty, origin: 'EXTERNAL', state: 'PendingImport' } as const;
    expect(decodeRecord(entry(path, encodeKey(waiting)))).toMatchObject(waiting);
  });

  test('an imported material that has expired', () => {
    const material = {
      id: newMaterialId(),
      key: key.id,
      vault: 'cluster-software234',
      createdAt: 2.5,
      imported: { description: 'safe 7', validTo: 9.5 },
    };
    const at = KEYSPACE.kmsMaterial(ACCOUNT, REGION, key.id, material.id);
    expect(decodeRecord(entry(at, encodeMaterial(material)))).toMatchObject(material);
  });

  test('a material', () => {
    const material = {
      id: newMaterialId(),
      key: key.id,
      vault: 'cluster-software234',
      hsmKey: newHsmKeyId(),
      createdAt: 2.5,
      rotation: { date: 2.5, type: 'ON_DEMAND' as const },
    };
    const at = KEYSPACE.kmsMaterial(ACCOUNT, REGION, key.id, material.id);
    expect(decodeRecord(entry(at, encodeMaterial(material)))).toMatchObject(material);
  });

  test('an alias', () => {
    const alias = { name: 'alias/a/b', target: key.id, createdAt: 1, updatedAt: 2 };
    const at = KEYSPACE.kmsAlias(ACCOUNT, REGION, alias.name);
    expect(decodeRecord(entry(at, encodeAlias(alias)))).toMatchObject({
      ...alias,
      kind: 'alias',
      arn: `arn:aws:kms:${REGION}:${ACCOUNT}:alias/a/b`,
      targetPath: path,
    });
  });
});

describe('a record is corrupt', () => {
  test.each<[string, Entry]>([
    ['that is not CBOR', entry(path, Buffer.of(0xff))],
    ['of a later version', entry(path, encodeValue(9, key))],
    ['with a missing field', entry(path, encodeValue(1, { ...key, policy: undefined }))],
    ['with an unknown field', entry(path, encodeValue(1, { ...key, more: 1 }))],
  ])('%s', (_, bad) => {
    expect(() => decodeRecord(bad)).toThrow(expect.objectContaining({ code: 'StoreCorrupt' }));
  });

  test('at a path that does not match it', () => {
    const elsewhere = KEYSPACE.kmsKey(ACCOUNT, 'us-east-1', key.id);
    expect(() => decodeRecord(entry(elsewhere, encodeKey(key)))).toThrow(/matches its record/);
  });
});
