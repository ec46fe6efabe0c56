import { KeyspanError } from '../../../core/errors.js';
import { isMaskingKeyId, type MaskingKeyId } from '../../../core/ids.js';
import { CKA, CKK, CKM, CKO } from '../../../core/pkcs11.js';
import { destroyPair } from '../cryptography/p256-pair.js';
import type { NativeTemplate } from '../cryptoki.js';
import { AES_KEY_GEN } from '../mechanism.js';
import { findObjects, OWN_KEY_PREFIX, readAttributes, tryReadAttributes } from '../objects.js';
import { allowedMechanisms, withAes256Length } from '../template.js';
import type { Handle, Token } from '../token.js';
import { createJoinKey, unwrapWith, wrapFor, type JoinKey } from './masking-transport.js';

/**
 * The keys that wrap other keys in transit (src/hsm/DESIGN.md, "Masking"). None can both wrap and
 * decrypt.
 */
export interface MaskingKeys {
  readonly id: MaskingKeyId;
  /** trusted; AES key wrap with padding only */
  readonly wrap: Handle;
  /** AES-GCM only */
  readonly seal: Handle;
  /** AES-CMAC only */
  readonly auth: Handle;
}

/** The three keys, each wrapped for one receiver. */
export interface WrappedMaskingKeys {
  readonly wrap: Uint8Array;
  readonly seal: Uint8Array;
  readonly auth: Uint8Array;
}

const ROLES = ['wrap', 'seal', 'auth'] as const;
type Role = (typeof ROLES)[number];
type RoleHandles = Record<Role, Handle>;

/** The usage attributes that are true. */
const USES: Record<Role, readonly number[]> = {
  wrap: [CKA.WRAP, CKA.UNWRAP],
  seal: [CKA.ENCRYPT, CKA.DECRYPT],
  auth: [CKA.SIGN, CKA.VERIFY],
};
const MECHANISMS: Record<Role, Buffer> = {
  wrap: allowedMechanisms(CKM.AES_KEY_WRAP_PAD),
  seal: allowedMechanisms(CKM.AES_GCM),
  auth: allowedMechanisms(CKM.AES_CMAC),
};
const ALL_USES = [...Object.values(USES).flat(), CKA.DERIVE];

/**
 * Generates a cluster's masking keys. It logs in the officer and then the user, which destroys the
 * user's private session objects, so call it before the HSM goes into service.
 */
export function createMaskingKeys(
  token: Token,
  pins: { soPin: Uint8Array; userPin: Uint8Array },
  id: MaskingKeyId,
): MaskingKeys {
  token.loginOfficer(pins.soPin);
  const made = forEachRole(token, (role) =>
    token.generateKey(AES_KEY_GEN, withAes256Length(maskTemplate(role, id))),
  );
  return persist(token, { made, userPin: pins.userPin, id });
}

/** Starts joining. The officer stays logged in. */
export function beginJoin(token: Token, soPin: Uint8Array): JoinKey {
  token.loginOfficer(soPin);
  return createJoinKey(token);
}

/**
 * Stores the masking keys that a member wrapped for `joinKey`, and logs the user in. The join key
 * is destroyed, even after an error.
 * @throws KeyspanError HsmDataInvalid when a key was wrapped for another join key
 */
export function finishJoin(
  token: Token,
  joinKey: JoinKey,
  wrapped: WrappedMaskingKeys,
  userPin: Uint8Array,
  id: MaskingKeyId,
): MaskingKeys {
  let made: RoleHandles;
  try {
    made = forEachRole(token, (role) => unwrapMask(token, joinKey, wrapped[role], { role, id }));
  } finally {
    abandonJoin(token, joinKey);
  }
  return persist(token, { made, userPin, id });
}

/** Destroys the join key. */
export const abandonJoin = (token: Token, joinKey: JoinKey): void => destroyPair(token, joinKey);

/**
 * Finds the masking keys on the token; the user must be logged in. Returns `undefined` unless all
 * three exist with the same id.
 * @throws KeyspanError HsmDeviceError if there are several sets, or one with wrong attributes
 */
export function findMaskingKeys(token: Token): MaskingKeys | undefined {
  const whole = [...listSets(token)].filter(([, set]) => ROLES.every((role) => set[role]));
  if (whole.length > 1) {
    throw new KeyspanError('HsmDeviceError', 'the token holds several sets of masking keys');
  }
  const [only] = whole;
  if (!only) return undefined;
  const [id, set] = only;
  const handles = set as RoleHandles;
  for (const role of ROLES) verifyMask(token, role, handles[role]);
  return { id, ...handles };
}

/**
 * Wraps the masking keys for a joining HSM or a backup. The caller has verified the public key.
 * @throws KeyspanError the errors of `wrapFor`
 */
export function wrapForJoiner(
  token: Token,
  keys: MaskingKeys,
  publicKey: Uint8Array,
): WrappedMaskingKeys {
  const wrapped = wrapFor(token, publicKey, [keys.wrap, keys.seal, keys.auth]);
  const [wrap, seal, auth] = wrapped as [Uint8Array, Uint8Array, Uint8Array];
  return { wrap, seal, auth };
}

/**
 * The template of a masking key that the officer creates: a public session object. CKA_TRUSTED can
 * be set only here.
 */
