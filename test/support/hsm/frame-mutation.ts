import { newHsmKeyId } from '../../../src/core/ids.js';
import { HSM_OPERATIONS, type HsmOperation } from '../../../src/protocol/hsm/frames.js';
import { cryptoFields, type CryptoCorpus } from './crypto-frames.js';
import { encodeFrame } from './hsm-frame.js';
import { PASSWORDS } from './hsm-host.js';
import {
  Dice,
  flippedBytes,
  mutatedBytes,
  mutatedFields,
  nested,
  strangeValue,
  type Members,
} from '../faults/mutation.js';

export const TIMEOUT_MS = 50_000;
export const EPOCH = 5;
/** `found`, `join` and similar operations: a cluster member refuses them whatever their fields */
const JOIN_OPERATIONS = ['identity', 'found', 'join-offer', 'join', 'rejoin'];

export interface Corpus {
  /** token keys owned by alice and bob */
  readonly keys: readonly string[];
  readonly masked: Uint8Array;
  /** a modified record for the first key */
  readonly record: Uint8Array;
  readonly sealed: { readonly iv: Uint8Array; readonly data: Uint8Array };
  readonly crypto: CryptoCorpus;
}

type Role = 'admin' | 'appliance' | 'alice' | 'bob';
export type Sessions = Readonly<Record<Role, number>>;
export const NOBODY: Sessions = { admin: 0, appliance: 0, alice: 0, bob: 0 };
const ROLES: readonly Role[] = ['admin', 'appliance', 'alice', 'bob'];

/** Relative frequencies of the operations. Those that hash or write to the token are rare. */
const WEIGHTS: Readonly<Partial<Record<HsmOperation, number>>> = {
  login: 0.03,
  activate: 0.1,
  'user-create': 0.1,
  'user-delete': 0.1,
  'user-change-password': 0.03,
  'user-change-mfa': 0.1,
  'quorum-set': 0.1,
  'mtls-register': 0.1,
  'mtls-deregister': 0.1,
  insert: 0.3,
  'fault-add': 0.2,
  'fault-list': 0.2,
  'fault-clear': 0.2,
  ...Object.fromEntries(JOIN_OPERATIONS.map((name) => [name, 0.1])),
};
const OPERATIONS = (Object.keys(HSM_OPERATIONS) as HsmOperation[]).map(
  (operation) => [operation, WEIGHTS[operation] ?? 1] as const,
);

const mostlyFlipped = (dice: Dice, bytes: Uint8Array): Uint8Array =>
  dice.chance(0.1) ? bytes : flippedBytes(dice, bytes);

/**
 * Generates fields that pass validation. They never refer to anything that the corpus needs intact.
 */
