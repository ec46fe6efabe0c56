import { KeyspanError } from '../core/errors.js';
import type { FaultRules } from '../core/faults/fault-rules.js';
import { LIMITS } from '../core/limits.js';
import { SchemaError } from '../protocol/schema.js';
import {
  HSM_OPERATIONS,
  type HsmFields,
  type HsmOperation,
  type HsmResults,
} from '../protocol/hsm/frames.js';
import { audited, auditRefusal, type Handler } from './state/command-audit.js';
import { admit, type Session } from './authority/authority.js';
import * as data from './operations/cryptography/data-operations.js';
import { deriveKey } from './operations/cryptography/derive-operations.js';
import { decapsulateSecret, encapsulateSecret } from './operations/cryptography/encapsulation.js';
import { permitDirectUse } from './direct/permit.js';
import * as factors from './operations/users/factor-operations.js';
import * as joining from './operations/users/joining.js';
import * as keys from './operations/objects/key-operations.js';
import type { Machine } from './state/machine.js';
import * as travel from './operations/objects/key-transfer.js';
import { findKeys } from './operations/objects/key-search.js';
import * as objects from './operations/objects/object-operations.js';
import { addAnchor, removeAnchor, setLevel } from './authority/mtls-authority.js';
import { findObjects } from './operations/objects/object-search.js';
import * as p11 from './operations/cryptography/p11-operations.js';
import { PARTITION_HANDLERS } from './partitions/operations.js';
import * as quorum from './operations/quorum/quorum-operations.js';
import * as records from './operations/objects/record-operations.js';
import * as uses from './operations/cryptography/signature-operations.js';
import * as users from './operations/users/user-operations.js';
import * as vaults from './operations/cryptography/vault-operations.js';
import * as wraps from './operations/cryptography/wrap-operations.js';
import { applyUsers, extractUsers, restoreUsers } from './operations/users/user-table.js';
import { extractUser, insertUser } from './operations/users/user-transfer.js';

export interface OperationRequest {
  readonly operation: string;
  readonly epoch: number;
  /** 0 if the request has no session */
  readonly session: number;
  readonly fields: unknown;
  /** how much longer the caller will wait; work is not started after that */
  readonly timeoutMs: number;
}

type AnonymousHandler<Op extends HsmOperation> = (
  machine: Machine,
  fields: HsmFields<Op>,
  timeoutMs: number,
) => HsmResults[Op] | Promise<HsmResults[Op]>;
type SessionHandler<Op extends HsmOperation> = (
  machine: Machine,
  session: Session,
  fields: HsmFields<Op>,
  timeoutMs: number,
) => HsmResults[Op] | Promise<HsmResults[Op]>;

function info(machine: Machine): HsmResults['info'] {
  return {
    ...machine.hardware,
    keys: machine.keyCount,
    users: machine.users.size,
    sessions: machine.sessionCount,
    hotKeys: machine.phase === 'member' ? machine.member.keyring.hotSize : 0,
    epoch: machine.epoch,
    phase: machine.phase,
    direct: machine.directUses.count,
  };
}

function requireFaultRules(machine: Machine): FaultRules {
  if (machine.faults) return machine.faults;
  throw new KeyspanError('HsmPhase', 'this HSM was started without fault injection');
}

function addFault(machine: Machine, fields: HsmFields<'fault-add'>): HsmResults['fault-add'] {
  const faults = requireFaultRules(machine);
  if (faults.list().length >= LIMITS.faults_max) throw new KeyspanError('HsmBusy');
  return { id: faults.add(fields.rule) };
}

const listFaults = (machine: Machine): HsmResults['fault-list'] => ({
  faults: requireFaultRules(machine).list(),
});

function clearFaults(machine: Machine): HsmResults['fault-clear'] {
  requireFaultRules(machine).clear();
  return {};
}

/** Operations that need no login. */
const ANONYMOUS: { readonly [Op in HsmOperation]?: AnonymousHandler<Op> } = {
  info,
  'fault-add': addFault,
  'fault-list': listFaults,
  'fault-clear': clearFaults,
  identity: joining.identity,
  found: joining.found,
  'join-offer': joining.joinOffer,
  join: joining.join,
  rejoin: joining.rejoin,
  login: users.login,
  'mfa-challenge': factors.challenge,
  'user-list': users.listUsers,
  'login-list': users.listLogins,
  'token-list': quorum.listTokens,
  'quorum-values': quorum.listValues,
  'mtls-policy': quorum.readMtls,
};

