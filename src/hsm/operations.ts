import { KeyspanError } from '../core/errors.js';
import { withKind } from '../core/errors/detail.js';
import type { FaultRules } from '../core/faults/fault-rules.js';
import { LIMITS } from '../core/limits.js';
import { requireHomeInPlace } from '../core/files/home-guard.js';
import { SchemaError } from '../protocol/schema.js';
import {
  HSM_OPERATIONS,
  type HsmFields,
  type HsmOperation,
  type HsmResults,
} from '../protocol/hsm/frames.js';
import { toError } from './authority/refusal.js';
import { audited, auditRefusal, type Handler } from './state/command-audit.js';
import { admit, type Session } from './authority/authority.js';
import * as data from './operations/cryptography/data-operations.js';
import { deriveKey } from './operations/cryptography/derive-operations.js';
import { decapsulateSecret, encapsulateSecret } from './operations/cryptography/encapsulation.js';
import { permitDirectUse } from './direct/permit.js';
import * as factors from './operations/users/factor-operations.js';
import * as joining from './operations/users/joining.js';
import * as keys from './operations/objects/key-operations.js';
import type { Hsm } from './state/hsm.js';
import * as travel from './operations/objects/key-transfer.js';
import { inventory } from './operations/objects/inventory.js';
import { findKeys, listOwnerless } from './operations/objects/key-search.js';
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
import { compareUsers } from './operations/users/user-comparison.js';

export interface OperationRequest {
  readonly operation: string;
  readonly epoch: number;
  /** 0 if the request has no session */
  readonly session: number;
  readonly fields: unknown;
  /** how much longer the caller will wait; work is not started after that */
  readonly timeoutMs: number;
}

/** Operations that need no login. */
type AnonymousOperation = {
  [Op in HsmOperation]: (typeof HSM_OPERATIONS)[Op]['roles'] extends 'anyone' ? Op : never;
}[HsmOperation];
type SessionOperation = Exclude<HsmOperation, AnonymousOperation>;

type AnonymousHandler<Op extends HsmOperation> = (
  hsm: Hsm,
  fields: HsmFields<Op>,
  timeoutMs: number,
) => HsmResults[Op] | Promise<HsmResults[Op]>;
type SessionHandler<Op extends HsmOperation> = (
  hsm: Hsm,
  session: Session,
  fields: HsmFields<Op>,
  timeoutMs: number,
) => HsmResults[Op] | Promise<HsmResults[Op]>;

function info(hsm: Hsm): HsmResults['info'] {
  return {
    ...hsm.hardware,
    keys: hsm.keyCount,
    users: hsm.users.size,
    lockedUsers: [...hsm.users.values()].flatMap(({ username, locked }) =>
      locked ? username : [],
    ),
    sessions: hsm.sessionCount,
    hotKeys: hsm.phase === 'member' ? hsm.member.keyring.hotSize : 0,
    epoch: hsm.epoch,
    phase: hsm.phase,
    direct: hsm.directUses.count,
  };
}

function requireFaultRules(hsm: Hsm): FaultRules {
  if (hsm.faults) return hsm.faults;
  throw new KeyspanError('HsmPhase', 'this HSM was started without fault injection');
}

function addFault(hsm: Hsm, fields: HsmFields<'fault-add'>): HsmResults['fault-add'] {
  const faults = requireFaultRules(hsm);
  if (faults.list().length >= LIMITS.faults_max) {
    const message = `an HSM holds at most ${LIMITS.faults_max} fault rules`;
    throw new KeyspanError('HsmBusy', message, withKind('hsm-full'));
  }
  return { id: faults.add(fields.rule) };
}

const listFaults = (hsm: Hsm): HsmResults['fault-list'] => ({
  faults: requireFaultRules(hsm).listAll(),
});

function clearFaults(hsm: Hsm, { test, id }: HsmFields<'fault-clear'>): HsmResults['fault-clear'] {
  if (id === undefined) requireFaultRules(hsm).clear(test);
  else requireFaultRules(hsm).remove(id);
  return {};
}

