import { isKmsAction, KMS_SCHEMAS } from './kms.js';

/** Whether a KMS request may generate an RSA key, which can take seconds. */
export const isSlow = (action: string, params: unknown): boolean =>
  isKmsAction(action) &&
  KMS_SCHEMAS[action].isSlow === true &&
  Object.values(params ?? {}).some((value) => typeof value === 'string' && /^RSA_\d/.test(value));
