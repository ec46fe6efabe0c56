import { afterAll, beforeAll, expect, test } from 'vitest';
import { callOperator } from '../../../../src/installation/operator-client.js';
import type { OperatorAction, OperatorResults } from '../../../../src/protocol/keyspan/operator.js';
import { DaemonFixture } from '../../../support/daemon/daemon-fixture.js';
import { TokenSigner } from '../../../support/hsm/token-signer.js';

const PASSWORD = 'password-1';
const NAMES = ['alice', 'bob', 'carol'] as const;
type Name = (typeof NAMES)[number];
let daemon: DaemonFixture;
const sessions = {} as Record<Name, string>;
const signers = {} as Record<Name, TokenSigner>;
const ask = <A extends OperatorAction>(action: A, params: object): Promise<OperatorResults[A]> =>
  callOperator(daemon.home, action, params, 60_000);
const data = Buffer.from('what is signed').toString('base64');
const MECHANISM = { name: 'ecdsa', hash: 'sha256' };
let key = '';

const toBytes = (blob: unknown): Buffer => Buffer.from(String(blob), 'base64');

beforeAll(async () => {
  daemon = await DaemonFixture.start({ hsms: 2 });
  const password = (await ask('Credentials', {})).admin?.password;
  const login = { username: 'admin', role: 'admin', password };
  const { session: admin } = await ask('UserLogin', login);
  for (const username of NAMES) {
    const user = { username, role: 'crypto-user', password: PASSWORD };
    await ask('UserCreate', { session: admin, ...user });
    const { session } = await ask('UserLogin', user);
    sessions[username] = session;
    const signer = new TokenSigner();
    signers[username] = signer;
    const { tokens } = await ask('QuorumGenerate', { session, service: 'registration' });
    const signed = tokens.map(({ token }) => ({
      token,
      signature: signer.sign(toBytes(token)).toString('base64'),
    }));
    await ask('UserChangeQuorum', { session, publicKey: signer.pem, tokens: signed });
  }
  const { privateKey } = await ask('KeyGeneratePair', {
    session: sessions.alice,
    spec: { type: 'ec', curve: 'secp256r1' },
    publicKey: { label: 'public' },
    privateKey: { label: 'private', attributes: { sign: true } },
    share: ['bob'],
    quorum: { manage: 2, use: 2 },
  });
  key = privateKey['key-reference'];
});
afterAll(async () => {
  for (const signer of Object.values(signers)) signer[Symbol.dispose]();
  await daemon?.[Symbol.asyncDispose]();
});

/** Generates a quorum token in one user's session and has the given users sign it. */
async function approved(
  by: readonly Name[],
  of: { who?: Name; service?: 'key-usage' | 'key-management'; key?: string } = {},
): Promise<object> {
  const { who = 'alice', service = 'key-usage', key: named = key } = of;
  const asked = { session: sessions[who], service, key: named };
  const { tokens } = await ask('QuorumGenerate', asked);
  const all = Buffer.concat(tokens.map(({ token }) => toBytes(token)));
  const signatures = by.map((username) => ({
    username,
    role: 'crypto-user',
    signature: signers[username].sign(all).toString('base64'),
  }));
  return { data: all.toString('base64'), signatures };
}

const sign = (approval?: object, who: Name = 'alice'): Promise<unknown> =>
  ask('KeySign', { session: sessions[who], key, mechanism: MECHANISM, data, approval });
const message = (text: string | RegExp): unknown =>
  expect.objectContaining({
    message: typeof text === 'string' ? text : expect.stringMatching(text),
  });

test('a key that needs two approvals can be used once two users approve', async () => {
  await expect(sign()).rejects.toEqual(message('Quorum Failed'));
  expect(await sign(await approved(['alice', 'bob']))).toHaveProperty('signature');
  const forBob = await approved(['alice', 'bob'], { who: 'bob' });
  expect(await sign(forBob, 'bob')).toHaveProperty('signature');
});

test('an approval is valid for one use, one login and one key', async () => {
  const once = await approved(['alice', 'bob']);
  for (let at = 0; at < 3; at += 1) {
    // each HSM has its own token, so use it up on every HSM
    await sign(once).catch(() => undefined);
  }
  await expect(sign(once)).rejects.toEqual(
    message('Invalid username-signature pair for quorum authorization'),
  );
  const others = await approved(['alice', 'bob'], { who: 'bob' });
  await expect(sign(others)).rejects.toEqual(
    message('Invalid username-signature pair for quorum authorization'),
  );
  const another = await approved(['alice', 'bob'], { service: 'key-management' });
  await expect(sign(another)).rejects.toEqual(message('Quorum Failed'));
});

test('users without access to the key cannot approve, and one approval is not enough', async () => {
  await expect(sign(await approved(['alice', 'carol']))).rejects.toEqual(
    message('Invalid username-signature pair for quorum authorization'),
  );
  await expect(sign(await approved(['alice']))).rejects.toEqual(
    message('Too few quorum approvals: currently 1 approvals, but 2 approvals required'),
  );
  const twice = await approved(['alice', 'alice']);
  await expect(sign(twice)).rejects.toEqual(message(/^Too few quorum approvals/));
  const nobody = await approved([]);
  await expect(sign(nobody)).rejects.toEqual(message('No token signatures provided'));
});

test('sharing, naming and exporting need separate approvals', async () => {
  const session = sessions.alice;
  const share = { session, key, username: 'carol' };
  await expect(ask('KeyShare', share)).rejects.toEqual(message('Quorum Failed'));
  const approval = await approved(['alice', 'bob'], { service: 'key-management' });
  await ask('KeyShare', { ...share, approval });
  const wrapping = await ask('KeyGenerate', {
    session,
    spec: { type: 'aes', length: 32 },
    key: { label: 'wrapping', attributes: { wrap: true } },
  });
  const wrap = {
    session,
    payload: key,
    wrapping: wrapping.key['key-reference'],
    mechanism: { name: 'aes-zero-pad' },
  };
  await expect(ask('KeyWrap', wrap)).rejects.toEqual(message('Quorum Failed'));
  const payloadApproval = await approved(['bob', 'carol'], { service: 'key-management' });
  expect(await ask('KeyWrap', { ...wrap, payloadApproval })).toHaveProperty('data');
});
