import { KeyspanError, isErrorCode, type ErrorCode } from '../../core/errors.js';
import { accept } from '../../protocol/schema.js';
import {
  USER_TYPE_BY_ROLE,
  auditResponse,
  type CommandType,
  type Opcode,
} from '../../protocol/hsm/audit.js';
import {
  HSM_OPERATIONS,
  type HsmFields,
  type HsmOperation,
  type HsmResults,
  type HsmRole,
} from '../../protocol/hsm/frames.js';
import type { RecordChange } from '../../protocol/hsm/key-frames.js';
import type { AuditEvent } from './audit-log.js';
import type { Session } from '../authority/authority.js';
import { isSecretKey } from '../authority/key-authority.js';
import { findHeld } from './held-keys.js';
import type { Hsm } from './hsm.js';
import { decodeKeyRecord, decodeMaskedRecordBody, splitMasked } from '../authority/records.js';

/**
 * The management commands of an HSM and their entries in the audit log (AWS CloudHSM User Guide,
 * "HSM audit log reference"). Cryptographic and read-only operations are not audited.
 */
interface AuditItem {
  readonly opcode: Opcode;
  readonly commandType?: CommandType;
  readonly user?: { readonly name: string; readonly role: HsmRole | undefined };
  readonly key?: string | undefined;
}

/** A command, and its result if it succeeded. */
interface Command<Op extends HsmOperation> {
  readonly hsm: Hsm;
  readonly session: Session | undefined;
  readonly fields: HsmFields<Op>;
  readonly result: HsmResults[Op] | undefined;
}

/**
 * For each command, a function that returns its audit entries. If the command failed, only the
 * first entry is written.
 */
type Rules = {
  readonly [Op in HsmOperation]?: (command: Command<Op>) => readonly AuditItem[];
};

