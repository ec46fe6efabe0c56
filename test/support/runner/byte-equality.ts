import { expect } from 'vitest';

/**
 * Lets `toEqual` compare byte arrays in one step. Vitest otherwise treats each byte as a property
 * of an object, and takes seconds for 200 KB.
 */
function haveSameBytes(one: unknown, other: unknown): boolean | undefined {
  if (!(one instanceof Uint8Array && other instanceof Uint8Array)) return undefined;
  // leave arrays of different classes to Vitest
  if (Object.getPrototypeOf(one) !== Object.getPrototypeOf(other)) return undefined;
  return Buffer.compare(one, other) === 0;
}

const added = Symbol.for('keyspan.byte-equality');
// test files that share a process share its matchers
if (!(added in globalThis)) {
  Object.defineProperty(globalThis, added, { value: true });
  expect.addEqualityTesters([haveSameBytes]);
}
