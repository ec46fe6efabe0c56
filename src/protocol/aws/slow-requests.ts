import type { KmsAction } from './kms.js';

const GENERATING: ReadonlySet<string> = new Set<KmsAction>([
  'CreateKey',
  'GenerateDataKeyPair',
  'GenerateDataKeyPairWithoutPlaintext',
  'GetParametersForImport',
]);

/** Whether a KMS request may generate an RSA key, which can take seconds. */
export const isSlow = (action: string, params: unknown): boolean =>
  GENERATING.has(action) &&
  Object.values(params ?? {}).some((value) => typeof value === 'string' && /^RSA_\d/.test(value));