const RULES: Rules = {
  found: ({ fields: { appUser, admin } }) => [
    { opcode: 'CN_INIT_TOKEN' },
    { opcode: 'CN_GEN_PSWD_ENC_KEY' },
    {
      opcode: 'CN_CREATE_APPLIANCE_USER',
      user: { name: appUser.username, role: 'appliance-user' },
    },
    { opcode: 'CN_INIT_DONE' },
    { opcode: 'CN_GEN_KEY_ENC_KEY' },
    { opcode: 'CN_CREATE_CO', user: { name: admin.username, role: 'unactivated-admin' } },
  ],
  'join-offer': () => [{ opcode: 'CN_RESTORE_BEGIN' }],
  join: () => [
    { opcode: 'CN_CERT_AUTH_STORE_CERT', commandType: 'CN_CERT_AUTH_CMD' },
    { opcode: 'CN_RESTORE_END' },
  ],
  rejoin: () => [{ opcode: 'CN_RESTORE_END' }],
  handover: () => [{ opcode: 'CN_BACKUP_BEGIN' }, { opcode: 'CN_BACKUP_END' }],
  backup: () => [{ opcode: 'CN_BACKUP_BEGIN' }, { opcode: 'CN_BACKUP_END' }],
  leave: () => [{ opcode: 'END_MARKER_OPCODE' }],
  login: ({ hsm, fields: { username }, result }) => [
    {
      opcode: 'CN_LOGIN',
      user: { name: username, role: result?.role ?? hsm.user(username)?.role },
    },
  ],
  logout: ({ session }) => [{ opcode: 'CN_LOGOUT', ...sessionUser(session) }],
  activate: ({ session }) => [{ opcode: 'CN_CHANGE_PSWD', ...sessionUser(session) }],
  'user-create': ({ fields: { username, role } }) => [
    {
      opcode: creationOpcode(role),
      user: { name: username, role },
    },
  ],
  'user-delete': ({ fields: { username, role } }) => [
    { opcode: 'CN_DELETE_USER', user: { name: username, role } },
  ],
  'user-change-password': ({ fields: { username, role } }) => [
    { opcode: 'CN_CHANGE_PSWD', user: { name: username, role } },
  ],
  // CloudHSM logs a change of the second factor as a change of the password
  'user-change-mfa': ({ fields: { username, role } }) => [
    { opcode: 'CN_CHANGE_PSWD', user: { name: username, role } },
  ],
  'user-change-quorum': ({ session }) => [{ opcode: 'CN_CHANGE_PSWD', ...sessionUser(session) }],
  'user-extract': ({ fields: { username, role } }) => [
    { opcode: 'CN_EXTRACT_MASKED_OBJECT_USER', user: { name: username, role } },
  ],
  'user-insert': ({ result }) => [
    {
      opcode: result?.role === 'admin' ? 'CN_CREATE_CO' : 'CN_CREATE_USER',
      ...(result && { user: { name: result.username, role: result.role } }),
    },
  ],
  // logged like direct changes
  'users-apply': ({ result }) =>
    (result?.changes ?? []).map(({ username: name, role, what }) => ({
      opcode: what === 'created' ? creationOpcode(role) : USER_OPCODES[what],
      user: { name, role },
    })),
  'users-restore': ({ hsm, fields, result }) =>
    (result && !fields.dryRun ? result.users : []).flatMap((name) => {
      const role = hsm.user(name)?.role;
      return role ? { opcode: creationOpcode(role), user: { name, role } } : [];
    }),
  'token-create': ({ session }) => [{ opcode: 'CN_GET_TOKEN', ...sessionUser(session) }],
  'token-delete': ({ session }) => [{ opcode: 'CN_DELETE_TOKEN', ...sessionUser(session) }],
  'quorum-set': ({ session }) => [{ opcode: 'CN_SET_M_VALUE', ...sessionUser(session) }],
  'mtls-register': ({ session }) => [
    { opcode: 'CN_CERT_AUTH_STORE_CERT', commandType: 'CN_CERT_AUTH_CMD', ...sessionUser(session) },
  ],
  'mtls-deregister': ({ session }) => [
    {
      opcode: 'CN_CERT_AUTH_REMOVE_CERT',
      commandType: 'CN_CERT_AUTH_CMD',
      ...sessionUser(session),
    },
  ],
  'mtls-enforce': ({ session }) => [{ opcode: 'CN_SET_POLICY', ...sessionUser(session) }],
  generate: ({ fields: { kind, keyId: key } }) => [
    { opcode: kind === 'cluster-key' ? 'CN_GENERATE_KEY_PAIR' : 'CN_GENERATE_KEY', key },
  ],
  import: ({ fields: { keyId: key } }) => [{ opcode: 'CN_CREATE_OBJECT', key }],
  insert: ({ result }) => [{ opcode: 'CN_INSERT_MASKED_OBJECT_USER', key: result?.keyId }],
  extract: ({ fields }) => [{ opcode: 'CN_EXTRACT_MASKED_OBJECT_USER', key: fields.keyId }],
  discard: ({ fields }) => [{ opcode: 'CN_TOMBSTONE_OBJECT', key: fields.keyId }],
  'record-prepare': ({ fields: { change, keyId: key } }) => [
    { opcode: opcodeForChange(change), key },
  ],
  'record-apply': ({ fields, result }) => [
    { opcode: 'CN_MODIFY_OBJECT', key: result && readRecordKeyId(fields.masked) },
  ],
  'key-generate': ({ fields }) => [{ opcode: 'CN_GENERATE_KEY', key: fields.key.keyId }],
  'key-pair-generate': ({ fields }) => [
    { opcode: 'CN_GENERATE_KEY_PAIR', key: fields.privateKey.keyId },
  ],
  'key-import': ({ fields }) => [{ opcode: 'CN_CREATE_OBJECT', key: fields.key.keyId }],
  'key-unwrap': ({ fields }) => [{ opcode: 'CN_UNWRAP_KEY', key: fields.key.keyId }],
  'p11-derive': ({ fields }) => [{ opcode: 'CN_DERIVE_KEY', key: fields.key.keyId }],
  'key-keep': ({ fields }) => [{ opcode: 'CN_MODIFY_OBJECT', key: fields.keyId }],
  'key-wrap': ({ fields }) => [{ opcode: 'CN_WRAP_KEY', key: fields.payloadId }],
  'key-export': ({ fields }) => [{ opcode: 'CN_EXTRACT_MASKED_OBJECT_USER', key: fields.keyId }],
  'key-drop': ({ fields }) => [{ opcode: 'CN_DESTROY_OBJECT', key: fields.keyId }],
  'object-create': ({ fields }) => [{ opcode: 'CN_CREATE_OBJECT', key: fields.key.keyId }],
  'object-copy': ({ fields }) => [{ opcode: 'CN_CREATE_OBJECT', key: fields.key.keyId }],
  // exporting a key is logged like wrapping it; reading other objects is not logged
  'object-reveal': ({ hsm, session, fields: { keyId: key } }) => {
    const held = hsm.phase === 'member' ? findHeld(hsm, session, key) : undefined;
    const object = held?.record.object;
    return object && !isSecretKey(object) ? [] : [{ opcode: 'CN_WRAP_KEY', key }];
  },
  // the cluster's TLS key, for the daemon
  'cluster-key': ({ fields }) => [{ opcode: 'CN_WRAP_KEY', key: fields.keyId }],
};

const creationOpcode = (role: HsmRole): Opcode =>
  role === 'admin' ? 'CN_CREATE_CO' : 'CN_CREATE_USER';
const USER_OPCODES = { changed: 'CN_CHANGE_PSWD', deleted: 'CN_DELETE_USER' } as const;

const sessionUser = (session: Session | undefined): Pick<AuditItem, 'user'> =>
  session ? { user: { name: session.username, role: session.role } } : {};