const ANONYMOUS: { readonly [Op in AnonymousOperation]: AnonymousHandler<Op> } = {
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

const WITH_SESSION: { readonly [Op in SessionOperation]: SessionHandler<Op> } = {
  handover: joining.handover,
  backup: joining.backup,
  'token-check': async (hsm, _, { repairsMounts, listsOwnerless }) => {
    if (repairsMounts) hsm.partitions?.discardDamaged();
    const damage = [...(await hsm.scanForDamage()), ...(hsm.partitions?.findDamage() ?? [])];
    return {
      damage: damage.slice(0, LIMITS.check_keys_listed_max),
      ...(listsOwnerless && { ownerless: listOwnerless(hsm) }),
    };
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
  'user-reset-failures': users.resetFailedLogins,
  'user-extract': extractUser,
  'user-insert': insertUser,
  'users-extract': extractUsers,
  'users-compare': compareUsers,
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
  hide: keys.hide,
  inventory,
  'record-prepare': records.prepareRecord,
  'record-apply': records.applyRecord,
  'record-extract': records.extractRecord,
  'shares-find': records.findShares,
  'record-unshare': records.dropShare,
  'key-renew': records.renewKey,
  'object-classes': objects.listClasses,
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

type AnyAnonymousHandler = (hsm: Hsm, fields: unknown, timeoutMs: number) => unknown;

const OPERATIONS = Object.keys(HSM_OPERATIONS) as HsmOperation[];
const isOperation = (name: string): name is HsmOperation => Object.hasOwn(HSM_OPERATIONS, name);
const isAnonymous = (operation: HsmOperation): operation is AnonymousOperation =>
  HSM_OPERATIONS[operation].roles === 'anyone';

/** Builds the handler of an operation. Only management commands are wrapped for audit logging. */
function createHandler(operation: HsmOperation): Handler {
  if (!isAnonymous(operation)) return audited(operation, WITH_SESSION[operation] as Handler);
  const handle = ANONYMOUS[operation] as AnyAnonymousHandler;
  return audited(operation, (hsm, _session, fields, timeoutMs) => handle(hsm, fields, timeoutMs));
}

const HANDLERS = Object.fromEntries(
  OPERATIONS.map((name) => [name, createHandler(name)]),
) as Readonly<Record<HsmOperation, Handler>>;

/**
 * Runs an operation: checks that it is allowed, validates its fields, then calls the handler.
 * Returns the result or a promise of it. A change is flushed to the disk first.
 * @throws KeyspanError with a code that begins with `Hsm`
 */
export function perform(hsm: Hsm, request: OperationRequest): unknown {
  const { operation, timeoutMs } = request;
  if (!isOperation(operation)) throw new KeyspanError('HsmBadFrame', 'unknown operation');
  const session = hsm.session(request.session);
  const { phase, epoch } = hsm;
  const refusal = admit(operation, request.epoch, { phase, epoch, session });
  if (refusal) {
    const { fields } = request;
    auditRefusal(hsm, { operation, session, fields, code: refusal.refuse });
    throw toError(refusal);
  }
  const fields = readFields(operation, request.fields);
  const { mutating } = HSM_OPERATIONS[operation];
  if (mutating) {
    requireHomeInPlace('HsmDeviceError');
    hsm.raiseEpoch(request.epoch);
  }
  const handle = (): unknown => HANDLERS[operation](hsm, session, fields, timeoutMs);
  const { flusher } = hsm.token;
  return mutating && flusher ? flusher.store(handle) : handle();
}

function readFields(operation: HsmOperation, fields: unknown): unknown {
  try {
    return HSM_OPERATIONS[operation].fields(fields);
  } catch (error) {
    if (!(error instanceof SchemaError)) throw error;
    throw new KeyspanError('HsmBadFrame', `${operation}: ${error.message}`);
  }
}
