import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { CertificateRecords } from '../../../src/auth/callers/client-certificates.js';
import {
  isOfPrincipal,
  PrincipalRevocations,
  watchRevocations,
  type PresentedCertificate,
  type Revocations,
} from '../../../src/auth/callers/revocations.js';
import { parsePrincipal, type Principal } from '../../../src/auth/principal.js';
import {
  BACKDATING_MS,
  OWN_CERTIFICATE_DAYS,
} from '../../../src/core/client-certificate-format.js';
import { DAY_MS } from '../../../src/core/clock.js';
import { LIMITS } from '../../../src/core/limits.js';
import { MemoryStore } from '../../../src/store/memory.js';
import { OTHER, OWN } from '../../support/aws/access-row.js';
import { refused } from '../../support/refusal.js';

const THIS_SECOND = 1_800_000_000_000;

function named(name: string, account = OWN): Principal {
  const service = name.startsWith('assumed-role/') ? 'sts' : 'iam';
  return parsePrincipal(`arn:aws:${service}::${account}:${name}`);
}
const ALICE = named('user/alice');

function issue(principal: Principal, { atMs = THIS_SECOND, days = 30, serial = '01' } = {}) {
  return { serial, principal, notBeforeMs: atMs - BACKDATING_MS, notAfterMs: atMs + days * DAY_MS };
}

const toRecord = (certificate: PresentedCertificate) => ({
  ...certificate,
  principal: certificate.principal.arn,
  revokedMs: null,
});

let store: MemoryStore;
let principals: PrincipalRevocations;
let revocations: Revocations;
const isRevoked = (certificate: PresentedCertificate): boolean => revocations.watch(certificate)();

beforeEach(async () => {
  vi.useFakeTimers({ toFake: ['Date'], now: THIS_SECOND + 700 });
  store = new MemoryStore();
  principals = new PrincipalRevocations(store);
  revocations = await watchRevocations(store);
});
afterEach(async () => {
  vi.useRealTimers();
  await revocations[Symbol.asyncDispose]();
  await store[Symbol.asyncDispose]();
});

test.each([
  ['user/alice', 'user/alice', true],
  ['user/alice', 'user/staff/ALICE', true],
  ['user/staff/Alice', 'user/alice', true],
  ['user/alice', 'user/alice2', false],
  ['user/alice', 'role/alice', false],
  ['user/alice', 'assumed-role/alice/alice', false],
  ['role/Deploy', 'role/Deploy', true],
  ['role/Deploy', 'assumed-role/Deploy/one', true],
  ['role/ci/deploy', 'assumed-role/DEPLOY/two', true],
  ['role/Deploy', 'assumed-role/Other/Deploy', false],
  ['assumed-role/Deploy/one', 'assumed-role/deploy/ONE', true],
  ['assumed-role/Deploy/one', 'assumed-role/Deploy/two', false],
  ['assumed-role/Deploy/one', 'assumed-role/Other/one', false],
  ['assumed-role/Deploy/one', 'role/Deploy', false],
  ['root', 'root', true],
  ['root', 'user/root', false],
])('revoking %s covers a certificate of %s: %s', async (revoked, owner, isCovered) => {
  const certificate = issue(named(owner));
  const isConnectionRevoked = revocations.watch(certificate);
  expect(isConnectionRevoked()).toBe(false);

  await principals.revoke(named(revoked), []);
  expect(isConnectionRevoked()).toBe(isCovered);
  expect(await principals.covers(toRecord(certificate))).toBe(isCovered);
  expect(isOfPrincipal(named(owner), named(revoked))).toBe(isCovered);
  expect(isRevoked(issue(named(owner, OTHER)))).toBe(false);

  await using restarted = await watchRevocations(store);
  expect(restarted.watch(certificate)()).toBe(isCovered);
});

