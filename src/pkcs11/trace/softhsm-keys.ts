import { CKA } from '../../core/pkcs11.js';
import type { P11Attribute } from '../../protocol/p11/attributes.js';
import { nameClass, nameKeyType } from '../../protocol/p11/names.js';
import { describeText } from './describe-values.js';

/** The attributes of an object that help to explain a refusal. None is secret. */
export interface ObjectSummary {
  /** for messages, like `the CKK_AES CKO_SECRET_KEY "backup"` */
  readonly name: string;
  readonly objectClass: number | undefined;
  readonly keyType: number | undefined;
  readonly modulusBytes: number | undefined;
  /** whether the modulus begins with a zero byte, as in DER */
  readonly isModulusPadded: boolean;
  readonly allowedMechanisms: readonly number[];
  readonly isSensitive: boolean;
  readonly isExtractable: boolean;
  readonly isModifiable: boolean;
  readonly isTrusted: boolean;
  readonly needsTrustedWrapper: boolean;
  readonly needsContextLogin: boolean;
}

export function summarize(attributes: readonly P11Attribute[]): ObjectSummary {
  const values = new Map(attributes.map(({ type, value }) => [type, value ?? undefined]));
  const objectClass = values.get(CKA.CLASS) as number | undefined;
  const keyType = values.get(CKA.KEY_TYPE) as number | undefined;
  const label = values.get(CKA.LABEL) as Uint8Array | undefined;
  const modulus = values.get(CKA.MODULUS) as Uint8Array | undefined;
  const words = [
    keyType !== undefined && nameKeyType(keyType),
    objectClass === undefined ? 'object' : nameClass(objectClass),
    label?.length && JSON.stringify(describeText(label)),
  ];
  return {
    name: `the ${words.filter(Boolean).join(' ')}`,
    objectClass,
    keyType,
    modulusBytes: modulus && modulus.length - Math.max(0, modulus.findIndex(Boolean)),
    isModulusPadded: modulus?.[0] === 0,
    allowedMechanisms: (values.get(CKA.ALLOWED_MECHANISMS) as number[] | undefined) ?? [],
    isSensitive: values.get(CKA.SENSITIVE) === true,
    isExtractable: values.get(CKA.EXTRACTABLE) === true,
    isModifiable: values.get(CKA.MODIFIABLE) !== false,
    isTrusted: values.get(CKA.TRUSTED) === true,
    needsTrustedWrapper: values.get(CKA.WRAP_WITH_TRUSTED) === true,
    needsContextLogin: values.get(CKA.ALWAYS_AUTHENTICATE) === true,
  };
}
