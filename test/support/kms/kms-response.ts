import { expect } from 'vitest';
import { KMS_SCHEMAS, type KmsAction } from '../../../src/protocol/aws/kms.js';
import { parseStructure, getPlan } from '../../../src/aws/codecs/parser.js';
import type { Fields, Shape } from '../../../src/protocol/aws/shapes.js';

/** Checks the fields of a KMS result, and their types, against the table of responses. */
export function expectValidResponse(action: KmsAction, response: object): void {
  const members: Fields = KMS_SCHEMAS[action].response;
  expect(unknownFields({ kind: 'structure', members }, response, action)).toEqual([]);
  parseStructure(getPlan(members), withoutLegacySpec(response), 'cbor');
}

/** AWS repeats KeySpec in CustomerMasterKeySpec, even for newer specs that its model lacks. */
function withoutLegacySpec<T>(value: T): T {
  if (typeof value !== 'object' || value === null || ArrayBuffer.isView(value)) return value;
  if (Array.isArray(value)) return value.map(withoutLegacySpec) as T;
  const members = Object.entries(value).map(
    ([name, field]) => [name, withoutLegacySpec(field)] as const,
  );
  const { CustomerMasterKeySpec: old, KeySpec, ...rest } = Object.fromEntries(members);
  expect(old).toBe(KeySpec);
  return { ...rest, ...(KeySpec && { KeySpec }) } as T;
}

function unknownFields(shape: Shape, value: unknown, at: string): string[] {
  if (shape.kind === 'list') {
    return (value as unknown[]).flatMap((item) => unknownFields(shape.of, item, `${at}[]`));
  }
  if (shape.kind !== 'structure') return [];
  return Object.entries(value as object).flatMap(([name, field]) => {
    const known = shape.members[name];
    if (!known) return [`${at}.${name}`];
    return field === undefined ? [] : unknownFields(known, field, `${at}.${name}`);
  });
}
