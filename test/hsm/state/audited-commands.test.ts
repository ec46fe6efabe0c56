import { expect, test } from 'vitest';
import { audited, auditRefusal } from '../../../src/hsm/state/command-audit.js';
import { HSM_OPERATIONS, type HsmOperation } from '../../../src/protocol/hsm/frames.js';

/** operations that are not audited */
const SILENT = `
  backup-keys data-key data-key-pair decrypt digest direct-use directory-call directory-open
  encrypt fault-add fault-clear
  fault-list hide identity info inventory key-acceptable key-agree key-decapsulate
  key-destroyable key-encapsulate key-find key-renew login-list
  mfa-challenge mtls-policy
  object-classes object-find p11-cipher
  partition-attach partition-call partition-close partition-detach
  partition-direct partition-download partition-init partition-mechanisms partition-objects
  partition-open partition-seal partition-update partition-upload
  quorum-values random record-extract record-unshare reencrypt shares-find
  sign store-seen stream-close stream-final stream-open stream-update token-check
  token-list user-list user-reset-failures users-compare users-extract verify
`;

test('only management commands are wrapped', () => {
  const work = (): unknown => undefined;
  const operations = Object.keys(HSM_OPERATIONS) as HsmOperation[];
  const silent = operations.filter((operation) => audited(operation, work) === work);
  expect(silent.sort()).toEqual(SILENT.trim().split(/\s+/));
});

test('an HSM without an audit log works', () => {
  const work = audited('logout', () => ({}));
  const device = { audit: undefined } as unknown as Parameters<typeof work>[0];
  expect(work(device, undefined, {}, 1)).toEqual({});
  const refusal = { operation: 'logout', session: undefined, fields: {} } as const;
  expect(() => auditRefusal(device, { ...refusal, code: 'HsmNotLoggedIn' })).not.toThrow();
});
