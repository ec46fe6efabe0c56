// What each kind of client can do on the WebSocket without the password of an HSM user.
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { openPkcs11Stream } from '../../src/client/pkcs11-stream.js';
import { callOperator } from '../../src/installation/operator-client.js';
import { isMutating, KMS_ACTIONS, type KmsAction } from '../../src/protocol/aws/kms.js';
import { HSM_SESSION_ACTIONS } from '../../src/protocol/hsm/session.js';
import { CloudHsmAccount } from '../support/aws/cloudhsm-account.js';
import { minimalParams } from '../support/aws/minimal-params.js';
import type { RawSocket } from '../support/daemon/raw-socket.js';
import { needsOneMachine } from '../support/machines/follower.js';

const OWN = 'arn:aws:iam::123456789012';
const OTHER = 'arn:aws:iam::999999999999';
const DENIED = 'AccessDeniedException';
const CLIENTS = {
  "the installation's root": { principal: `${OWN}:root` },
  'a user of its account': { principal: `${OWN}:user/colleague` },
  "another account's root": { principal: `${OTHER}:root` },
  "another account's user": { principal: `${OTHER}:user/guest` },
  'the root with --kms-only': { principal: `${OWN}:root`, kmsOnly: true },
};
type Kind = keyof typeof CLIENTS;

const session = 'made-up';
const key = '0x0000000000000001';
const data = Buffer.alloc(64, 1);
const user = { username: 'admin', role: 'admin' };
const password = 'not-the-password';
const named = { label: 'key' };
const tokens = [{ token: data, signature: data }];
const signing = { session, key, mechanism: { name: 'ecdsa' }, data };
const wrapping = { session, wrapping: key, mechanism: { name: 'aes-no-pad' } };

const READING = ['HsmInfo', 'UserList', 'QuorumList', 'QuorumListValues', 'MtlsListTrustAnchors'];
const AFTER_LOGIN = {
  UserLogout: { session },
  CliExtensionUsed: { session, extension: 'mfa-disable' },
  UserCreate: { session, ...user, password },
  UserDelete: { session, ...user },
  UserChangePassword: { session, ...user, password },
  UserChangeMfa: { session, ...user },
  UserChangeQuorum: { session, publicKey: 'PEM', tokens },
  UserReplicate: { session, destination: session, ...user },
  QuorumGenerate: { session, service: 'user' },
  QuorumSetValue: { session, service: 'user', value: 2 },
  QuorumDelete: { session, scope: 'all' },
  MtlsRegisterTrustAnchor: { session, certificate: 'PEM' },
  MtlsDeregisterTrustAnchor: { session, reference: 1 },
  MtlsSetEnforcement: { session, level: 'cluster' },
  KeyFind: { session },
  KeyGenerate: { session, spec: { type: 'aes', length: 32 }, key: named },
  KeyGeneratePair: { session, spec: { type: 'ec' }, publicKey: named, privateKey: named },
  KeyImport: { session, pem: 'PEM', type: 'ec', key: named },
  KeyPublic: { session, key },
  KeyDelete: { session, key },
  KeySetAttribute: { session, key, name: 'label', value: 'other' },
  KeyShare: { session, key, username: 'guest' },
  KeyUnshare: { session, key, username: 'guest' },
  KeyWrap: { ...wrapping, payload: key },
  KeyUnwrap: { ...wrapping, data, kind: 'aes', key: named },
  KeyReplicate: { session, destination: session, key },
  KeySign: signing,
  KeyVerify: { ...signing, signature: data },
};
const FAULT = {
  Rule: { operation: 'kms:Sign', when: 'before', nth: 1, times: 1, action: { do: 'drop' } },
};

/** Each row has one outcome for each of `CLIENTS`, in their order. */
const unlessKmsOnly = (outcome: string) => [outcome, outcome, outcome, outcome, DENIED];
const ANY_ROOT = ['ok', DENIED, 'ok', DENIED, DENIED];
const UNKNOWN = Object.keys(CLIENTS).map(() => 'UnknownOperationException');
const TABLE: [action: string, params: object, outcomes: string[]][] = [
  ...READING.map((action) => [action, {}, unlessKmsOnly('ok')]),
  ['MtlsGetEnforcement', {}, unlessKmsOnly('KeyspanRefused')],
  ['Subscribe', { Events: ['hsm'] }, unlessKmsOnly('ok')],
  ['UserMfaTokens', user, unlessKmsOnly('ok')],
  ['UserLogin', { ...user, username: 'nobody', password }, unlessKmsOnly('HsmCredentialsRefused')],
  ...Object.entries(AFTER_LOGIN).map((row) => [...row, unlessKmsOnly('HsmNotLoggedIn')]),
  ['AddFault', FAULT, ANY_ROOT],
  ['ListFaults', {}, ANY_ROOT],
  ['ClearFaults', {}, ANY_ROOT],
  ...['Dance', 'constructor', 'encrypt'].map((action) => [action, {}, UNKNOWN]),
  ['GenerateRandom', { NumberOfBytes: 1 }, ['ok', DENIED, 'ok', DENIED, 'ok']],
];