const WITH_SESSION: { readonly [Op in HsmOperation]?: SessionHandler<Op> } = {
  handover: joining.handover,
  backup: joining.backup,
  'token-check': (machine, _, { repairsMounts }) => {
    if (repairsMounts) machine.partitions?.discardDamaged();
    const damage = [...machine.findDamage(), ...(machine.partitions?.findDamage() ?? [])];
    return { damage: damage.slice(0, LIMITS.check_keys_listed_max) };
  },
  'backup-keys': keys.backupKeys,
  leave: joining.leave,
  logout: users.logout,
  activate: users.activate,
  'user-create': users.createUser,
  'user-delete': users.deleteUser,
  'user-change-password': users.changePassword,
  'user-change-mfa': factors.changeMfa,
  'user-change-quorum': factors.changeQuorum,
  'user-extract': extractUser,
  'user-insert': insertUser,
  'users-extract': extractUsers,
  'users-apply': applyUsers,
  'users-restore': restoreUsers,
  'token-create': quorum.createToken,
  'token-delete': quorum.deleteTokens,
  'quorum-set': quorum.setValue,
  'mtls-register': quorum.changeMtls(addAnchor),
  'mtls-deregister': quorum.changeMtls(removeAnchor),
  'mtls-enforce': quorum.changeMtls(setLevel),
  generate: keys.generate,
  import: keys.importMaterial,
  insert: keys.insert,
  extract: keys.extract,
  discard: keys.discard,
  inventory: keys.inventory,
  'record-prepare': records.prepareRecord,
  'record-apply': records.applyRecord,
  'record-extract': records.extractRecord,
  'key-renew': records.renewKey,
  'cluster-key': keys.clusterKey,
  'store-seen': keys.storeSeen,
  'key-generate': objects.generateKey,
  'key-pair-generate': objects.generatePair,
  'key-import': objects.importPublic,
  'key-unwrap': wraps.unwrap,
  'key-keep': objects.keepSessionKey,
  'key-wrap': wraps.wrap,
  'key-find': findKeys,
  'key-destroyable': objects.checkDestroyable,
  'key-export': travel.exportKey,
  'key-acceptable': travel.checkAcceptable,
  'key-drop': objects.deleteSessionKey,
  'object-find': findObjects,
  'object-create': objects.createObject,
  'object-copy': objects.copyObject,
  'object-reveal': objects.revealObject,
  sign: uses.signData,
  verify: uses.verifyData,
  'direct-use': permitDirectUse,
  'p11-cipher': p11.cipherData,
  'p11-derive': deriveKey,
  digest: p11.digestData,
  'stream-open': p11.openStream,
  'stream-update': p11.updateStream,
  'stream-final': p11.finalStream,
  'stream-close': p11.closeStream,
  random: data.random,
  encrypt: data.encrypt,
  decrypt: data.decrypt,
  'data-key': data.dataKey,
  reencrypt: vaults.reencrypt,
  'key-agree': vaults.agree,
  'data-key-pair': vaults.dataKeyPair,
  'key-encapsulate': encapsulateSecret,
  'key-decapsulate': decapsulateSecret,
  ...PARTITION_HANDLERS,
};

type AnyAnonymousHandler = (machine: Machine, fields: unknown, timeoutMs: number) => unknown;

const OPERATIONS = Object.keys(HSM_OPERATIONS) as HsmOperation[];
const isOperation = (name: string): name is HsmOperation => Object.hasOwn(HSM_OPERATIONS, name);

/** Builds the handler of an operation. Only management commands are wrapped for audit logging. */
function createHandler(operation: HsmOperation): Handler {
  const open = ANONYMOUS[operation] as AnyAnonymousHandler | undefined;
  const work: Handler = open
    ? (machine, _session, fields, timeoutMs) => open(machine, fields, timeoutMs)
    : (WITH_SESSION[operation] as Handler);
  return audited(operation, work);
}

const HANDLERS = Object.fromEntries(
  OPERATIONS.map((name) => [name, createHandler(name)]),
) as Readonly<Record<HsmOperation, Handler>>;

/**
 * Runs an operation: checks that it is allowed, validates its fields, then calls the handler.
 * Returns the result or a promise of it.
 * @throws KeyspanError with a code that begins with `Hsm`
 */
export function perform(machine: Machine, request: OperationRequest): unknown {
  const { operation, timeoutMs } = request;
  if (!isOperation(operation)) throw new KeyspanError('HsmBadFrame', 'unknown operation');
  const session = machine.session(request.session);
  const { phase, epoch } = machine;
  const refusal = admit(operation, request.epoch, { phase, epoch, session });
  if (refusal) {
    const { fields } = request;
    auditRefusal(machine, { operation, session, fields, code: refusal.refuse });
    throw new KeyspanError(refusal.refuse, refusal.message);
  }
  const fields = readFields(operation, request.fields);
  if (HSM_OPERATIONS[operation].mutating) machine.raiseEpoch(request.epoch);
  return HANDLERS[operation](machine, session, fields, timeoutMs);
}

function readFields(operation: HsmOperation, fields: unknown): unknown {
  try {
    return HSM_OPERATIONS[operation].fields(fields);
  } catch (error) {
    if (!(error instanceof SchemaError)) throw error;
    throw new KeyspanError('HsmBadFrame', `${operation}: ${error.message}`);
  }
}
