import { Mtls } from '../../../../src/cluster/trust/mtls.js';
import { beforeEach, expect, test } from 'vitest';
import type { RequestEvent } from '../../../../src/audit/events.js';
import { deadlineIn } from '../../../../src/core/deadline.js';
import { ERRORS, KeyspanError, type ErrorCode } from '../../../../src/core/errors.js';
import { newHsmId } from '../../../../src/core/ids.js';
import {
  DataPlane,
  isPublicDataPlaneCode,
  type DataPlaneOptions,
  type EniCaller,
} from '../../../../src/cluster/users/actions/data-plane.js';
import type { HsmSessionHandlers } from '../../../../src/cluster/users/actions/user-context.js';
import { parsePrincipal } from '../../../../src/auth/principal.js';
import { refused } from '../../../support/refusal.js';

const seen: { action: string; params: object }[] = [];
const lines: RequestEvent[] = [];

const recordingHandler =
  (action: string, result: object = {}) =>
  async (params: object): Promise<object> => {
    seen.push({ action, params });
    return await Promise.resolve(result);
  };

/** A data plane whose actions only record their calls. */
function plane(more: object = {}): DataPlane {
  const handlers = {
    UserList: recordingHandler('UserList', { users: [] }),
    KeySign: recordingHandler('KeySign', { signature: Buffer.of(1) }),
    ...more,
  } as unknown as HsmSessionHandlers;
  const events = { requestEvent: (event: RequestEvent) => void lines.push(event) };
  const findCluster = (): object => ({ mtls: new Mtls(() => []) });
  return new DataPlane({ events, findCluster } as unknown as DataPlaneOptions, handlers);
}

const entry = newHsmId();
const caller = (name = 'alice', cluster = 'cluster-of-the-eni'): EniCaller => ({
  principal: parsePrincipal(`arn:aws:iam::000000000000:user/${name}`),
  cluster,
  entry,
  call: { requestId: 'r', deadline: deadlineIn(1_000) },
});

beforeEach(() => {
  seen.length = 0;
  lines.length = 0;
});

test('the default cluster is that of the ENI', async () => {
  const one = plane();
  await one.perform('UserList', {}, caller());
  await one.perform('UserList', { cluster: 'other' }, caller());
  await one.operator().UserList({});
  expect(seen.map(({ params }) => params)).toEqual([
    { cluster: 'cluster-of-the-eni' },
    { cluster: 'other' },
    {},
  ]);
});

test('invalid params are refused before anything runs', async () => {
  await expect(plane().perform('UserLogout', { session: 7 }, caller())).rejects.toMatchObject({
    code: 'ValidationException',
    message: 'UserLogout: session must be a string',
  });
  expect(lines).toMatchObject([{ action: 'UserLogout', code: 'ValidationException' }]);
});

test('an unknown login is refused, as session and as destination', async () => {
  const reference = '0x0000000000000001';
  const refusal = refused('HsmNotLoggedIn');
  const sign = {
    session: 'x',
    key: reference,
    mechanism: { name: 'ecdsa', hash: 'sha256' },
    data: 'AA==',
  };
  await expect(plane().perform('KeySign', sign, caller())).rejects.toEqual(refusal);
  const replicate = { session: 'x', destination: 'y', key: reference };
  await expect(plane().perform('KeyReplicate', replicate, caller())).rejects.toEqual(refusal);
  expect(seen).toEqual([]);
});

test('each request is audited with its principal and key', async () => {
  const sign = { session: 'x', key: `0x${'0'.repeat(100_000)}`, mechanism: {}, data: '' };
  await expect(plane().perform('KeySign', sign, caller())).rejects.toThrow(
    refused('ValidationException'),
  );
  await plane().perform('UserList', {}, caller());
  expect(lines).toMatchObject([
    { door: 'websocket', action: 'KeySign', resource: '0x0000000000000000', entry },
    { action: 'UserList', principal: 'arn:aws:iam::000000000000:user/alice', code: undefined },
  ]);
});

test('an unknown cluster is an invalid parameter', async () => {
  const UserList = (): Promise<never> =>
    Promise.reject(new KeyspanError('KeyspanUsage', 'there is no cluster x'));
  const ask = plane({ UserList }).perform('UserList', { cluster: 'x' }, caller());
  await expect(ask).rejects.toMatchObject({
    code: 'ValidationException',
    message: 'there is no cluster x',
  });
});

test('internal error codes are not exposed', () => {
  const own = (Object.keys(ERRORS) as ErrorCode[]).filter(isPublicDataPlaneCode);
  expect(own).toContain('HsmCredentialsRefused');
  expect(own.filter((code) => !code.startsWith('Hsm'))).toEqual([
    'VaultBusy',
    'VaultNotDurable',
    'VaultTimeout',
    'VaultUnavailable',
    'KeyspanRefused',
  ]);
});