function validFields(dice: Dice, operation: HsmOperation, corpus: Corpus): Members {
  const [keyId, toKeyId] = [dice.pick(corpus.keys), dice.pick(corpus.keys)];
  const aad = Buffer.from('aad');
  const data = dice.bytes(1 + dice.below(64));
  const { iv, data: sealed } = corpus.sealed;
  const kind = (): string => (dice.chance(0.002) ? 'cluster-key' : 'aes-256');
  const page = { after: dice.chance(0.5) ? '' : keyId, limit: 1 + dice.below(2_000) };
  const username = `u${dice.below(4)}`;
  const user = { username, role: 'crypto-user', password: PASSWORDS.user };
  const other = newHsmKeyId();
  const signed = (): Members => ({ token: dice.bytes(245), signature: dice.bytes(256) });
  const rule = { operation: '*', when: 'before', nth: 1, times: 1, action: { do: 'drop' } };
  const change = { share: ['bob'], unshare: [username], label: 'y' };
  const pages = { certificates: ['pem'], root: 'pem', maskingKeyId: 'mk-0' };
  const made: Readonly<Partial<Record<HsmOperation, () => Members>>> = {
    'fault-add': () => ({ rule }),
    found: () => ({ ...pages, appUser: user, admin: user }),
    join: () => ({ ...pages, wrapped: { wrap: data, seal: data, auth: data }, users: data }),
    rejoin: () => pages,
    handover: () => {
      return { hsm: 'hsm-0', ...pages, publicKey: dice.bytes(64), signature: dice.bytes(32) };
    },
    backup: () => ({ certificates: ['pem'] }),
    'backup-keys': () => ({ keyIds: [keyId, other] }),
    login: () => ({ username, password: dice.pick([PASSWORDS.user, 'wrong-password']) }),
    activate: () => ({ password: PASSWORDS.user }),
    'user-create': () => user,
    'user-delete': () => ({ username, role: 'crypto-user' }),
    'user-change-password': () => user,
    'mfa-challenge': () => ({ username }),
    'user-change-mfa': () => ({ username, role: 'crypto-user', publicKey: dice.bytes(294) }),
    'user-change-quorum': () => ({ publicKey: dice.bytes(294), proof: signed() }),
    'user-extract': () => ({ username, role: 'crypto-user' }),
    'user-insert': () => ({ sealed: dice.bytes(200) }),
    'users-compare': () => ({ earlier: dice.bytes(200) }),
    'users-extract': () => ({ stamp: 1 + dice.below(100) }),
    'user-reset-failures': () => ({ username }),
    'users-restore': () => ({ sealed: dice.bytes(200), missed: [username] }),
    'users-apply': () => ({
      stamp: 1 + dice.below(100),
      below: dice.below(100),
      sealed: dice.bytes(200),
    }),
    'token-create': () => ({ service: dice.pick(['user', 'key-usage', 'registration']) }),
    'token-delete': () => ({ scope: dice.pick(['user', 'all']) }),
    'quorum-set': () => ({ service: 'quorum', value: 1, approval: { data, signatures: [] } }),
    'mtls-register': () => ({ certificate: 'PEM' }),
    'mtls-deregister': () => ({ reference: 1 }),
    'mtls-enforce': () => ({ level: 'none', isMutual: dice.chance(0.5) }),
    generate: () => ({ keyId: other, kind: kind(), label: 'x' }),
    import: () => ({ keyId: other, material: dice.bytes(32), label: 'x' }),
    insert: () => ({ masked: mostlyFlipped(dice, corpus.masked) }),
    extract: () => ({ keyId }),
    'record-prepare': () => ({ keyId, change }),
    'record-apply': () => ({ masked: mostlyFlipped(dice, corpus.record) }),
    'record-extract': () => ({ keyId }),
    'object-classes': () => ({ ids: [keyId] }),
    'shares-find': () => ({ username: user.username, after: '', limit: 10 }),
    'record-unshare': () => ({
      masked: mostlyFlipped(dice, corpus.record),
      username: 'gone',
      revision: 3,
    }),
    'key-renew': () => ({ masked: flippedBytes(dice, corpus.record), revision: 1 + dice.below(4) }),
    discard: () => ({ keyId: other }),
    hide: () => ({ keyIds: [other] }),
    inventory: () => page,
    'cluster-key': () => ({ keyId }),
    random: () => ({ length: 1 + dice.below(1_024) }),
    encrypt: () => ({ keyId, aad, data }),
    decrypt: () => ({
      keyId,
      iv,
      aad,
      data: dice.chance(0.5) ? sealed : flippedBytes(dice, sealed),
    }),
    reencrypt: () => ({
      from: { keyId, iv, aad, data: sealed },
      to: { keyId: toKeyId, aad: data },
    }),
    'data-key': () => ({ keyId, aad, length: 32, withPlaintext: dice.chance(0.5) }),
  };
  return made[operation]?.() ?? keyFields(dice, operation, { corpus, keyId, other }) ?? {};
}

/** Like `validFields`, for the operations that users perform on keys. */
function keyFields(
  dice: Dice,
  operation: HsmOperation,
  of: { corpus: Corpus; keyId: string; other: string },
): Members | undefined {
  const { corpus, keyId, other } = of;
  const given = { [dice.pick(['sign', 'wrap', 'trusted', 'another'])]: dice.chance(0.5) };
  const key = { keyId: other, reference: '0x0000000000000001', label: 'x', given };
  const signing = { name: dice.pick(['rsa-pkcs', 'rsa-pkcs-pss', 'ecdsa', 'ed25519']) };
  const wrapping = { name: dice.pick(['aes-gcm', 'aes-no-pad', 'rsa-aes', 'rsa-pkcs']) };
  const signed = (): Members => {
    return { keyId, mechanism: signing, data: dice.bytes(32), digested: dice.chance(0.5) };
  };
  const type = dice.pick(['aes', 'generic-secret']);
  const made: { readonly [Op in HsmOperation]?: () => Members } = {
    'key-generate': () => ({ key, spec: { type, length: 32 }, isSession: dice.chance(0.01) }),
    'key-pair-generate': () => ({
      privateKey: key,
      publicKey: key,
      spec: { type: 'ec', curve: dice.pick(['secp256r1', 'ed25519']) },
    }),
    'key-import': () => ({ key, type: 'ec', der: dice.bytes(91) }),
    'key-unwrap': () => ({
      key,
      wrappingId: keyId,
      mechanism: wrapping,
      data: dice.bytes(64),
      kind: dice.pick(['aes', 'ec-private', 'rsa-private', 'generic-secret']),
    }),
    'key-keep': () => ({ fromId: keyId, keyId: other }),
    'key-wrap': () => ({ payloadId: keyId, wrappingId: keyId, mechanism: wrapping }),
    'key-find': () => ({
      filter: { attributes: { [dice.pick(['label', 'sign', 'modulus'])]: 'x' } },
      limit: 1 + dice.below(100),
      verbose: dice.chance(0.5),
    }),
    'key-destroyable': () => ({ keyId }),
    'key-export': () => ({ keyId }),
    'key-acceptable': () => ({ masked: mostlyFlipped(dice, corpus.masked) }),
    'key-drop': () => ({ keyId: other }),
    sign: signed,
    verify: () => ({ ...signed(), signature: dice.bytes(64) }),
  };
  // a signature's mechanism has a name here, and a number there
  const isNumbered = (operation === 'sign' || operation === 'verify') && dice.chance(0.5);
  return (
    (isNumbered ? undefined : made[operation]?.()) ??
    cryptoFields(dice, operation, { ...corpus.crypto, key })
  );
}

