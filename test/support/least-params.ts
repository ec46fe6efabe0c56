import type { Member, Members } from '../../src/protocol/aws/shapes.js';
import { KMS_ACTIONS, type KmsAction } from '../../src/protocol/aws/kms.js';

/** The pattern of region fields, which need a real region name as their value. */
const REGION_PATTERN = '^([a-z]+-){2,3}\\d+$';

/** A minimal valid value for a field of this shape. Blobs are bytes. */
export function leastValue(shape: Member): unknown {
  switch (shape.kind) {
    case 'string':
      if (shape.pattern?.text === REGION_PATTERN) return 'eu-central-1';
      return shape.values?.[0] ?? 'a'.repeat(Math.max(shape.min ?? 0, 1));
    case 'blob':
      return Buffer.of(1);
    case 'list':
      return [leastValue(shape.of)];
    case 'structure':
      return leastMembers(shape.members);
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
const leastMembers = (members: Members): Record<string, unknown> =>
  Object.fromEntries(
    Object.entries<Member>(members)
      .filter(([, shape]) => shape.required)
      .map(([name, shape]) => [name, leastValue(shape)]),
  );

/** The required parameters of an action, with values that pass schema validation. */
export const leastParams = (action: KmsAction): Record<string, unknown> =>
  leastMembers(KMS_ACTIONS[action]);
