import type * as sdk from '@aws-sdk/client-kms';
import { expect, test } from 'vitest';
import {
  isSilent,
  KMS_ACTIONS,
  KMS_SCHEMAS,
  type KmsAction,
  type KmsAnswer,
} from '../../../src/protocol/aws/kms.js';
import type { Shape } from '../../../src/protocol/aws/shapes.js';

/** What AWS's SDK returns for an action. */
type SdkAnswer<A extends KmsAction> = (typeof sdk)[`${A}Command`] extends new (
  ...args: never[]
) => { resolveMiddleware(...args: never[]): (args: never) => Promise<{ output: infer Output }> }
  ? Omit<Output, '$metadata'>
  : never;

/**
 * A type with all fields required, and with timestamps as on the wire. CustomerMasterKeySpec, the
 * older name of KeySpec, also gets the newer values, although the SDK's type lacks them.
 */
type Full<T> = T extends Date
  ? number
  : T extends Uint8Array
    ? Uint8Array
    : T extends string | number | boolean
      ? T
      : T extends readonly (infer Item)[]
        ? Full<Item>[]
        : {
            -readonly [K in keyof T]-?: K extends 'CustomerMasterKeySpec'
              ? sdk.KeySpec
              : Full<NonNullable<T[K]>>;
          };

type IsSame<A, B> = [A, B] extends [B, A] ? true : false;

/**
 * The actions whose response types differ from the SDK's. If there are any, the constant below
 * fails to type-check.
 */
type Different = {
  [A in KmsAction as IsSame<Full<KmsAnswer<A>>, Full<SdkAnswer<A>>> extends true ? never : A]: A;
};
const different: Different = {};

test("responses have the same fields and types as in AWS's SDK", () => {
  expect(different).toEqual({});
});

test('actions without a result have no response fields', () => {
  const silent = Object.keys(KMS_ACTIONS).filter(isSilent) as KmsAction[];
  expect(silent.flatMap((action) => Object.keys(KMS_SCHEMAS[action].response))).toEqual([]);
});

test('blobs occur only at the top level of a response, where the client converts them', () => {
  const hasBlob = (shape: Shape): boolean =>
    shape.kind === 'blob' ||
    (shape.kind === 'list' && hasBlob(shape.of)) ||
    (shape.kind === 'structure' && Object.values(shape.members).some(hasBlob));
  const nested = Object.values(KMS_SCHEMAS)
    .flatMap(({ response }) => Object.entries<Shape>(response))
    .filter(([, shape]) => shape.kind !== 'blob' && hasBlob(shape));
  expect(nested).toEqual([]);
});