export type Frame = [number, unknown, unknown, unknown, unknown, unknown, ...unknown[]];

/**
 * Generates a request with a mutation in its fields or header, usually from a role that is allowed
 * to send it.
 */
export function mutant(dice: Dice, id: number, corpus: Corpus, sessions: Sessions): Frame {
  const operation = dice.weighed(OPERATIONS);
  const fields = validFields(dice, operation, corpus);
  const role = dice.chance(0.8) ? roleFor(dice, operation) : dice.pick(ROLES);
  const session = operation === 'logout' ? 0 : sessions[role];
  const frame: Frame = [id, TIMEOUT_MS, EPOCH, operation, session, fields];
  const wrong = (): Members => mutatedFields(dice, fields);
  dice.weighed<() => void>([
    [() => void (frame[5] = wrong()), 30],
    [() => void (frame[5] = mutatedFields(dice, wrong())), 5],
    [() => void (frame[5] = dice.chance(0.5) ? strangeValue(dice) : nested(dice.below(28))), 2],
    // the fields are valid but their values are useless: corrupted ciphertexts, wrong keys
    [() => undefined, 50],
    [() => void (frame[4] = dice.pick([0, -1, 2 ** 52, ...Object.values(sessions)])), 6],
    [() => void (frame[3] = otherOperation(dice)), 3],
    [() => void (frame[2] = dice.pick([-1, 0, 1, EPOCH - 1])), 3],
    [() => void (frame[1] = dice.pick([0, -1, 0.5, Number.NaN, 1e308])), 3],
    [() => void frame.push(dice.chance(0.5) ? 'request-id' : 'r'.repeat(64)), 3],
  ])();
  // the sessions of the corpus must stay logged in
  if (frame[3] === 'logout') frame[4] = 0;
  return frame;
}

function roleFor(dice: Dice, operation: HsmOperation): Role {
  const { roles } = HSM_OPERATIONS[operation];
  if (roles === 'anyone') return dice.pick(ROLES);
  const may = roles as readonly string[];
  if (may.includes('crypto-user')) return dice.pick(['alice', 'bob']);
  return may.includes('appliance-user') ? 'appliance' : 'admin';
}

const otherOperation = (dice: Dice): string =>
  dice.pick(['', '__proto__', 'constructor', 'toString', 'x'.repeat(9_000), 'encrypt', 'random']);

/**
 * Generates a frame with a correct length and an invalid body. A wrong length would only look like
 * a peer that stopped halfway.
 */
export function rawMutant(dice: Dice, corpus: Corpus): Buffer {
  const frame = mutant(dice, 0, corpus, NOBODY);
  const item = dice.weighed<() => unknown>([
    [() => frame.slice(0, dice.below(6)), 1],
    [() => [...frame, strangeValue(dice), 1], 1],
    [() => frame.map((part, at) => (at < 5 && dice.chance(0.3) ? strangeValue(dice) : part)), 2],
    [() => strangeValue(dice), 1],
    [() => frame, 5],
  ])();
  const right = encodeFrame(item).subarray(4);
  const body = dice.chance(0.9) ? mutatedBytes(dice, right) : dice.bytes(dice.below(60));
  const prefix = Buffer.alloc(4);
  prefix.writeUInt32BE(body.length);
  return Buffer.concat([prefix, body]);
}