test('revoking a serial number covers only that certificate, also after a restart', async () => {
  await new CertificateRecords(store).revoke(toRecord(issue(ALICE)));
  expect(isRevoked(issue(ALICE))).toBe(true);
  expect(isRevoked(issue(ALICE, { serial: '02' }))).toBe(false);
  await using restarted = await watchRevocations(store);
  expect(restarted.watch(issue(ALICE))()).toBe(true);
});

test('a new certificate works at once, until the next revocation in the same second', async () => {
  const session = named('assumed-role/Deploy/one');
  await principals.revoke(named('role/Deploy'), []);
  const renewed = issue(session, { atMs: await principals.chooseIssueTime(session) });
  expect(isRevoked(renewed)).toBe(false);
  await principals.revoke(named('role/Deploy'), []);
  expect(isRevoked(renewed)).toBe(true);
});

test('a certificate is backdated only as far as the last revocation', async () => {
  const earliestMs = THIS_SECOND - DAY_MS;
  expect(await principals.chooseIssueTime(ALICE, earliestMs)).toBe(earliestMs);
  await principals.revoke(ALICE, []);
  const atMs = await principals.chooseIssueTime(ALICE, earliestMs);
  expect(isRevoked(issue(ALICE, { atMs }))).toBe(false);
});

test("revoking a role covers a session's certificate that is newer than the session's revocation", async () => {
  const session = named('assumed-role/Deploy/one');
  await principals.revoke(session, []);
  vi.setSystemTime(THIS_SECOND + 1_000);
  const renewed = issue(session, { atMs: await principals.chooseIssueTime(session) });
  await principals.revoke(named('role/Deploy'), []);
  expect(isRevoked(renewed)).toBe(true);
  expect(await principals.covers(toRecord(renewed))).toBe(true);
});

test('a revocation reaches to the current second, and a clock that moves back undoes none', async () => {
  await principals.revoke(ALICE, []);
  expect(await principals.list()).toMatchObject([{ principal: ALICE.arn, untilMs: THIS_SECOND }]);
  expect(isRevoked(issue(ALICE, { atMs: THIS_SECOND + 1_000 }))).toBe(false);
  vi.setSystemTime(THIS_SECOND - DAY_MS);
  await principals.revoke(ALICE, []);
  expect(isRevoked(issue(ALICE))).toBe(true);
});

test.each([
  ["a home's own certificate", false, 'root', OWN_CERTIFICATE_DAYS, false],
  ['a certificate of --as for the root', true, 'root', OWN_CERTIFICATE_DAYS, true],
  ['an issued certificate for the root', true, 'root', OWN_CERTIFICATE_DAYS - 1, false],
  ["a user's that lasts as long as a home's", true, 'user/alice', OWN_CERTIFICATE_DAYS, false],
])('%s is revoked with its principal: %s', async (_, isCovered, name, days, isBound) => {
  await principals.revoke(named(name), []);
  expect(isRevoked({ ...issue(named(name), { days }), isBound })).toBe(isCovered);
});

test('concurrent revocations keep the serial numbers that each one spares', async () => {
  const root = named('root');
  await Promise.all([principals.revoke(root, ['01']), principals.revoke(root, ['02'])]);
  const revoked = ['01', '02', '03'].filter((serial) => isRevoked(issue(root, { serial })));
  expect(revoked).toEqual(['03']);
});

test("a record without a principal is covered by no principal's revocation", async () => {
  await principals.revoke(ALICE, []);
  expect(await principals.covers({ ...toRecord(issue(ALICE)), principal: 'unknown' })).toBe(false);
});

test('at the limit, only a principal that is listed already can be revoked', async () => {
  const limits = { ...LIMITS };
  onTestFinished(() => void Object.assign(LIMITS, limits));
  Object.assign(LIMITS, { client_certificates_max: 1 });
  await principals.revoke(ALICE, []);
  await expect(principals.revoke(named('user/bob'), [])).rejects.toEqual(refused('KeyspanRefused'));
  expect(await principals.revoke(ALICE, [])).toMatchObject({ principal: ALICE.arn });
});
