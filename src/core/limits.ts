import { CLIENT_LIMITS } from './limits/clients.js';
import { CLUSTER_LIMITS } from './limits/cluster.js';
import { CONSOLE_LIMITS } from './limits/console.js';
import { ENDPOINT_LIMITS } from './limits/endpoints.js';
import { HSM_LIMITS } from './limits/hsm.js';
import { IAM_LIMITS } from './limits/iam.js';
import { KMS_LIMITS } from './limits/kms.js';
import { LOG_LIMITS } from './limits/logs.js';
import { MACHINE_LIMITS } from './limits/machines.js';
import { PKCS11_LIMITS } from './limits/pkcs11.js';
import { S3_LIMITS } from './limits/s3.js';
import { STORAGE_LIMITS } from './limits/storage.js';
import { VPC_LIMITS } from './limits/vpc.js';
import { WORK_LIMITS } from './limits/work.js';
import { readTimeoutFactor, SCALED_LIMITS } from './limits/timeouts.js';

/** For generated code, which must not depend on the environment of the build. */
export const UNSCALED_LIMITS = {
  ...CLIENT_LIMITS,
  ...CLUSTER_LIMITS,
  ...CONSOLE_LIMITS,
  ...ENDPOINT_LIMITS,
  ...HSM_LIMITS,
  ...IAM_LIMITS,
  ...KMS_LIMITS,
  ...LOG_LIMITS,
  ...MACHINE_LIMITS,
  ...PKCS11_LIMITS,
  ...S3_LIMITS,
  ...STORAGE_LIMITS,
  ...VPC_LIMITS,
  ...WORK_LIMITS,
} as const;

// commands and the daemon refuse an invalid factor, but importing the library must not fail
const factor = readTimeoutFactor() ?? 1;

/**
 * All of Keyspan's limits (src/ARCHITECTURE.md, "Promises"). The last part of each name is its
 * unit.
 */
export const LIMITS: typeof UNSCALED_LIMITS = {
  ...UNSCALED_LIMITS,
  ...Object.fromEntries(
    SCALED_LIMITS.map((name) => [name, Math.round(UNSCALED_LIMITS[name] * factor)]),
  ),
};
