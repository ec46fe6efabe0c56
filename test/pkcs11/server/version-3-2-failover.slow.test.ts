import { afterAll, beforeAll, expect, test } from 'vitest';
import { isUsedUp } from '../../../src/core/faults/fault-rules.js';
import { callOperator } from '../../../src/installation/operator-client.js';
import { CKA, CKK, CKO } from '../../../src/core/pkcs11.js';
import { P11_DIALECT } from '../../../src/protocol/p11/wire.js';
import { mlKemExpandedKey } from '../../../src/hsm/token/cryptography/ml-kem.js';
import { PEERS } from '../../support/hsm/post-quantum-peer.js';
import { needsOneMachine } from '../../support/machines/follower.js';
import { kemClient, READABLE } from '../../support/pkcs11/kem-client.js';
import { P11Fixture, template } from '../../support/pkcs11/p11-fixture.js';

let fixture: P11Fixture;
beforeAll(async () => {
  fixture = await P11Fixture.start({ hsms: 2, faults: true });
});
afterAll(() => fixture[Symbol.asyncDispose]());

const open = () => fixture.open({ offer: P11_DIALECT, pin: fixture.pin });
const onToken = (label: string) => ({ [CKA.TOKEN]: true, [CKA.LABEL]: label });

test.each([
  ['session', 2, 'p11-derive'],
  ['token', 2, 'p11-derive'],
  // the key is created again with another id, but only once, so the other HSM must stay
  ['token', 1, 'insert'],
])(
  'a %s key matches its ciphertext if %i of two HSMs die after %s',
  async (place, count, operation) => {
    needsOneMachine('etcd has no faults in HSMs');
    // the previous case has crashed them
    await fixture.daemon.allActive();
    const { home } = fixture.daemon;
    const kem = kemClient(await open());
    const { publicKey, privateKey } = await kem.generate(onToken('open'), onToken('secret'));
    // each of them does the work once and dies before it answers
    const rule = {
      operation,
      when: 'after',
      nth: 1,
      times: 1,
      action: { do: 'crash' },
    } as const;
    for (const { id } of (await fixture.daemon.allActive()).slice(0, count)) {
      await callOperator(home, 'FaultAdd', { hsm: id, rule });
    }
    const { ciphertext, secret } = await kem.encapsulate(publicKey, {
      ...READABLE,
      [CKA.TOKEN]: place === 'token',
    });
    expect(await kem.read(await kem.decapsulate(privateKey, ciphertext))).toEqual(
      await kem.read(secret),
    );
    expect((await callOperator(home, 'FaultList')).faults.every(isUsedUp)).toBe(true);
  },
);

test('a key and its CKA_UNIQUE_ID survive a snapshot, and the replacement of every HSM', async () => {
  needsOneMachine('etcd has no snapshots');
  const { home } = fixture.daemon;
  const first = await open();
  const kem = kemClient(first);
  const { publicKey, privateKey } = await kem.generate({}, onToken('lasting'));
  const { ciphertext, secret } = await kem.encapsulate(publicKey);
  const expected = await kem.read(secret);
  const id = await first.client.attribute(first.session, privateKey, CKA.UNIQUE_ID);
  const expanded = mlKemExpandedKey('ML_KEM_512', Buffer.alloc(64));
  const kind = { [CKA.CLASS]: CKO.PRIVATE_KEY, [CKA.KEY_TYPE]: CKK.ML_KEM, [CKA.PARAMETER_SET]: 1 };
  const seedless = template({ ...kind, ...onToken('seedless') });
  await first.client.create(first.session, [...seedless, { type: CKA.VALUE, value: expanded }]);
  const snapshot = await callOperator(home, 'SnapshotTake');
  await first.client.destroy(first.session, privateKey);
  await callOperator(home, 'SnapshotRestore', { id: snapshot.id });
  for (const one of await fixture.daemon.allActive()) {
    await callOperator(home, 'HsmReplace', { id: one.id });
    await fixture.daemon.allActive();
  }
  const second = await open();
  const [key = 0] = await second.client.find(second.session, template({ [CKA.UNIQUE_ID]: id }));
  const restored = kemClient(second);
  expect(await restored.read(await restored.decapsulate(key, ciphertext))).toEqual(expected);
  const [other = 0] = await second.client.find(second.session, seedless);
  expect(await restored.read(await restored.decapsulate(other, ciphertext))).toEqual(
    Buffer.from(PEERS.ML_KEM_512.decapsulate(ciphertext, expanded)),
  );
});