const opcodeForChange = ({ share, unshare }: RecordChange): Opcode =>
  share || unshare ? 'CN_SHARE_OBJECT' : 'CN_MODIFY_OBJECT';

/** Reads the key id from a record that was already authenticated. */
const readRecordKeyId = (masked: Uint8Array): string =>
  decodeKeyRecord(decodeMaskedRecordBody(splitMasked(masked).body).record).id;

function toAuditEvent(item: AuditItem, session: number, response: string): AuditEvent {
  const { opcode, commandType = 'CN_MGMT_CMD', user, key } = item;
  const rest = { commandType, opcode, session, response };
  if (user) {
    const userType = user.role && USER_TYPE_BY_ROLE[user.role];
    const named = { userName: user.name, ...(userType && { userType }) };
    return { ...rest, logType: 'MGMT_USER_DETAILS_LOG', ...named };
  }
  if (key === undefined) return { ...rest, logType: 'MINIMAL_LOG_ENTRY' };
  return { ...rest, logType: 'MGMT_KEY_DETAILS_LOG', key };
}

/** Handles an operation. `session` is defined whenever the operation requires a role. */
export type Handler = (
  hsm: Hsm,
  session: Session | undefined,
  fields: unknown,
  timeoutMs: number,
) => unknown;

type AnyRule = (command: {
  hsm: Hsm;
  session: Session | undefined;
  fields: unknown;
  result: unknown;
}) => readonly AuditItem[];

/**
 * Wraps the handler of a management command so that it writes its audit entries before returning.
 * Other handlers are returned unchanged.
 */
export function audited(operation: HsmOperation, handler: Handler): Handler {
  const rule = RULES[operation] as AnyRule | undefined;
  if (!rule) return handler;
  return (hsm, session, fields, timeoutMs) => {
    const { audit } = hsm;
    if (!audit) return handler(hsm, session, fields, timeoutMs);
    const succeeded = (result: unknown): unknown => {
      const handle = session?.id ?? sessionIn(result);
      const item = rule({ hsm, session, fields, result });
      if (item.length > 0)
        audit.write(item.map((one) => toAuditEvent(one, handle, auditResponse())));
      return result;
    };
    const failed = (error: unknown): never => {
      const [item] = rule({ hsm, session, fields, result: undefined });
      if (item) audit.write([toAuditEvent(item, session?.id ?? 0, responseTo(item, error))]);
      throw error;
    };
    let result: unknown;
    try {
      result = handler(hsm, session, fields, timeoutMs);
    } catch (error) {
      return failed(error);
    }
    return result instanceof Promise ? result.then(succeeded, failed) : succeeded(result);
  };
}

/** The session id in the result of a login, or 0. */
function sessionIn(result: unknown): number {
  const { session } = result as Partial<HsmResults['login']>;
  return session ?? 0;
}

/**
 * The audit log distinguishes unknown users from wrong passwords, although the response to the
 * client does not.
 */
function responseTo({ opcode, user }: AuditItem, error: unknown): string {
  const code = getErrorCode(error);
  const unknown = opcode === 'CN_LOGIN' && user?.role === undefined;
  return auditResponse(unknown && code === 'HsmCredentialsRefused' ? 'HsmUserNotFound' : code);
}

const getErrorCode = (error: unknown): ErrorCode =>
  error instanceof KeyspanError && isErrorCode(error.code) ? error.code : 'HsmDeviceError';

/** Logs a refused management command, unless its fields are invalid. */
export function auditRefusal(
  hsm: Hsm,
  command: {
    readonly operation: HsmOperation;
    readonly session: Session | undefined;
    /** not validated yet */
    readonly fields: unknown;
    readonly code: ErrorCode;
  },
): void {
  const { operation, session, code } = command;
  const rule = RULES[operation] as AnyRule | undefined;
  if (!rule || !hsm.audit) return;
  const fields = accept<unknown>(HSM_OPERATIONS[operation].fields, command.fields);
  if (fields === undefined) return;
  const [item] = rule({ hsm, session, fields, result: undefined });
  if (item) hsm.audit.write([toAuditEvent(item, session?.id ?? 0, auditResponse(code))]);
}

/** Logs the users who approved the next command of this session. */
export function auditApprovals(
  hsm: Hsm,
  session: Session,
  users: readonly { readonly username: string; readonly role: HsmRole }[],
): void {
  const item = users.map(({ username: name, role }): AuditItem => ({
    opcode: 'CN_APPROVE_TOKEN',
    user: { name, role },
  }));
  hsm.audit?.write(item.map((one) => toAuditEvent(one, session.id, auditResponse())));
}

/** Logs the end of a session whose connection closed without a logout. */
export function auditClosedSession(hsm: Hsm, session: Session): void {
  const item: AuditItem = { opcode: 'CN_CLOSE_SESSION', ...sessionUser(session) };
  hsm.audit?.write([toAuditEvent(item, session.id, auditResponse())]);
}
