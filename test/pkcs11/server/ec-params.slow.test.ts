import { expect, test } from 'vitest';
import { ED25519_OID } from '../../../src/core/cryptography/curves.js';
import { CKA, CKM } from '../../../src/core/pkcs11.js';
import { callOperator } from '../../../src/installation/operator-client.js';
import { P11_DIALECT } from '../../../src/protocol/p11/wire.js';
import { P11Fixture, template } from '../../support/pkcs11/p11-fixture.js';

test("an Ed25519 key's CKA_EC_PARAMS survive a copy to a new HSM, and a restart", async () => {
  await using fixture = await P11Fixture.start({ hsms: 1 });
  const { daemon } = fixture;
  const open = () => fixture.open({ offer: P11_DIALECT, pin: fixture.pin });
  const withOid = template({ [CKA.TOKEN]: true, [CKA.EC_PARAMS]: ED25519_OID });
  const before = await open();
  await before.client.generateKeyPair(
    before.session,
    { type: CKM.EC_EDWARDS_KEY_PAIR_GEN },
    { publicKey: withOid, privateKey: template({ [CKA.TOKEN]: true }) },
  );
  const [{ id } = expect.unreachable()] = await daemon.hsms();
  await callOperator(daemon.home, 'HsmAdd', {}, 60_000);
  await callOperator(daemon.home, 'HsmRemove', { id }, 60_000);
  await daemon.down();
  await daemon.up();
  const { client, session } = await open();
  expect(await client.find(session, withOid)).toHaveLength(2);
});
