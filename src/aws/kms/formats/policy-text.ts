type Json = string | readonly Json[] | JsonObject;
interface JsonObject {
  readonly [name: string]: Json;
}

/**
 * Formats a policy like AWS formats its default policies, because users save, edit and compare the
 * text.
 */
export const formatPolicy = (document: Json): string => format(document, '');

function format(value: Json, indent: string): string {
  if (typeof value === 'string') return JSON.stringify(value);
  if (Array.isArray(value)) {
    return `[ ${(value as readonly Json[]).map((one) => format(one, indent)).join(', ')} ]`;
  }
  const inner = `${indent}  `;
  const fields = Object.entries(value as JsonObject).map(
    ([name, one]) => `${inner}${JSON.stringify(name)} : ${format(one, inner)}`,
  );
  return `{\n${fields.join(',\n')}\n${indent}}`;
}
