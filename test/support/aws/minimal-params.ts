import type { Field, Fields } from '../../../src/protocol/aws/shapes.js';
import { KMS_ACTIONS, type KmsAction } from '../../../src/protocol/aws/kms.js';

/** The pattern of region fields, which need a real region name as their value. */
const REGION_PATTERN = '^([a-z]+-){2,3}\\d+$';

/** A minimal valid value for a field of this shape. Blobs are bytes. */
export function minimalValue(shape: Field): unknown {
  switch (shape.kind) {
    case 'string':
      if (shape.pattern?.text === REGION_PATTERN) return 'eu-central-1';
      return shape.values?.[0] ?? 'a'.repeat(Math.max(shape.min ?? 0, 1));
    case 'blob':
      return Buffer.of(1);
    case 'list':
      return [minimalValue(shape.of)];
    case 'structure':
      return minimalFields(shape.members);
    case 'map':
      return new Map();
    case 'boolean':
      return false;
    case 'integer':
      return shape.min ?? 1;
    case 'timestamp':
      return 1_900_000_000;
  }
}

/** Minimal values for the required fields. */
const minimalFields = (members: Fields): Record<string, unknown> =>
  Object.fromEntries(
    Object.entries<Field>(members)
      .filter(([, shape]) => shape.required)
      .map(([name, shape]) => [name, minimalValue(shape)]),
  );

/** The required parameters of an action, with values that pass schema validation. */
export const minimalParams = (action: KmsAction): Record<string, unknown> =>
  minimalFields(KMS_ACTIONS[action]);
