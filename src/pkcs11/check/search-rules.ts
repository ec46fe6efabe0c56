// Finds the searches that give other keys on CloudHSM, because a template left out a flag.
import { asBuffer } from '../../core/bytes.js';
import { CKA } from '../../core/pkcs11.js';
import type { Breach } from '../../protocol/rules/cloudhsm-rules.js';
import { FLAGS, hasFlag, withFlag } from '../../protocol/hsm/objects.js';
import type { P11Value } from '../../protocol/p11/attributes.js';
import type { Profile } from '../../protocol/p11/mechanism-table.js';
import { nameAttribute } from '../../protocol/p11/names.js';
import { findColumn, getCell } from '../server/cloudhsm/attribute-tables.js';
import { KEY_TYPES, type NewObject } from '../server/cloudhsm/creation.js';
import { flagNamed, getDefaultFlags, readObjectClass, type Template } from '../server/template.js';
import type { ObjectKind } from './object-rules.js';

/** What a search can match in a key that was created during the check. It has no secret. */
export interface SearchableKey extends ObjectKind {
  readonly values: ReadonlyMap<number, string>;
  /** its flags, in the token that has answered and on CloudHSM; absent if it has no such flag */
  readonly here: ReadonlyMap<number, boolean>;
  readonly there: ReadonlyMap<number, boolean>;
}

const SELECTING = [CKA.LABEL, CKA.ID, CKA.VALUE_LEN, CKA.MODULUS_BITS, CKA.EC_PARAMS, CKA.MODULUS];

const SOFTHSM_KEY = { MODIFIABLE: true, COPYABLE: true, DESTROYABLE: true, DERIVE: false };
const SOFTHSM_PUBLIC = { ENCRYPT: true, VERIFY: true, WRAP: true, TRUSTED: false };
const SOFTHSM_HIDDEN = {
  PRIVATE: true,
  DECRYPT: true,
  SIGN: true,
  UNWRAP: true,
  SENSITIVE: false,
  EXTRACTABLE: false,
  WRAP_WITH_TRUSTED: false,
};
const SOFTHSM_DEFAULTS: Readonly<Record<string, { readonly [N in keyof typeof CKA]?: boolean }>> = {
  'public-key': { ...SOFTHSM_KEY, ...SOFTHSM_PUBLIC, PRIVATE: false, VERIFY_RECOVER: true },
  'private-key': {
    ...SOFTHSM_KEY,
    ...SOFTHSM_HIDDEN,
    SIGN_RECOVER: true,
    ALWAYS_AUTHENTICATE: false,
  },
  'secret-key': { ...SOFTHSM_KEY, ...SOFTHSM_PUBLIC, ...SOFTHSM_HIDDEN },
};

const FLAG_TYPES: ReadonlySet<number> = new Set([
  ...Object.values(FLAGS).map(({ cka }) => cka),
  CKA.COPYABLE,
  CKA.SIGN_RECOVER,
  CKA.VERIFY_RECOVER,
  CKA.ALWAYS_AUTHENTICATE,
]);

const toText = (value: P11Value): string =>
  value instanceof Uint8Array ? asBuffer(value).toString('base64') : JSON.stringify(value ?? '');

const readText = (template: Template, type: number): string =>
  template.value(type) === null ? '' : toText(template.value(type));

const nameType = ({ kind = 'generic' }: ObjectKind): string =>
  kind.replace(/-.*/, '').replace('generic', 'generic-secret').replace('mldsa', 'ml-dsa');

function listOwnFlags(object: NewObject, profile: Profile): Map<number, boolean> {
  const { class: of, call, template } = object;
  const plain = getDefaultFlags(of, nameType(object));
  const flags = new Map<number, boolean>();
  for (const [name, value] of Object.entries(SOFTHSM_DEFAULTS[of] ?? {})) {
    const type = CKA[name as keyof typeof CKA];
    const flag = flagNamed(type);
    const usual = profile === 'softhsm' ? value : flag !== undefined && plain.has(flag);
    flags.set(type, template.flag(type) ?? usual);
  }
  const isLocal = call.startsWith('C_Generate');
  flags.set(CKA.LOCAL, isLocal).set(CKA.TOKEN, template.flag(CKA.TOKEN) ?? false);
  if (of === 'public-key') return flags;
  flags.set(CKA.ALWAYS_SENSITIVE, isLocal && flags.get(CKA.SENSITIVE) === true);
  return flags.set(CKA.NEVER_EXTRACTABLE, isLocal && flags.get(CKA.EXTRACTABLE) === false);
}

/**
 * @param flags those that CloudHSM would give the key, if it were generated
 * @param token `real` has the key's flags if they were read. Otherwise they follow from `profile`
 */
export function describeKey(
  object: NewObject,
  flags: number,
  token: { readonly profile: Profile; readonly real: SearchableKey['here'] },
): SearchableKey {
  const { class: of, kind, template } = object;
  const here = token.real.size > 0 ? token.real : listOwnFlags(object, token.profile);
  const isLocal = object.call.startsWith('C_Generate');
  let actual = withFlag(flags, 'token', here.get(CKA.TOKEN) === true);
  for (const name of isLocal ? [] : (['local', 'always-sensitive', 'never-extractable'] as const)) {
    actual = withFlag(actual, name, false);
  }
  const there = new Map<number, boolean>();
  for (const type of FLAG_TYPES) {
    const name = flagNamed(type);
    if (isReadable(object, type)) there.set(type, name !== undefined && hasFlag(actual, name));
  }
  const values = new Map<number, string>([CKA.LABEL, CKA.ID].map((type) => [type, '']));
  for (const type of SELECTING) if (template.has(type)) values.set(type, readText(template, type));
  return { class: of, kind, values, here, there };
}

function isReadable({ kind }: ObjectKind, type: number): boolean {
  const column = findColumn('C_GetAttributeValue', kind);
  return column !== undefined && getCell(column, type) === 'allowed';
}

/** A value that the key's template did not have, such as a generated modulus, may match. */
function maySelect(search: Template, type: number, key: SearchableKey): boolean {
  if (type === CKA.CLASS) return readObjectClass(search) === key.class;
  if (type === CKA.KEY_TYPE) return KEY_TYPES[search.number(type) ?? -1] === nameType(key);
  const value = key.values.get(type);
  return value === undefined ? isReadable(key, type) : value === readText(search, type);
}

/** @throws P11Failure for a malformed search */
export function checkDefaultsInSearch(search: Template, keys: Iterable<SearchableKey>): Breach[] {
  const flags = [...search.types].filter((type) => FLAG_TYPES.has(type));
  const others = [...search.types].filter((type) => !FLAG_TYPES.has(type));
  if (flags.every((type) => type === CKA.TOKEN)) return [];
  const differing = new Set<number>();
  for (const key of keys) {
    const isFoundWith = (own: SearchableKey['here']): boolean =>
      flags.every((type) => own.get(type) === search.flag(type));
    if (isFoundWith(key.here) === isFoundWith(key.there)) continue;
    if (!others.every((type) => maySelect(search, type, key))) continue;
    for (const type of flags) if (key.here.get(type) !== key.there.get(type)) differing.add(type);
  }
  return [...differing].map((type) => ({
    rule: 'default-search',
    subject: `a search by ${nameAttribute(type)}=${search.flag(type)}`,
  }));
}
