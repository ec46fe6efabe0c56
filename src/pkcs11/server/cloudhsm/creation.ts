// Describes a call that creates objects, in the terms of CloudHSM's tables.
import { CKA, CKK } from '../../../core/pkcs11.js';
import type { ObjectClass } from '../../../protocol/hsm/objects.js';
import type { P11Attribute } from '../../../protocol/p11/attributes.js';
import type { P11CallName } from '../../../protocol/p11/calls.js';
import { MECHANISMS } from '../../../protocol/p11/mechanism-table.js';
import type { P11Mechanism } from '../../../protocol/p11/mechanism.js';
import { readObjectClass, Template } from '../template.js';
import { findKeyCategory, type KeyCategory, type TableName } from './attribute-tables.js';

/** One of the objects that a call creates. */
export interface NewObject {
  readonly call: Exclude<TableName, 'C_GetAttributeValue'>;
  readonly mechanism: P11Mechanism | undefined;
  /** the position of its template among the call's arguments */
  readonly at: number;
  readonly template: Template;
  readonly class: ObjectClass;
  /** undefined unless it is a key of a type that CloudHSM has */
  readonly kind: KeyCategory | undefined;
}

/** The table of each call that creates objects, and the positions of its templates. */
export const CREATING_CALLS: {
  readonly [N in P11CallName]?: readonly [NewObject['call'], ...number[]];
} = {
  C_CreateObject: ['C_CreateObject', 1],
  C_GenerateKey: ['C_GenerateKey', 2],
  C_GenerateKeyPair: ['C_GenerateKeyPair', 2, 3],
  C_UnwrapKey: ['C_UnwrapKey', 4],
  C_DeriveKey: ['C_DeriveKey', 3],
  C_DeriveKey2: ['C_DeriveKey', 3],
};

export const KEY_TYPES: Readonly<Record<number, string>> = {
  [CKK.EC]: 'ec',
  [CKK.RSA]: 'rsa',
  [CKK.AES]: 'aes',
  [CKK.DES3]: 'des3',
  [CKK.GENERIC_SECRET]: 'generic-secret',
};

/**
 * Lists the objects that a call would create. Its mechanism must be one that can create them.
 * @throws P11Failure for a malformed template, or one that lacks a required class
 */
export function listNewObjects(name: P11CallName, args: readonly unknown[]): NewObject[] {
  const [call, ...positions] = CREATING_CALLS[name] ?? [];
  if (!call) return [];
  const mechanism = call === 'C_CreateObject' ? undefined : (args[1] as P11Mechanism);
  const family = mechanism && MECHANISMS.get(mechanism.type)?.family;
  return positions.map((at, i) => {
    const template = new Template(args[at] as P11Attribute[]);
    const describe = (of: ObjectClass, type: string | undefined): NewObject => {
      return { call, mechanism, at, template, class: of, kind: findKeyCategory(of, type) };
    };
    if (call === 'C_GenerateKey') return describe('secret-key', family);
    if (call === 'C_GenerateKeyPair') return describe(i ? 'private-key' : 'public-key', family);
    return describe(readObjectClass(template), KEY_TYPES[template.number(CKA.KEY_TYPE) ?? -1]);
  });
}

/**
 * The library's defaults that the template needs, because they differ from an HSM's. Only generated
 * secret keys can sign and verify by default, and certificates are token objects.
 */
export function listDefaults({ call, class: of, template }: NewObject): P11Attribute[] {
  const isUnusable = of === 'secret-key' && call !== 'C_GenerateKey';
  const defaults = [
    ...(of === 'certificate' ? [{ type: CKA.TOKEN, value: true }] : []),
    ...(isUnusable ? [CKA.SIGN, CKA.VERIFY].map((type) => ({ type, value: false })) : []),
  ];
  return defaults.filter(({ type }) => !template.has(type));
}
