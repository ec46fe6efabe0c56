import { LIMITS } from '../../core/limits.js';
import { strictObject, toFlag, toNumber } from '../../protocol/file-schemas.js';
import { anything, mapOf, number, optional } from '../../protocol/schema.js';
import * as types from '../setting-types.js';
import type { Setting } from '../setting.js';

function requestQuotas(given: unknown): boolean | Record<string, number> {
  const value = toFlag(given);
  if (typeof value === 'boolean') return value;
  const rates = Object.entries(mapOf(anything)(value));
  return mapOf(number)(Object.fromEntries(rates.map(([action, rate]) => [action, toNumber(rate)])));
}

/** The settings under `kms:`. The daemon checks the names of the actions in `requestQuotas`. */
export const KMS_SETTINGS = {
  /** How long a change to a key policy or alias takes to become effective, by default 0. */
  consistencyDelayMs: { type: types.integer(0, LIMITS.kms_consistency_delay_max_ms) },
  /**
   * How long KMS returns `NotFoundException` for a key after you create it, by default 0. Keys from
   * a seed are available at once.
   */
  newKeyDelayMs: { type: types.integer(0, LIMITS.kms_consistency_delay_max_ms) },
  /**
   * `true` throttles requests at AWS's quotas. A map such as `{ Decrypt: 3 }` sets the requests per
   * second for the listed actions. Other actions keep AWS's quotas.
   */
  requestQuotas: { type: { schema: requestQuotas } },
};

const kmsSettings = strictObject({
  consistencyDelayMs: optional(KMS_SETTINGS.consistencyDelayMs.type.schema),
  newKeyDelayMs: optional(KMS_SETTINGS.newKeyDelayMs.type.schema),
  requestQuotas: optional(KMS_SETTINGS.requestQuotas.type.schema),
});

export const KMS_AND_S3_SETTINGS = {
  // KMS
  checkPrincipals: {
    type: types.boolean,
    default: false,
    flag: '--check-principals',
    help: "enforce all of AWS's rules about IAM users and roles, including missing ones",
  },
  /**
   * How long it takes for a grant to start or stop working after you create, retire or revoke it.
   * To use a new grant sooner, pass its grant token.
   */
  grantDelayMs: { type: types.integer(0, LIMITS.kms_grant_delay_max_ms), default: 0 },
  /** The root certificates for [attestation documents](docs/guides/kms.md#nitro-enclaves). */
  attestationRoots: { type: types.path, default: 'attestation-root.pem' },
  kms: { type: { schema: kmsSettings, kind: 'map' }, default: {} },

  // S3
  /**
   * The folder for the objects' encrypted data, by default `objects` in the home. Each installation
   * has its own subfolder.
   */
  s3Directory: { type: types.path },
  s3RequireTls: {
    type: types.boolean,
    default: false,
    flag: '--s3-require-tls',
    help: 'refuse SSE-KMS and SSE-C over plain HTTP, as AWS does',
  },
} as const satisfies Record<string, Setting>;
