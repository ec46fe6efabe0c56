import { randomBytes } from 'node:crypto';
import { expect, test } from 'vitest';
import { KeyUser } from '../../../src/aws/xks-proxy/key-user.js';
import { holdNextCall } from '../../support/faults/hold-point.js';
import { XksFixture } from '../../support/xks/xks-fixture.js';

test("a request outlives its tenant's last credential, and the user then logs out", async () => {
  await using fixture = await XksFixture.start(1);
  const { hsms, tenants, proxy, sessions } = fixture;
  await fixture.importKey('orders', randomBytes(32));
  for (const session of sessions.values()) hsms.cluster.logout(session);
  const kms = await fixture.caller();
  const point = holdNextCall(KeyUser.prototype, 'run');
  const request = kms.onKey('orders', 'encrypt', { plaintext: 'AAAA' });
  await point.reached;
  await tenants.delete(tenants.all()[0]?.credentials[0]?.id ?? '');
  proxy.prepare();
  point.release();
  expect(await request).toMatchObject({ status: 200 });
  expect(hsms.cluster.logins.has('alice')).toBe(false);
});
