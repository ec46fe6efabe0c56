// The functions that create objects, while the login or the key that they use goes away.
import { createECDH } from 'node:crypto';
import { CKA, CKK, CKM, CKO } from '../../../src/core/pkcs11.js';
import type { P11Mechanism } from '../../../src/protocol/p11/mechanism.js';
import { kemClient, ML_KEM } from '../pkcs11/kem-client.js';
import { aesKey, template } from '../pkcs11/p11-fixture.js';
import { P256 } from '../pkcs11/softhsm-fixture.js';
import { change, type Table } from './operations.js';
import { call, calling, inProgram, type P11Operation } from './p11-calls.js';
import type { P11Scene } from './p11-scene.js';
import { DESTROY_KEY, LOG_OUT } from './p11-tables.js';
import { RESTORE } from './saved-states.js';

const STORED = { [CKA.TOKEN]: true, [CKA.PRIVATE]: true };
const NEW = { ...STORED, [CKA.LABEL]: 'new' };
const BASE = { ...STORED, [CKA.LABEL]: 'base' };
const SECRET = { ...NEW, [CKA.CLASS]: CKO.SECRET_KEY, [CKA.KEY_TYPE]: CKK.AES };
const SHARED_SECRET = template({ ...SECRET, [CKA.VALUE_LEN]: 32 });
const KEY_WRAP = { type: CKM.AES_KEY_WRAP };
const EC_PAIR = { type: CKM.EC_KEY_PAIR_GEN };

/** what a table's `prepare` has made for its operations, with the handles of `main` */
const prepared: { publicKey: number; privateKey: number; ciphertext: Uint8Array } = {
  publicKey: 0,
  privateKey: 0,
  ciphertext: new Uint8Array(0),
};

const DESTROY_PRIVATE_KEY = call('main', 'C_DestroyObject', ({ session }) => [
  session,
  prepared.privateKey,
]);

const AGAINST_KEY_PAIR = [LOG_OUT, DESTROY_PRIVATE_KEY, RESTORE];

/** A key that was made from the pair used to outlive the restore that removed the pair. */
const pairWithRestore = (...operations: P11Operation[]): Table<P11Scene>['regressions'] =>
  operations.flatMap((operation) => [
    [operation, RESTORE, 'call of store commit ledger #1'],
    [RESTORE, operation, 'call of store commit user-table #1'],
  ]);

export const NEW_OBJECTS: Table<P11Scene> = {
  name: 'new objects',
  async prepare({ programs: { main } }) {
    const { client, sessions, key: wrapping } = main;
    const value = aesKey(Buffer.alloc(32, 1), { [CKA.EXTRACTABLE]: true });
    const key = await client.create(sessions[0], value);
    prepared.ciphertext = await client.wrap(sessions[0], KEY_WRAP, { wrapping, key });
    await client.destroy(sessions[0], key);
  },
  operations: [
    call('main', 'C_CreateObject', ({ session }) => [session, aesKey(Buffer.alloc(32, 2), NEW)]),
    call('main', 'C_GenerateKeyPair', ({ session }) => [
      session,
      EC_PAIR,
      template({ ...NEW, [CKA.EC_PARAMS]: P256 }),
      template(NEW),
    ]),
    call('main', 'C_UnwrapKey', ({ session, program }) => [
      session,
      KEY_WRAP,
      program.key,
      prepared.ciphertext,
      template(SECRET),
    ]),
  ],
  against: [LOG_OUT, DESTROY_KEY, RESTORE],
};

const ECDH: P11Mechanism = {
  type: CKM.ECDH1_DERIVE,
  parameter: {
    kind: 'ecdh',
    kdf: 1,
    sharedData: null,
    publicData: createECDH('prime256v1').generateKeys(),
  },
};

const DERIVE = call('main', 'C_DeriveKey', ({ session }) => [
  session,
  ECDH,
  prepared.privateKey,
  SHARED_SECRET,
]);
/** It has its return value inside the reply, which `derive` checks. */
const DERIVE_2 = calling(
  ['C_DeriveKey2'],
  change(
    'main calls C_DeriveKey2',
    inProgram('main', ({ client }, session) =>
      client.derive(session, ECDH, prepared.privateKey, SHARED_SECRET),
    ),
  ),
);

export const DERIVED_KEYS: Table<P11Scene> = {
  name: 'derived keys',
  async prepare({ programs: { main } }) {
    const pair = await main.client.generateKeyPair(main.sessions[0], EC_PAIR, {
      publicKey: template({ ...BASE, [CKA.EC_PARAMS]: P256 }),
      privateKey: template({ ...BASE, [CKA.DERIVE]: true }),
    });
    Object.assign(prepared, pair);
  },
  operations: [DERIVE, DERIVE_2],
  against: AGAINST_KEY_PAIR,
  regressions: pairWithRestore(DERIVE, DERIVE_2),
};

const ENCAPSULATE = call('main', 'C_EncapsulateKey', ({ session }) => [
  session,
  ML_KEM,
  prepared.publicKey,
  SHARED_SECRET,
  prepared.ciphertext.length,
]);
const DECAPSULATE = call('main', 'C_DecapsulateKey', ({ session }) => [
  session,
  ML_KEM,
  prepared.privateKey,
  SHARED_SECRET,
  prepared.ciphertext,
]);

export const ENCAPSULATED_KEYS: Table<P11Scene> = {
  name: 'encapsulated keys',
  async prepare({ programs: { main } }) {
    const kem = kemClient({ client: main.client, session: main.sessions[0] });
    const pair = await kem.generate(BASE, BASE);
    const { ciphertext, secret } = await kem.encapsulate(pair.publicKey);
    await main.client.destroy(main.sessions[0], secret);
    Object.assign(prepared, pair, { ciphertext });
  },
  operations: [ENCAPSULATE, DECAPSULATE],
  against: AGAINST_KEY_PAIR,
  regressions: pairWithRestore(ENCAPSULATE, DECAPSULATE),
};
