import { sign } from 'node:crypto';
import { beforeAll, expect, test } from 'vitest';
import type { KeyView } from '../../../src/cluster/keys/key-views.js';
import type { ClusterSession } from '../../../src/cluster/sessions/cluster-session.js';
import { newTokens, setQuorumValue } from '../../../src/cluster/users/quorum.js';
import { createUser } from '../../../src/cluster/users/user-changes.js';
import { changeQuorum } from '../../../src/cluster/users/user-factors.js';
import { newCall } from '../../../src/core/call.js';
import { KeyspanError } from '../../../src/core/errors.js';
import type { Approval } from '../../../src/protocol/hsm/user-schemas.js';
import { holdRequest, interceptNext } from '../../support/cluster/held-requests.js';
import { AES, CRYPTO_USER, useUsersScene } from '../../support/cluster/users-scene.js';
import { rsaPair } from '../../support/cryptography/rsa-pair.js';
import { refusedWith } from '../../support/refusal.js';

const scene = useUsersScene(2);
const { publicKey, privateKey } = rsaPair(2_048);
const GUARDED = { share: ['bob'], quorum: { manage: 2, use: 2 } };
let alice: ClusterSession;
let signingKey: KeyView;

async function register(user: ClusterSession): Promise<void> {
  const tokens = await newTokens(user, { service: 'registration' });
  const signed = tokens.map(({ token }) => ({
    token,
    signature: sign('sha256', token, privateKey),
  }));
  await changeQuorum(user, publicKey.export({ type: 'spki', format: 'der' }), signed);
}

function approve(tokens: readonly { token: Uint8Array }[], signers = ['alice', 'bob']): Approval {
  const data = Buffer.concat(tokens.map(({ token }) => token));
  const signature = sign('sha256', data, privateKey);
  return { data, signatures: signers.map((username) => ({ username, signature })) };
}

const usageTokens = () => newTokens(alice, { service: 'key-usage', key: signingKey.id });
const callAt = (hsm: number) => ({ ...newCall(), entry: scene.cluster.members[hsm]?.id });

function signAt(hsm: number, approval: Approval): Promise<string> {
  const mechanism = { name: 'ecdsa', hash: 'sha256' } as const;
  const keyId = signingKey.id;
  const fields = { keyId, mechanism, data: Buffer.from('data'), digested: false, approval };
  return refusedWith(alice.run('sign', fields, callAt(hsm), keyId));
}

beforeAll(async () => {
  alice = await scene.addUser('alice');
  for (const user of [alice, await scene.addUser('bob')]) await register(user);
  const halves = {
    publicKey: { label: 'public', given: {} },
    privateKey: { label: 'private', given: { sign: true } },
  };
  const fields = { spec: { type: 'ec', curve: 'secp256r1' }, ...GUARDED } as const;
  signingKey = (await scene.cluster.keys.generatePair(alice, halves, fields, newCall())).privateKey;
});

test('one of two concurrent requests with an approval succeeds', async () => {
  const approval = approve(await usageTokens());
  const outcomes = await Promise.all([signAt(0, approval), signAt(1, approval)]);
  expect(outcomes).toEqual(['done', 'HsmQuorumRefused']);
});

test('the same tokens in another order are the same approval', async () => {
  const tokens = await usageTokens();
  const signing = [signAt(0, approve(tokens)), signAt(1, approve(tokens.toReversed()))];
  expect(await Promise.all(signing)).toEqual(['done', 'HsmQuorumRefused']);
});

test('an approval to manage a key wraps it once', async () => {
  const { keys } = scene.cluster;
  const generate = (given: Record<string, boolean>, more = {}) => {
    const what = { key: { label: 'aes', given }, fields: { ...AES, ...more } };
    return keys.create(alice, 'key-generate', what, newCall());
  };
  const { id: payloadId } = await generate({ extractable: true }, GUARDED);
  const { id: wrappingId } = await generate({ wrap: true });
  const tokens = await newTokens(alice, { service: 'key-management', key: payloadId });
  const mechanism = { name: 'aes-no-pad' } as const;
  const fields = { payloadId, wrappingId, mechanism, payloadApproval: approve(tokens) };
  const wrapAt = (hsm: number) => refusedWith(alice.run('key-wrap', fields, callAt(hsm)));
  expect(await Promise.all([wrapAt(0), wrapAt(1)])).toEqual(['done', 'HsmQuorumRefused']);
});

test('a refused request leaves the approval to the one that waits', async () => {
  const tokens = await usageTokens();
  const signing = [signAt(0, approve(tokens, ['alice'])), signAt(1, approve(tokens))];
  expect(await Promise.all(signing)).toEqual(['HsmQuorumRefused', 'done']);
});

test('a request fails over with its approval, even if the first HSM has used its token', async () => {
  const approval = approve(await usageTokens());
  interceptNext(scene.cluster.members, 'sign', async (send) => {
    await send();
    throw new KeyspanError('KeyspanConnection');
  });
  expect(await signAt(0, approval)).toBe('done');
});

test('a request with another approval does not wait', async () => {
  const [first, second] = [approve(await usageTokens()), approve(await usageTokens())];
  const hold = holdRequest(scene.cluster.members, 'sign');
  const held = signAt(0, first);
  await hold.reached;
  expect(await signAt(1, second)).toBe('done');
  hold.release();
  expect(await held).toBe('done');
});

test('an HSM that has failed to delete its token does not accept the approval again', async () => {
  const approval = approve(await usageTokens());
  const refuse = () => Promise.reject(new KeyspanError('HsmBusy'));
  interceptNext(scene.cluster.members.slice(1), 'token-delete', refuse);
  expect(await signAt(0, approval)).toBe('done');
  expect(await signAt(1, approval)).toBe('HsmQuorumRefused');
});

test('an approval that completes a change to a user makes no second change', async () => {
  const { admin, cluster } = scene;
  const signers = [admin.username, 'deputy'];
  await createUser(admin, { ...CRYPTO_USER, username: 'deputy', role: 'admin' });
  for (const user of [admin, await scene.logIn({ username: 'deputy' })]) await register(user);
  const create = (username: string, approval?: Approval) =>
    refusedWith(createUser(admin, { ...CRYPTO_USER, username, approval }));
  const refuse = () => Promise.reject(new KeyspanError('HsmBusy'));
  interceptNext(cluster.members.slice(1), 'user-create', refuse);
  expect(await create('half')).toBe('KeyspanRefused');
  await setQuorumValue(admin, { service: 'user', value: 2 });
  const approval = approve(await newTokens(admin, { service: 'user' }), signers);

  const hold = holdRequest(cluster.members.slice(0, 1), 'token-delete');
  const completing = create('half', approval);
  await hold.reached;
  expect(await create('extra', approval)).toBe('HsmQuorumRefused');
  hold.release();
  expect(await completing).toBe('done');
});
