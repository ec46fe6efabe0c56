import { expect, test, vi } from 'vitest';
import { Mtls } from '../../../src/cluster/trust/mtls.js';
import { setEnforcement } from '../../../src/cluster/users/mtls-changes.js';

test.each([
  ['that backs KMS', 'hsm2m.medium', true, 'KMS does not support mtls'],
  ['of the type hsm1.medium', 'hsm1.medium', false, 'not supported on hsm1.medium'],
])('no HSM is asked to enforce mutual TLS in a cluster %s', async (...row) => {
  const [, hsmType, holdsKmsKeys, message] = row;
  const cluster = { record: { hsmType }, members: [], holdsKmsKeys, mtls: new Mtls(() => []) };
  const session = { runOnEach: vi.fn() };
  const enforcing = setEnforcement({ cluster, session }, { level: 'cluster', isMutual: true });
  await expect(enforcing).rejects.toThrow(message);
  expect(session.runOnEach).not.toHaveBeenCalled();
});
