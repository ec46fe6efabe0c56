// The kernel's answers are made up here. `client-end.test.ts` has real ones.
import { beforeEach, expect, test, vi } from 'vitest';
import { canFindClientEnds, findClientEnd } from '../../src/auth/client-end.js';
import {
  decideLocalUsers,
  identifyPeer,
  restrictKeys,
  type LocalUsers,
  type Peer,
} from '../../src/auth/known-secret.js';
import { parsePrincipal } from '../../src/auth/principal.js';
import { OWN, root } from '../support/aws/access-row.js';
import { refused } from '../support/refusal.js';

vi.mock('../../src/auth/client-end.js', () => ({
  canFindClientEnds: vi.fn(),
  findClientEnd: vi.fn(),
}));
vi.mock('../../src/core/home-paths.js', () => ({ ownUserId: () => 1_000 }));
beforeEach(() => void vi.resetAllMocks());

const principal = parsePrincipal(root(OWN));
const keys = { find: (id: string) => ({ id, secret: Buffer.from(id), principal }) };
const newPeer = (): Peer => ({ remoteAddress: '127.0.0.1', localAddress: '127.0.0.1' });
const find = (secret: string, peer: Peer, localUsers: LocalUsers = 'checked') =>
  restrictKeys({ keys, localUsers }, peer).find(secret)?.id;

test.each([
  [{}, true, 'checked'],
  [{}, false, 'unknown'],
  [{ auth: 'any' }, false, 'trusted'],
  [{ ephemeral: true }, true, 'trusted'],
  [{ trustLocalUsers: true }, true, 'trusted'],
] as const)('with %j, and a kernel that can tell (%s), users are %s', async (given, can, users) => {
  vi.mocked(canFindClientEnds).mockResolvedValue(can);
  const defaults = { auth: 'verify', ephemeral: false, trustLocalUsers: false } as const;
  expect(await decideLocalUsers({ ...defaults, ...given })).toBe(users);
});

test.each([1_000, 0])('the user %i may use the secret, and is looked up once', (uid) => {
  vi.mocked(findClientEnd).mockReturnValue({ uid, inode: 7 });
  const peer = newPeer();
  expect([find('test', peer), find('test', peer)]).toEqual(['test', 'test']);
  expect(findClientEnd).toHaveBeenCalledOnce();
});

test.each([
  ['another user', { uid: 1_001, inode: 7 }],
  ['a connection without a process', undefined],
])('%s may use only other secrets, and is looked up once', (_, end) => {
  vi.mocked(findClientEnd).mockReturnValue(end);
  const peer = newPeer();
  expect(find('other', peer)).toBe('other');
  expect(findClientEnd).not.toHaveBeenCalled();
  expect(() => find('test', peer)).toThrow(refused('UnrecognizedClientException'));
  expect(() => find('test', peer)).toThrow(/cert issue.*KEYSPAN_TRUST_LOCAL_USERS/);
  expect(findClientEnd).toHaveBeenCalledOnce();
});

test.each(['trusted', 'unknown'] as const)('if the users are %s, nobody is looked up', (users) => {
  expect(find('test', newPeer(), users)).toBe('test');
  expect(findClientEnd).not.toHaveBeenCalled();
});

test.each(['owner', 'other-user', 'no-process', 'other-machine'] as const)(
  'the leader believes a follower that has found: %s',
  (peerKind) => {
    expect(identifyPeer({ ...newPeer(), peerKind }, 'trusted')).toBe(peerKind);
  },
);
