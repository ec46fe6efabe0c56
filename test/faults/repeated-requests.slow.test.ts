import { afterAll, beforeAll, expect, test } from 'vitest';
import { callOperator } from '../../src/installation/operator-client.js';
import type { KeyspanClient } from '../../src/client/client.js';
import type { DescribedKey } from '../../src/protocol/hsm/session-results.js';
import { DaemonFixture, eventually } from '../support/daemon/daemon-fixture.js';

/**
 * A daemon that dies right after a commit has not responded, so its clients send the same request
 * again.
 */
let daemon: DaemonFixture;
/** reconnects automatically */
let client: KeyspanClient;
let session = '';
const bob = { username: 'bob', role: 'crypto-user', password: 'password-of-bob' };

async function logIn(): Promise<void> {
  const { cryptoUser } = await callOperator(daemon.home, 'Credentials');
  const { username = '', password = '' } = cryptoUser ?? {};
  const user = { username, password, role: 'crypto-user' };
  // on a busy machine, an HSM may be temporarily unavailable
  session = await eventually(async () => {
    const login = await client.call('UserLogin', user).catch(() => undefined);
    return login?.result['session'] as string | undefined;
  }, 'a login');
}

beforeAll(async () => {
  daemon = await DaemonFixture.start();
  client = await daemon.client();
  const { admin } = await callOperator(daemon.home, 'Credentials');
  const { result } = await client.call('UserLogin', { ...admin, role: 'admin' });
  await client.call('UserCreate', { session: result['session'], ...bob });
  await logIn();
});
afterAll(async () => {
  await daemon?.[Symbol.asyncDispose]();
});

async function restartDaemon(): Promise<void> {
  await daemon.kill();
  await daemon.up();
  await daemon.allActive();
  await logIn();
}

interface RepeatableRequest {
  readonly action: string;
  readonly params: object;
  readonly token: string;
}
async function sendRequest(
  { action, params, token }: RepeatableRequest,
  by = client,
): Promise<Record<string, unknown>> {
  return { ...(await by.call(action, params, { token })).result };
}

test('changes to KMS keys are applied once', async () => {
  const made = await sendRequest({
    action: 'CreateKey',
    params: { Description: 'one', Tags: [{ TagKey: 'a', TagValue: 'b' }] },
    token: 'create',
  });
  const { KeyId } = made['KeyMetadata'] as { KeyId: string };
  const other = (await sendRequest({ action: 'CreateKey', params: {}, token: 'other' }))[
    'KeyMetadata'
  ] as { KeyId: string };
  const GranteePrincipal = 'arn:aws:iam::000000000000:root';
  const grant = { KeyId, GranteePrincipal, Operations: ['Encrypt'] };
  const asked: RepeatableRequest[] = [
    { action: 'RotateKeyOnDemand', params: { KeyId }, token: 'rotate' },
    { action: 'CreateAlias', params: { AliasName: 'alias/a', TargetKeyId: KeyId }, token: 'alias' },
    { action: 'DeleteAlias', params: { AliasName: 'alias/a' }, token: 'no alias' },
    { action: 'CreateGrant', params: grant, token: 'grant' },
    { action: 'ScheduleKeyDeletion', params: { KeyId: other.KeyId }, token: 'delete' },
    { action: 'CancelKeyDeletion', params: { KeyId: other.KeyId }, token: 'cancel' },
  ];
  const many = { action: 'CreateKey', params: { MultiRegion: true }, token: 'many' };
  const { KeyId: mrk } = (await sendRequest(many))['KeyMetadata'] as { KeyId: string };
  const [first, second] = ['eu-west-1', 'eu-west-2'];
  asked.push(
    { action: 'ReplicateKey', params: { KeyId: mrk, ReplicaRegion: first }, token: 'replicate' },
    { action: 'ReplicateKey', params: { KeyId: mrk, ReplicaRegion: second }, token: 'again' },
    { action: 'UpdatePrimaryRegion', params: { KeyId: mrk, PrimaryRegion: first }, token: 'move' },
  );
  const answers: Record<string, unknown>[] = [];
  for (const one of asked) answers.push(await sendRequest(one));
  await restartDaemon();

  const create = {
    action: 'CreateKey',
    params: { Description: 'one', Tags: [{ TagKey: 'a', TagValue: 'b' }] },
    token: 'create',
  };
  expect(await sendRequest(create)).toEqual(made);
  for (const [at, one] of asked.entries()) {
    const { GrantToken, ...answer } = await sendRequest(one);
    const { GrantToken: before, ...earlier } = answers[at] ?? {};
    expect(answer, one.action).toEqual(earlier);
    // a grant can have any number of tokens
    expect(typeof GrantToken).toBe(typeof before);
  }
  const { result } = await client.call('ListKeys');
  expect(result['Keys']).toHaveLength(3);
  const rotations = await client.call('ListKeyRotations', { KeyId });
  expect(rotations.result['Rotations']).toHaveLength(1);
  const grants = await client.call('ListGrants', { KeyId });
  expect(grants.result['Grants']).toHaveLength(1);

  const changed = { ...create, params: { Description: 'two' } };
  await expect(sendRequest(changed)).rejects.toMatchObject({ code: 'ValidationException' });
  const principal = 'arn:aws:iam::000000000000:user/alice';
  const pems = await callOperator(daemon.home, 'IssueCertificate', { principal });
  const { certificate, privateKey } = pems;
  await using alice = await daemon.client({ certificate, privateKey });
  await expect(sendRequest(create, alice)).rejects.toMatchObject({ code: 'AccessDeniedException' });
});

