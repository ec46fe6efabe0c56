import { CKA } from '../../core/pkcs11.js';
import { attributeLength, type P11Attribute } from '../../protocol/p11/attributes.js';
import type { P11Mechanism } from '../../protocol/p11/mechanism.js';
import type { TokenCall } from './token-session.js';

/** The bytes that a session object holds, by attribute type. */
export type ObjectSize = ReadonlyMap<number, number>;

export const countBytes = (size: ObjectSize | undefined): number =>
  [...(size?.values() ?? [])].reduce((sum, bytes) => sum + bytes, 0);

function measureAttribute({ value }: P11Attribute): number {
  const nested: readonly unknown[] = Array.isArray(value) ? value : [];
  return nested.reduce<number>(
    (sum, one) => sum + (typeof one === 'object' ? measureAttribute(one as P11Attribute) : 0),
    attributeLength(value),
  );
}

/** The most that a call can put into a key's value without naming it in the template. */
function measureKeyInput({ call, args }: TokenCall, template: readonly P11Attribute[]): number {
  if (call === 'C_UnwrapKey') return (args[3] as Uint8Array | null)?.length ?? 0;
  const length = template.findLast(({ type }) => type === CKA.VALUE_LEN)?.value;
  if (call === 'C_GenerateKey') return typeof length === 'number' ? length : 0;
  const parameter = call.startsWith('C_DeriveKey') && (args[1] as P11Mechanism | null)?.parameter;
  return parameter && 'data' in parameter ? (parameter.data?.length ?? 0) : 0;
}

/**
 * Estimates the sizes of the objects that a call creates or changes, one for each of its templates.
 * SoftHSM2 cannot tell them.
 * @param original the size of the object that the call copies or changes
 */
export function measureObjects(request: TokenCall, original: ObjectSize | undefined): ObjectSize[] {
  const templates = request.args.filter((arg) => Array.isArray(arg)) as P11Attribute[][];
  return templates.map((template) => {
    const size = new Map(original);
    for (const attribute of template) size.set(attribute.type, measureAttribute(attribute));
    const input = measureKeyInput(request, template);
    return input > 0 ? size.set(CKA.VALUE, input) : size;
  });
}
