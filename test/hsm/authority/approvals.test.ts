import { sign } from 'node:crypto';
import { beforeEach, expect, test } from 'vitest';
import { newBootId, newClusterId, newHsmId } from '../../../src/core/ids.js';
import { LIMITS } from '../../../src/core/limits.js';
import { verifyApproval, type ApprovalRequirement } from '../../../src/hsm/authority/approvals.js';
import { QuorumTokens } from '../../../src/hsm/authority/quorum-tokens.js';
import type { UserRecord } from '../../../src/hsm/authority/records.js';
import type { Approval } from '../../../src/protocol/hsm/user-schemas.js';
import { rsaPair } from '../../support/cryptography/rsa-pair.js';
import { refused } from '../../support/refusal.js';

/** The second approver of each quorum has another key than the first. */
const findPair = (username: string) => rsaPair(2_048, /^(?:admin2|friend)$/.test(username) ? 1 : 0);

function register(username: string, role: string) {
  const publicKey = findPair(username).publicKey.export({ format: 'der', type: 'spki' });
  return { username, role, quorum: true, publicKey };
}

const USERS = [
  register('admin', 'admin'),
  register('admin2', 'admin'),
  { ...register('only-mfa', 'admin'), quorum: false },
  { username: 'keyless', role: 'admin' },
  register('owner', 'crypto-user'),
  register('friend', 'crypto-user'),
  register('stranger', 'crypto-user'),
] as unknown as UserRecord[];

const SESSION = { id: 1, username: 'owner', role: 'crypto-user' } as const;
const KEY = { reference: '0x01', owner: 'owner', sharedWith: ['friend', 'admin2'] };
const KEY_USAGE = { service: 'key-usage', key: KEY, approvals: 2 } as const;
const USER_CHANGE = { service: 'user' } as const;

const FAILED = refused('HsmQuorumRefused', 'Quorum Failed');
const WRONG = refused('HsmQuorumRefused', expect.stringContaining('username-signature pair'));
const TOO_FEW = refused('HsmQuorumRefused', expect.stringContaining('currently 1 approvals'));

function makeHsm() {
  const identity = { hsm: newHsmId(), cluster: newClusterId(), boot: newBootId() };
  const clock = { ms: 0 };
  const tokens = new QuorumTokens({ identity, now: () => clock.ms });
  const user = (name: string) => USERS.find(({ username }) => username === name);
  return { identity, clock, tokens, user };
}

let hsm: ReturnType<typeof makeHsm>;
beforeEach(() => {
  hsm = makeHsm();
});

const issue = (wanted: ApprovalRequirement = KEY_USAGE, { tokens } = hsm): Uint8Array =>
  tokens.issue(SESSION, wanted.service, 'key' in wanted ? wanted.key.reference : undefined);

function approve(data: Uint8Array, names = ['owner', 'friend'], claims: object = {}): Approval {
  const signatures = names.map((username) => {
    const signature = sign('sha256', data, findPair(username).privateKey);
    return { username, signature, ...claims };
  });
  return { data, signatures };
}

const verify = (approval: Approval | undefined, wanted: ApprovalRequirement = KEY_USAGE) =>
  verifyApproval(hsm, SESSION, { ...wanted, needed: 2 }, approval);

test.each([
  [['admin', 'admin2'], USER_CHANGE, {}],
  [['owner', 'friend'], KEY_USAGE, { role: 'crypto-user' }],
])('%j form a quorum', (names, wanted, claims) => {
  const { signers } = verify(approve(issue(wanted), names, claims), wanted);
  expect(signers.map(({ username }) => username)).toEqual(names);
});

test.each([
  [[], USER_CHANGE, refused('HsmQuorumRefused', 'No token signatures provided')],
  [['admin'], USER_CHANGE, TOO_FEW],
  [['admin', 'admin'], USER_CHANGE, TOO_FEW],
  [['admin', 'owner'], USER_CHANGE, WRONG],
  [['admin', 'only-mfa'], USER_CHANGE, WRONG],
  [['admin', 'keyless'], USER_CHANGE, WRONG],
  [['admin', 'admin2', 'unknown'], USER_CHANGE, WRONG],
  [['owner', 'stranger'], KEY_USAGE, WRONG],
  [['owner', 'admin2'], KEY_USAGE, WRONG],
])('%j form no quorum', (names, wanted, refusal) => {
  expect(() => verify(approve(issue(wanted), names), wanted)).toThrow(refusal);
});

test('a missing approval is refused as in CloudHSM', () => {
  expect(() => verify(undefined, USER_CHANGE)).toThrow(refused('HsmQuorumRequired'));
  expect(() => verify(undefined, KEY_USAGE)).toThrow(FAILED);
});

test.each<[string, () => Approval, unknown]>([
  ['another service', () => approve(issue({ ...KEY_USAGE, service: 'key-management' })), FAILED],
  ['another key', () => approve(hsm.tokens.issue(SESSION, 'key-usage', '0x02')), FAILED],
  ['another HSM', () => approve(issue(KEY_USAGE, makeHsm())), WRONG],
  [
    'another login',
    () => approve(hsm.tokens.issue({ ...SESSION, id: 2 }, 'key-usage', '0x01')),
    WRONG,
  ],
  ['another token', () => ({ ...approve(issue()), data: issue() }), WRONG],
  ['another role', () => approve(issue(), undefined, { role: 'admin' }), WRONG],
  ['two operations on one HSM', () => approve(Buffer.concat([issue(), issue()])), FAILED],
  ['something that is no token', () => approve(Buffer.from('text')), FAILED],
])('signatures for %s are refused', (_, makeApproval, refusal) => {
  const approval = makeApproval();
  expect(() => verify(approval)).toThrow(refusal);
});

test("one user cannot sign in another's name", () => {
  const { data, signatures } = approve(issue(), ['owner']);
  const forged = { ...signatures[0], username: 'friend' };
  expect(() => verify({ data, signatures: [...signatures, forged] })).toThrow(WRONG);
});

test('one approval covers the tokens of several HSMs, and works once', () => {
  const approval = approve(Buffer.concat([issue(KEY_USAGE, makeHsm()), issue()]));
  hsm.tokens.consume(verify(approval).token);
  expect(() => verify(approval)).toThrow(WRONG);
});

test('an approval expires with its token', () => {
  const approval = approve(issue());
  hsm.clock.ms = LIMITS.quorum_token_ttl_ms - 1;
  expect(verify(approval).signers).toHaveLength(2);
  hsm.clock.ms += 1;
  expect(() => verify(approval)).toThrow(WRONG);
});