function maskTemplate(role: Role, id: MaskingKeyId): NativeTemplate {
  const uses = ALL_USES.map((type) => ({ type, value: USES[role].includes(type) }));
  return [
    { type: CKA.CLASS, value: CKO.SECRET_KEY },
    { type: CKA.KEY_TYPE, value: CKK.AES },
    { type: CKA.TOKEN, value: false },
    { type: CKA.PRIVATE, value: false },
    { type: CKA.SENSITIVE, value: true },
    // so that it can be wrapped for a joining HSM, whose key is verified first
    { type: CKA.EXTRACTABLE, value: true },
    { type: CKA.TRUSTED, value: role === 'wrap' },
    { type: CKA.ALLOWED_MECHANISMS, value: MECHANISMS[role] },
    { type: CKA.LABEL, value: `mask-${role}` },
    { type: CKA.ID, value: Buffer.from(formatMaskName(role, id)) },
    ...uses,
  ];
}

/** Creates all three objects, or none. */
function forEachRole(token: Token, make: (role: Role) => Handle): RoleHandles {
  const made: Partial<RoleHandles> = {};
  try {
    for (const role of ROLES) made[role] = make(role);
    return made as RoleHandles;
  } catch (error) {
    for (const handle of Object.values(made)) token.destroy(handle);
    throw error;
  }
}

/**
 * Logs the user in and copies the officer's public session objects to private token objects. Public
 * token objects would be stored in plaintext. CKA_TRUSTED and the allowed mechanisms survive the
 * copy.
 */
function persist(
  token: Token,
  from: { made: RoleHandles; userPin: Uint8Array; id: MaskingKeyId },
): MaskingKeys {
  try {
    token.loginUser(from.userPin);
    destroyPartialSets(token);
    const copies = forEachRole(token, (role) =>
      token.copy(from.made[role], [
        { type: CKA.TOKEN, value: true },
        { type: CKA.PRIVATE, value: true },
      ]),
    );
    return { id: from.id, ...copies };
  } finally {
    for (const role of ROLES) token.destroy(from.made[role]);
  }
}

/** Destroys all masking keys on the token, including damaged ones that still have their name. */
export function destroyMaskingKeys(token: Token): void {
  for (const set of listSets(token).values()) {
    for (const handle of Object.values(set)) token.destroy(handle);
  }
}

/** A process that was killed while copying leaves a partial set, which nobody has used yet. */
function destroyPartialSets(token: Token): void {
  for (const set of listSets(token).values()) {
    if (ROLES.every((role) => set[role])) continue;
    for (const handle of Object.values(set)) token.destroy(handle);
  }
}

/**
 * Searches by attributes that are stored in plaintext, because one damaged object makes any search
 * by private attributes fail. Users' keys are excluded because they have CKA_WRAP_WITH_TRUSTED set.
 */
function listSets(token: Token): Map<MaskingKeyId, Partial<RoleHandles>> {
  const sets = new Map<MaskingKeyId, Partial<RoleHandles>>();
  const template = [
    { type: CKA.CLASS, value: CKO.SECRET_KEY },
    { type: CKA.TOKEN, value: true },
    { type: CKA.WRAP_WITH_TRUSTED, value: false },
  ];
  for (const handle of findObjects(token, template)) {
    const [id] = tryReadAttributes(token, handle, [CKA.ID]) ?? [];
    // a user's key may have the same label, but never this id
    const named = parseMaskName(id?.toString('latin1') ?? '');
    if (named) sets.set(named.id, { ...sets.get(named.id), [named.role]: handle });
  }
  return sets;
}

const formatMaskName = (role: Role, id: string): string => `${OWN_KEY_PREFIX}mask-${role}:${id}`;

function parseMaskName(name: string): { role: Role; id: MaskingKeyId } | undefined {
  for (const role of ROLES) {
    const prefix = formatMaskName(role, '');
    const id = name.slice(prefix.length);
    if (name.startsWith(prefix) && isMaskingKeyId(id)) return { role, id };
  }
  return undefined;
}

/** Checks the attributes that `maskTemplate` sets. */
function verifyMask(token: Token, role: Role, handle: Handle): void {
  const types = [CKA.TRUSTED, CKA.PRIVATE, CKA.SENSITIVE, CKA.ALLOWED_MECHANISMS, ...ALL_USES];
  const [trusted, isPrivate, sensitive, mechanisms, ...uses] = readAttributes(token, handle, types);
  const isTrue = (value: Buffer | undefined): boolean => value?.[0] === 1;
  const isValid =
    isTrue(trusted) === (role === 'wrap') &&
    isTrue(isPrivate) &&
    isTrue(sensitive) &&
    mechanisms?.equals(MECHANISMS[role]) === true &&
    ALL_USES.every((type, at) => isTrue(uses[at]) === USES[role].includes(type));
  if (!isValid) throw new KeyspanError('HsmDeviceError', `mask-${role} has wrong attributes`);
}

function unwrapMask(
  token: Token,
  joinKey: JoinKey,
  blob: Uint8Array,
  as: { role: Role; id: MaskingKeyId },
): Handle {
  try {
    return unwrapWith(token, joinKey, blob, maskTemplate(as.role, as.id));
  } catch (cause) {
    throw new KeyspanError('HsmDataInvalid', `mask-${as.role} cannot be unwrapped`, { cause });
  }
}