test('changes to the keys of HSM users are applied once, even when repeated under a new login', async () => {
  const generate = (label: string): RepeatableRequest => ({
    action: 'KeyGenerate',
    params: { session, spec: { type: 'aes', length: 32 }, key: { label } },
    token: `generate ${label}`,
  });
  const pair = (): RepeatableRequest => ({
    action: 'KeyGeneratePair',
    params: {
      session,
      spec: { type: 'ec', curve: 'secp256r1' },
      publicKey: { label: 'public' },
      privateKey: { label: 'private' },
    },
    token: 'pair',
  });
  const made = (await sendRequest(generate('kept')))['key'] as DescribedKey;
  const gone = (await sendRequest(generate('gone')))['key'] as DescribedKey;
  const halves = await sendRequest(pair());
  const [key, deleted] = [made['key-reference'], gone['key-reference']];
  const changes = (): RepeatableRequest[] => [
    { action: 'KeyShare', params: { session, key, username: 'bob' }, token: 'share' },
    { action: 'KeyUnshare', params: { session, key, username: 'bob' }, token: 'unshare' },
    { action: 'KeyDelete', params: { session, key: deleted }, token: 'delete key' },
  ];
  for (const one of changes()) expect(await sendRequest(one)).toEqual({});
  const count = async (): Promise<unknown> =>
    (await client.call('KeyFind', { session })).result['total'];
  const before = await count();
  await restartDaemon();

  const again = (await sendRequest(generate('kept')))['key'] as DescribedKey;
  expect(again).toEqual(made);
  expect(await sendRequest(pair())).toEqual(halves);
  for (const one of changes()) expect(await sendRequest(one)).toEqual({});
  expect(await count()).toBe(before);
});

test('a session key that expired with its login is created again', async () => {
  const generate = (): RepeatableRequest => ({
    action: 'KeyGenerate',
    params: {
      session,
      spec: { type: 'aes', length: 32 },
      key: { label: 'short' },
      sessionKey: true,
    },
    token: 'session key',
  });
  const first = (await sendRequest(generate()))['key'] as DescribedKey;
  await restartDaemon();
  const second = (await sendRequest(generate()))['key'] as DescribedKey;
  expect(second['key-reference']).not.toBe(first['key-reference']);
});
