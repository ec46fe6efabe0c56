import type { ErrorCode } from '../../core/errors.js';
import { tryOr } from '../../core/fallback.js';
import { isHsmKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { printable } from '../../core/text/printable-text.js';
import { accept, int, object, oneOf, optional, text, type Schema, type Infer } from '../schema.js';
import type { HsmRole } from './frames.js';

/**
 * The audit log of one HSM (AWS CloudHSM User Guide, "Interpreting HSM audit logs"): one line of
 * JSON for each management command. Anyone who can read the home directory can read it.
 */
export const HSM_AUDIT_VERSION = 1;

/** The categories of commands (User Guide, "Command type"). */
const COMMAND_TYPES = { CN_MGMT_CMD: 0x0, CN_CERT_AUTH_CMD: 0x9 } as const;
export type CommandType = keyof typeof COMMAND_TYPES;

/** The types of entries, by their additional fields (User Guide, "Log type"). */
const LOG_TYPES = {
  MINIMAL_LOG_ENTRY: 0,
  MGMT_KEY_DETAILS_LOG: 1,
  MGMT_USER_DETAILS_LOG: 2,
} as const;

/** The operation codes that HSMs write. Parsers need a number for each. */
export const OPCODES = {
  CN_INIT_TOKEN: 0x1,
  CN_CREATE_USER: 0x3,
  CN_CREATE_CO: 0x4,
  CN_CHANGE_PSWD: 0x9,
  CN_LOGIN: 0xd,
  CN_LOGOUT: 0xe,
  CN_SHARE_OBJECT: 0x12,
  CN_GENERATE_KEY: 0x17,
  CN_GENERATE_KEY_PAIR: 0x19,
  CN_WRAP_KEY: 0x1a,
  CN_UNWRAP_KEY: 0x1b,
  CN_GEN_PSWD_ENC_KEY: 0x1d,
  CN_INIT_DONE: 0x95,
  CN_DESTROY_OBJECT: 0x11,
  CN_DELETE_USER: 0xa1,
  CN_EXTRACT_MASKED_OBJECT_USER: 0xf0,
  CN_INSERT_MASKED_OBJECT_USER: 0xf1,
  CN_CREATE_APPLIANCE_USER: 0xfc,
  END_MARKER_OPCODE: 0xffff,
  // the guide gives no numbers for these, so they are Keyspan's own
  CN_APPROVE_TOKEN: 0x1001,
  CN_BACKUP_BEGIN: 0x1002,
  CN_BACKUP_END: 0x1003,
  CN_CERT_AUTH_REMOVE_CERT: 0x1004,
  CN_CERT_AUTH_STORE_CERT: 0x1005,
  CN_CLOSE_SESSION: 0x1006,
  CN_CREATE_OBJECT: 0x1007,
  CN_DELETE_TOKEN: 0x1008,
  CN_DERIVE_KEY: 0x1009,
  CN_GEN_KEY_ENC_KEY: 0x100a,
  CN_GET_TOKEN: 0x100b,
  CN_MODIFY_OBJECT: 0x100c,
  CN_RESTORE_BEGIN: 0x100d,
  CN_RESTORE_END: 0x100e,
  CN_SET_M_VALUE: 0x100f,
  CN_SET_POLICY: 0x1010,
  CN_TOMBSTONE_OBJECT: 0x1011,
} as const;
export type Opcode = keyof typeof OPCODES;

const USER_TYPES = {
  CN_CRYPTO_USER: 1,
  CN_CRYPTO_OFFICER: 2,
  CN_APPLIANCE_USER: 5,
  CN_CRYPTO_PRE_OFFICER: 6,
} as const;
export type UserType = keyof typeof USER_TYPES;

export const USER_TYPE_BY_ROLE: Readonly<Record<HsmRole, UserType>> = {
  'crypto-user': 'CN_CRYPTO_USER',
  admin: 'CN_CRYPTO_OFFICER',
  'appliance-user': 'CN_APPLIANCE_USER',
  'unactivated-admin': 'CN_CRYPTO_PRE_OFFICER',
};

const listNames = <T extends object>(table: T): (keyof T & string)[] =>
  Object.keys(table) as (keyof T & string)[];
const nameIn = <T extends object>(table: T): Schema<keyof T & string> => oneOf(...listNames(table));

const counter = int({ min: 0 });

/** A line of the file. */
export const hsmAuditEntry = object({
  version: oneOf(HSM_AUDIT_VERSION),
  /** microseconds since 1970 */
  usecs: counter,
  /** 0 for an HSM's first entry, then incremented */
  sequence: counter,
  /** counts the HSM's restarts */
  reboot: counter,
  commandType: nameIn(COMMAND_TYPES),
  opcode: nameIn(OPCODES),
  /** 0 if there is no session */
  session: counter,
  response: text({ max: 256 }),
  logType: nameIn(LOG_TYPES),
  userName: optional(text({ max: LIMITS.hsm_user_name_max_chars })),
  userType: optional(nameIn(USER_TYPES)),
  /** the id of the HSM key, in place of a real HSM's key handle */
  key: optional(text({ max: 64 })),
});
export type HsmAuditEntry = Infer<typeof hsmAuditEntry>;

/** Parses a line. Undefined when it is damaged. */
export function readAuditLine(line: string): HsmAuditEntry | undefined {
  return tryOr(() => accept(hsmAuditEntry, JSON.parse(line)), undefined);
}

const NO_SUCH_USER = "user isn't initialized or user with this name doesn't exist";

/** The response field of an entry, with the guide's error numbers, or 1 for all other errors. */
export function auditResponse(code?: ErrorCode): string {
  if (code === undefined) return '0:HSM Return: SUCCESS';
  if (code === 'HsmUserNotFound') return `157:HSM Error: ${NO_SUCH_USER}`;
  if (code === 'HsmCredentialsRefused') return '163:HSM Error: RET_USER_LOGIN_FAILURE';
  return `1:HSM Error: ${code}`;
}

const hex = (value: number): string => `0x${value.toString(16)}`;
const padded = (value: number, digits: number): string => String(value).padStart(digits, '0');

/** `12/19/17 21:01:17.140812`, in UTC */
function formatTime(usecs: number): string {
  const at = new Date(Math.floor(usecs / 1_000));
  const two = (value: number): string => padded(value, 2);
  const day = [at.getUTCMonth() + 1, at.getUTCDate(), at.getUTCFullYear() % 100].map(two);
  const time = [at.getUTCHours(), at.getUTCMinutes(), at.getUTCSeconds()].map(two);
  return `${day.join('/')} ${time.join(':')}.${padded(usecs % 1_000_000, 6)}`;
}

/** The number in the first 12 digits of a key's id, or 0 if a refused command named no valid id. */
const toKeyHandle = (key: string): number =>
  isHsmKeyId(key) ? Number.parseInt(key.slice(0, 12), 16) : 0;

/**
 * Formats an entry like CloudWatch Logs (AWS CloudHSM User Guide, "Interpreting HSM audit logs").
 */
export function formatAuditEntry(entry: HsmAuditEntry): string {
  const { commandType, opcode, logType, userName, userType, key } = entry;
  const lines = [
    `Time: ${formatTime(entry.usecs)}, usecs:${entry.usecs}`,
    `Sequence No : ${hex(entry.sequence)}`,
    `Reboot counter : ${hex(entry.reboot)}`,
    `Command Type(hex) : ${commandType} (${hex(COMMAND_TYPES[commandType])})`,
    `Opcode : ${opcode} (${hex(OPCODES[opcode])})`,
    `Session Handle : ${hex(entry.session)}`,
    `Response : ${printable(entry.response)}`,
    `Log type : ${logType} (${LOG_TYPES[logType]})`,
  ];
  if (userName !== undefined) lines.push(`User Name : ${printable(userName)}`);
  if (userType !== undefined) lines.push(`User Type : ${userType} (${USER_TYPES[userType]})`);
  if (key !== undefined) {
    lines.push(`Priv/Secret Key Handle : ${toKeyHandle(key)}`, 'Public Key Handle : 0');
  }
  return lines.join('\n');
}
