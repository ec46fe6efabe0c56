// What each kind of user may do with a key that alice owns and has shared with bob.
import { expect, test } from 'vitest';
import type { Session } from '../../../src/hsm/authority/authority.js';
import {
  checkChange,
  checkDelete,
  checkExtraction,
  checkFips,
  checkFipsCurve,
  checkHashStrength,
  checkPublicHalf,
  checkTransfer,
  checkUse,
  checkWrap,
  getKeyObject,
} from '../../../src/hsm/authority/key-authority.js';
import type { Refusal } from '../../../src/hsm/authority/refusal.js';
import { hasFlag } from '../../../src/protocol/hsm/objects.js';
import { newKeyRecord } from '../../support/hsm/in-process-hsm.js';
import { makeSession, objectRecord } from '../../support/hsm/object-record.js';

const OWNER = makeSession('alice');
const USERS = [
  OWNER,
  makeSession('bob'),
  makeSession('carol'),
  makeSession('admin', 'admin'),
  makeSession('app_user', 'appliance-user'),
];

const OK = undefined;
const HIDDEN = 'HsmKeyNotFound';
const ROLE = 'HsmRoleRefused';
const USAGE = 'HsmUsageRefused';

const SECRET = objectRecord('secret-key', { encrypt: true, private: false });
const SIGNING = objectRecord('private-key', { sign: true, decrypt: false });
const PUBLIC = objectRecord('public-key', { verify: true, private: false });
const PRIVATE_PUBLIC = objectRecord('public-key', { verify: true, private: true });
const DATA = objectRecord('data', { encrypt: true, private: false });
const TRUST = { set: { name: 'trusted', value: true } } as const;

test.each<[string, (user: Session) => Refusal | undefined, (string | undefined)[]]>([
  [
    'use a secret key',
    (user) => checkUse(user, SECRET, 'encrypt'),
    [OK, OK, HIDDEN, HIDDEN, HIDDEN],
  ],
  ['use a public key', (user) => checkUse(user, PUBLIC, 'verify'), [OK, OK, OK, OK, OK]],
  [
    'use a public key that is marked private',
    (user) => checkUse(user, PRIVATE_PUBLIC, 'verify'),
    [OK, OK, OK, HIDDEN, HIDDEN],
  ],
  [
    'use another public object',
    (user) => checkUse(user, DATA, 'encrypt'),
    [OK, OK, OK, ROLE, ROLE],
  ],
  [
    "verify with a signing key's public half",
    (user) => checkPublicHalf(user, SIGNING, 'verify'),
    [OK, OK, HIDDEN, HIDDEN, HIDDEN],
  ],
  [
    "encrypt with a signing key's public half",
    (user) => checkPublicHalf(user, SIGNING, 'encrypt'),
    [USAGE, USAGE, HIDDEN, HIDDEN, HIDDEN],
  ],
  ['extract a key', (user) => checkExtraction(user, SECRET), [OK, ROLE, HIDDEN, ROLE, HIDDEN]],
  ['delete a public key', (user) => checkDelete(user, PUBLIC), [OK, ROLE, ROLE, ROLE, ROLE]],
  ['transfer a masked key', (user) => checkTransfer(user, SECRET), [OK, HIDDEN, HIDDEN, OK, OK]],
])('who may %s', (_, check, expected) => {
  expect(USERS.map((user) => check(user)?.refuse)).toEqual(expected);
});

test.each([
  [TRUST, OK],
  [{ ...TRUST, label: 'x' }, ROLE],
  [{ label: 'x' }, ROLE],
  [{ set: { name: 'extractable', value: true } }, ROLE],
] as const)('an admin changes only whether a key is trusted: %j', (change, expected) => {
  expect(checkChange(makeSession('admin', 'admin'), SECRET, change)?.refuse).toBe(expected);
});

test.each([
  ['is not extractable', objectRecord('secret-key', { extractable: false })],
  ['needs a trusted wrapping key', objectRecord('secret-key', { 'wrap-with-trusted': true })],
  ['belongs to KMS', newKeyRecord()],
  ["is the cluster's own", newKeyRecord({ kind: 'cluster-key' })],
])('even its owner cannot take out a key that %s', (_, record) => {
  expect(checkExtraction(OWNER, record)?.refuse).toBe(USAGE);
  expect(checkWrap(OWNER, record, objectRecord('secret-key', { wrap: true }))?.refuse).toBe(USAGE);
});

test("the cluster's own key cannot be deleted", () => {
  expect(checkDelete(OWNER, newKeyRecord({ kind: 'cluster-key' }))?.refuse).toBe(USAGE);
});

test("KMS's key shows the uses that it allows, and that it was generated on the token", () => {
  const record = newKeyRecord({ usage: { encrypt: false, decrypt: true } });
  const uses = ['encrypt', 'decrypt', 'sign', 'verify', 'derive'] as const;
  expect(uses.filter((use) => !checkUse(OWNER, record, use))).toEqual(['decrypt']);
  const { flags } = getKeyObject(record)!;
  const shown = ([...uses, 'local', 'token'] as const).filter((name) => hasFlag(flags, name));
  expect(shown).toEqual(['decrypt', 'local', 'token']);
});

test.each([
  ['rsa-pkcs', USAGE],
  ['des3', 'HsmMechanismInvalid'],
  ['rsa-oaep', OK],
])('only FIPS mode may refuse %s', (mechanism, expected) => {
  expect(checkFips(true, mechanism)?.refuse).toBe(expected);
  expect(checkFips(false, mechanism)).toBeUndefined();
});

test('FIPS mode refuses Ed25519 to everyone but KMS', () => {
  expect(checkFipsCurve(true, OWNER, 'ed25519')?.refuse).toBe(USAGE);
  expect(checkFipsCurve(true, { ...OWNER, isKms: true }, 'ed25519')).toBeUndefined();
  expect(checkFipsCurve(false, OWNER, 'ed25519')).toBeUndefined();
});

test('a hash must be as strong as the curve', () => {
  expect(checkHashStrength('sha384', 'secp384r1')).toBeUndefined();
  expect(checkHashStrength('sha256', undefined)).toBeUndefined();
  expect(checkHashStrength('sha256', 'secp384r1')).toEqual({
    refuse: USAGE,
    message: 'Digest security strength (128) is weaker than the key security strength (192)',
  });
});
