import { expect, test } from 'vitest';
import {
  PermissionSet,
  type Permission,
} from '../../../../src/verdicts/recorder/permissions/permission-set.js';

const TAG = { key: 'team', value: 'sales' };
const KEY = { aliases: ['alias/a'], requestAlias: 'alias/a', tags: [TAG], isNew: false };
const KNOWN: Required<Permission> = {
  holder: 'role/orders',
  action: 'kms:Encrypt',
  resource: 'key/1',
  isPattern: false,
  isOptional: undefined,
  isUncertain: undefined,
  key: KEY,
  requestTags: [TAG],
  viaService: undefined,
  source: 'added',
  condition: { StringEquals: { 'aws:SourceVpc': 'vpc-1' } },
  unmetCondition: undefined,
};

/** Adds a copy, because each request has objects of its own. */
function add(
  set: PermissionSet,
  permission: Permission,
  { contextKeys = ['a', 'b'], hasSucceeded = true } = {},
) {
  return set.add({ permission: structuredClone(permission), contextKeys }, { hasSucceeded });
}

test.each<Partial<Permission>>([
  { holder: 'role/billing' },
  { action: 'kms:Decrypt' },
  { resource: 'key/2' },
  { isPattern: true },
  { isOptional: true },
  { isUncertain: true },
  { key: undefined },
  { key: { ...KEY, aliases: [] } },
  { key: { ...KEY, aliases: ['alias/b'] } },
  { key: { ...KEY, aliases: ['alias/a', 'alias/b'] } },
  { key: { ...KEY, requestAlias: undefined } },
  { key: { ...KEY, tags: [{ ...TAG, key: 'owner' }] } },
  { key: { ...KEY, tags: [{ ...TAG, value: 'legal' }] } },
  { key: { ...KEY, isNew: true } },
  { requestTags: undefined },
  { requestTags: [{ ...TAG, value: 'legal' }] },
  { viaService: 's3.us-east-1.amazonaws.com' },
  { source: 'own' },
  { condition: undefined },
  { condition: { StringLike: { 'aws:SourceVpc': 'vpc-1' } } },
  { condition: { StringEquals: { 'aws:SourceVpc': 'vpc-2' } } },
  { condition: { StringEquals: { 'aws:SourceVpc': 'vpc-1', 'aws:username': 'ann' } } },
  { unmetCondition: 'the request has no aws:SourceVpc' },
])('a permission with %j is told apart from a repeated one', (difference) => {
  const other = { ...KNOWN, ...difference };
  for (const permissions of [
    [KNOWN, other],
    [other, KNOWN],
  ]) {
    const set = new PermissionSet();
    for (const permission of permissions) {
      expect(add(set, permission)).toMatchObject(permission);
      expect(add(set, permission)).toBeUndefined();
      expect(add(set, permission)).toBeUndefined();
    }
    expect(set.list()).toMatchObject(permissions);
  }
});

test('a repeated permission still records its first success and the common context names', () => {
  const set = new PermissionSet();
  for (let round = 0; round < 3; round += 1) add(set, KNOWN, { hasSucceeded: false });
  expect(add(set, KNOWN)).toMatchObject({ hasSucceeded: true });
  expect(add(set, KNOWN, { contextKeys: ['b', 'c'] })).toMatchObject({ contextKeys: ['b'] });
  expect(add(set, KNOWN, { hasSucceeded: false })).toBeUndefined();
  expect(set.list()).toEqual([{ ...KNOWN, contextKeys: ['b'], hasSucceeded: true }]);
});

test('each of many permissions on one resource is recognized', () => {
  const set = new PermissionSet();
  const permissions = Array.from({ length: 50 }, (_, at) => ({ ...KNOWN, holder: `role/${at}` }));
  const news = [...permissions, ...permissions, ...permissions].filter((permission) =>
    add(set, permission),
  );
  expect(news).toEqual(permissions);
  expect(set.list()).toMatchObject(permissions);
});
