import { randomBytes } from 'node:crypto';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { XksTenants } from '../../../../src/aws/xks-proxy/tenants/tenants.js';
import { KEYSPACE } from '../../../../src/store/keyspace.js';
import { MemoryStore } from '../../../../src/store/memory.js';
import { InstallationKey, Sealer } from '../../../../src/store/sealed.js';

const PATH = '/kms/xks/v1';
const sealer = new Sealer(new InstallationKey(randomBytes(32)));
let store: MemoryStore;
let tenants: XksTenants;

beforeEach(async () => {
  store = new MemoryStore();
  tenants = await XksTenants.open(store, sealer);
});
afterEach(async () => {
  await tenants[Symbol.asyncDispose]();
  await store[Symbol.asyncDispose]();
});

const create = (more: object = {}): ReturnType<XksTenants['create']> =>
  tenants.create({ uriPath: PATH, user: 'alice', ...more }, 1_000);

test('a credential has the format that KMS requires, and is found immediately', async () => {
  const { id, secret } = await create({ password: Buffer.from('pass-word') });
  expect(id).toMatch(/^[A-Z2-7]{20,30}$/);
  expect(Buffer.from(secret).toString()).toMatch(/^[A-Za-z0-9/+=]{43,64}$/);
  const found = tenants.find(id);
  expect(found?.secret).toEqual(secret);
  expect(found?.tenant).toMatchObject({ uriPath: PATH, user: 'alice' });
  expect(tenants.find(id)).toBe(found);
  expect(tenants.find('UNKNOWN')).toBeUndefined();
});

test('two credentials are valid at a time, so that a key store can rotate them', async () => {
  const first = await create();
  const second = await create();
  await expect(create()).rejects.toMatchObject({ code: 'KeyspanRefused' });
  expect([first, second].map(({ id }) => tenants.find(id)?.id)).toEqual([first.id, second.id]);
  expect(await tenants.delete(first.id)).toBe(true);
  expect(tenants.find(first.id)).toBeUndefined();
  expect(tenants.find(second.id)?.tenant.credentials).toHaveLength(1);
  expect(await tenants.delete(first.id)).toBe(false);
  const third = await create();
  await tenants.delete(second.id);
  await tenants.delete(third.id);
  expect(tenants.all()).toEqual([]);
});

test('concurrent requests cannot exceed the limit of credentials', async () => {
  const made = await Promise.allSettled([create(), create(), create()]);
  expect(made.map(({ status }) => status).sort()).toEqual(['fulfilled', 'fulfilled', 'rejected']);
  expect(tenants.all()[0]?.credentials).toHaveLength(2);
});

test('a path belongs to one user', async () => {
  await create();
  await expect(create({ user: 'bob' })).rejects.toMatchObject({
    code: 'KeyspanRefused',
    message: 'The path /kms/xks/v1 belongs to the user alice.',
  });
  await create({ user: 'bob', uriPath: `/team${PATH}` });
  expect(tenants.all().map(({ uriPath, user }) => [uriPath, user])).toEqual([
    [PATH, 'alice'],
    [`/team${PATH}`, 'bob'],
  ]);
});

test('a policy is kept when credentials are added, and can be replaced and removed', async () => {
  const policy = '{"Statement": {"Effect": "Allow", "Action": "xks:Encrypt", "Resource": "*"}}';
  await create({ policy });
  await create();
  expect(tenants.all()[0]?.policyText).toBe(policy);
  expect(tenants.all()[0]?.policy?.statements).toHaveLength(1);
  await expect(tenants.setPolicy(PATH, '{}')).rejects.toMatchObject({
    code: 'MalformedPolicyDocumentException',
  });
  await tenants.setPolicy(PATH, undefined);
  expect(tenants.all()[0]?.policy).toBeUndefined();
  expect(tenants.all()[0]?.credentials).toHaveLength(2);
  await expect(tenants.setPolicy('/x/kms/xks/v1', undefined)).rejects.toMatchObject({
    code: 'KeyspanUsage',
  });
});

test('secrets are stored only in encrypted form, and survive a restart', async () => {
  const { id, secret } = await create({ password: Buffer.from('a-very-long-password') });
  const stored = await store.get(KEYSPACE.xksTenant(PATH));
  const text = Buffer.from(stored?.value ?? []).toString('latin1');
  expect(text.length).toBeGreaterThan(100);
  for (const part of [Buffer.from(secret).toString(), 'a-very-long-password', 'alice', id]) {
    expect(text).not.toContain(part);
  }
  await using again = await XksTenants.open(store, sealer);
  expect(Buffer.from(again.find(id)?.secret ?? [])).toEqual(Buffer.from(secret));
});

test('of two requests to delete a credential, only one finds it', async () => {
  const { id } = await create();
  expect(await Promise.all([tenants.delete(id), tenants.delete(id)])).toEqual([true, false]);
});
