import { LIMITS } from '../../../core/limits.js';
import {
  bytes,
  int,
  list,
  object,
  oneOf,
  optional,
  text,
  type Infer,
} from '../../../protocol/schema.js';
import { decodeValue, encodeValue } from '../../../store/value.js';

/** The stored record of a tenant. It contains secrets, so it is encrypted as a whole. */
const VERSION = 2;

const credential = object({
  id: text({ max: 30 }),
  /** the secret access key, UTF-8 encoded */
  secret: bytes({ min: 43, max: 64 }),
  /** simulated time in milliseconds since 1970 */
  createdAt: int({ min: 0 }),
});

const record = object({
  v: oneOf(1, VERSION),
  /** the id of the user's cluster; absent for the default cluster */
  cluster: optional(text({ max: 64 })),
  /** the crypto-user whose keys the tenant uses */
  user: text({ max: LIMITS.hsm_user_name_max_chars }),
  /** absent for the crypto-user that `up` creates, whose password is stored elsewhere */
  password: optional(bytes({ max: LIMITS.hsm_password_max_chars * 4 })),
  /** JSON */
  policy: optional(text({ max: LIMITS.xks_policy_max_chars })),
  credentials: list(credential, { min: 1, max: LIMITS.xks_credentials_max }),
});

export type TenantCredential = Infer<typeof credential>;
export type TenantRecord = Omit<Infer<typeof record>, 'v'>;

export const encodeTenant = (tenant: TenantRecord): Uint8Array => encodeValue(VERSION, tenant);

/** @throws StoreCorrupt */
export const decodeTenant = (value: Uint8Array): TenantRecord => decodeValue(value, record);
