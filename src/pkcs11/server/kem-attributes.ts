// Reads CKA_ENCAPSULATE, CKA_DECAPSULATE and their nested templates, which are stored as `extra`.
import { encodeExtra, encodeNested } from '../../cluster/objects/attribute-values.js';
import { KEM_USES } from '../../protocol/hsm/kem-uses.js';
import type { KeyObject } from '../../protocol/hsm/key-frames.js';
import { attributeKind, type P11Attribute, type P11Value } from '../../protocol/p11/attributes.js';
import { nameAttribute } from '../../protocol/p11/names.js';
import { fail } from './failure.js';

interface Values {
  value(type: number): P11Value;
  flag(type: number): boolean | undefined;
}

/**
 * @param type one of `KEM_ATTRIBUTES`
 * @returns what to add to the object's `extra`
 * @throws P11Failure if this object cannot have the value
 */
export function readKemAttribute(
  template: Values,
  type: number,
  { class: of, type: keyType }: Pick<KeyObject, 'class' | 'type'>,
): Record<string, Uint8Array> {
  const isNested = attributeKind(type) === 'templates';
  const use = Object.values(KEM_USES).find((one) => one.class === of);
  if (type === use?.template) return { [type]: encodeNested(readNested(template.value(type))) };
  if (type === use?.cka && keyType !== 'ml-kem' && template.flag(type))
    throw fail('TEMPLATE_INCONSISTENT', `only ML-KEM keys can have ${nameAttribute(type)}`);
  if (type === use?.cka) return { [type]: encodeExtra(template.flag(type)) };
  // like the other uses, it may be false on any object
  if (!isNested && !template.flag(type)) return {};
  const reason = `a ${of.replace('-', ' ')} cannot have ${nameAttribute(type)}`;
  throw fail(isNested ? 'ATTRIBUTE_TYPE_INVALID' : 'TEMPLATE_INCONSISTENT', reason);
}

function readNested(value: P11Value): readonly P11Attribute[] {
  if (!Array.isArray(value))
    throw fail('ATTRIBUTE_VALUE_INVALID', 'a nested template must be an array of attributes');
  const attributes = value as readonly P11Attribute[];
  const wrong = attributes.find(
    (one) => one.value === undefined || attributeKind(one.type) === 'templates',
  );
  if (!wrong) return attributes;
  throw fail('ATTRIBUTE_VALUE_INVALID', `${nameAttribute(wrong.type)} cannot be nested like this`);
}