let account: CloudHsmAccount;
const sockets = new Map<Kind, RawSocket>();

beforeAll(async () => {
  account = await CloudHsmAccount.open({ cluster: true, hsms: 1, faults: true });
  for (const [kind, request] of Object.entries(CLIENTS)) {
    const issued = await callOperator(account.daemon.home, 'IssueCertificate', request);
    const socket = await account.daemon.socket({ ...issued, subprotocol: 'keyspan.v1.cbor' });
    sockets.set(kind as Kind, socket);
  }
});
afterAll(() => account[Symbol.asyncDispose]());

async function attempt(kind: Kind, action: string, params: object): Promise<string> {
  const { error } = await sockets.get(kind).call(action, params);
  return error?.code ?? 'ok';
}

test.each(TABLE)('%s', async (action, params, outcomes) => {
  if (action.includes('Fault')) needsOneMachine('the daemons start without --faults');
  const found = [];
  for (const kind of sockets.keys()) found.push(await attempt(kind, action, params));
  expect(found).toEqual(outcomes);
});

test('the table has every action of HSM users, except the activation below', () => {
  const tested = new Set(TABLE.map(([action]) => action));
  const missing = Object.keys(HSM_SESSION_ACTIONS).filter((action) => !tested.has(action));
  expect(missing).toEqual(['ClusterActivate']);
});

test.each(Object.keys(KMS_ACTIONS) as KmsAction[])(
  '--kms-only does not limit %s',
  async (action) => {
    const params = minimalParams(action);
    expect(await attempt('the root with --kms-only', action, params)).toBe(
      await attempt("the installation's root", action, params),
    );
  },
);

describe('an initialized cluster', () => {
  async function initialize(): Promise<string> {
    const { ClusterId } = await account.create();
    await account.createHsm(ClusterId);
    await account.initialize(ClusterId);
    return ClusterId;
  }

  test('is activated only from its own account', async () => {
    const params = { cluster: await initialize(), password };
    const refused = [
      "another account's root",
      "another account's user",
      'the root with --kms-only',
    ];
    for (const kind of refused) expect(await attempt(kind, 'ClusterActivate', params)).toBe(DENIED);
    expect(await attempt('a user of its account', 'ClusterActivate', params)).toBe('ok');
  });
});

test.each(["another account's root", "another account's user"] as const)(
  "%s changes nothing of the installation's account through KMS",
  async (kind) => {
    const owner = sockets.get("the installation's root");
    const { KeyMetadata } = (await owner.call('CreateKey')).result;
    const KeyId = KeyMetadata.Arn;
    const AliasName = `alias/${KeyMetadata.KeyId}`;
    await owner.call('CreateAlias', { AliasName, TargetKeyId: KeyId });
    const reading = ['DescribeKey', 'GetKeyPolicy', 'ListGrants', 'ListResourceTags'];
    const read = async () => {
      const calls = [
        ...[...reading, 'GetKeyRotationStatus'].map((action) => owner.call(action, { KeyId })),
        ...['ListKeys', 'ListAliases', 'DescribeCustomKeyStores'].map((list) => owner.call(list)),
      ];
      return (await Promise.all(calls)).map(
        ({ result, error }) => result ?? expect.fail(error.code),
      );
    };
    const before = await read();

    const succeeded = [];
    for (const action of (Object.keys(KMS_ACTIONS) as KmsAction[]).filter(isMutating)) {
      const params = minimalParams(action);
      for (const name of Object.keys(params)) if (name.endsWith('KeyId')) params[name] = KeyId;
      if ('AliasName' in params) params.AliasName = AliasName;
      if ((await attempt(kind, action, params)) === 'ok') succeeded.push(action);
    }
    // as on AWS, a root may create keys in its own account
    expect(succeeded).toEqual(kind === "another account's root" ? ['CreateKey'] : []);
    expect(await read()).toEqual(before);
  },
);

test('a certificate with --kms-only gets no PKCS #11 stream', async () => {
  const { daemon } = account;
  const issued = await callOperator(daemon.home, 'IssueCertificate', {
    principal: `${OWN}:root`,
    kmsOnly: true,
  });
  const { certificate, privateKey, serverCa: ca } = issued;
  const { websocket: endpoints } = (await daemon.status()).endpoints;
  await expect(openPkcs11Stream({ endpoints, ca, certificate, privateKey })).rejects.toThrow(
    'reaches only KMS',
  );
});

test.each([
  [false, ['endpoints']],
  [true, []],
])('with kmsOnly %s, the header keyspan-follow brings the events %j', async (kmsOnly, events) => {
  const { daemon } = account;
  const request = { principal: `${OWN}:root`, kmsOnly };
  const issued = await callOperator(daemon.home, 'IssueCertificate', request);
  const socket = await daemon.socket({ ...issued, headers: { 'keyspan-follow': 'endpoints' } });
  // the first event would arrive before this response
  await socket.call('ListKeys');
  expect(socket.received.flatMap(({ event }) => event ?? [])).toEqual(events);
});
