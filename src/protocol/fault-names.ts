import { KeyspanError } from '../core/errors.js';
import { findSimilarName } from '../core/text/similar-name.js';
import { HSM_OPERATIONS, type HsmOperation } from './hsm/frames.js';
import { hasNamedMechanism } from './hsm/signature-frames.js';
import { involvesRsa } from './hsm/vault-frames.js';

/** The name by which `fault add --operation` knows a request. It tells some kinds apart. */
export function nameForFaults(operation: string, fields: unknown): string {
  if (operation === 'reencrypt' && involvesRsa(fields)) return 'reencrypt-any';
  if (operation !== 'sign' && operation !== 'verify') return operation;
  return `${hasNamedMechanism(fields) ? 'key' : 'p11'}-${operation}`;
}

const FAULT_OPERATIONS: readonly string[] = [
  ...Object.keys(HSM_OPERATIONS).filter((name) => name !== 'sign' && name !== 'verify'),
  ...'key-sign key-verify p11-sign p11-verify reencrypt-any'.split(' '),
];

/** The daemon sends these by itself too, to copy keys and to keep its sessions. */
const ALSO_UPKEEP: ReadonlySet<string> = new Set(['insert', 'extract', 'object-find', 'logout']);
/** The daemon sends these as the appliance user, but only for an application. */
const RELAYED = /^(?:directory-|partition-(?:call|upload|download|direct)$)/;

/** Whether an HSM gets an operation, as faults name it, only because a client has asked. */
export function isForClient(name: string): boolean {
  if (RELAYED.test(name) || !Object.hasOwn(HSM_OPERATIONS, name)) return true;
  const { roles } = HSM_OPERATIONS[name as HsmOperation];
  const needsUser = roles !== 'anyone' && roles.some((role) => role !== 'appliance-user');
  return needsUser && !ALSO_UPKEEP.has(name);
}

/** The steps of the daemon's work after which faults can be injected. */
export const STEPS = [
  // creating a key; discarding copies of abandoned and deleted keys
  'create.intended',
  'create.made',
  'create.spread',
  'bury.discarded',
  // changing a key's record
  'change.prepared',
  'change.committed',
  'change.spread',
  // changing users: on the active HSMs, in the store, on the others
  'users.changed',
  'users.kept',
  'users.spread',
  // starting an HSM
  'rise.entered',
  'catch-up.examined',
  'catch-up.copied',
  // adding or removing an HSM
  'leave.proved',
  'member.committed',
  'member.adopted',
  'member.erased',
  // creating a backup
  'backup.begun',
  'backup.written',
  // managing a custom key store
  'key-store.created',
  'key-store.connecting',
  'key-store.secret',
  'key-store.opened',
  'key-store.connected',
  'key-store.disconnected',
  'key-store.deleted',
  // replicating a KMS key, and promoting a replica to primary
  'replication.prepared',
  'replication.committed',
  'primary.prepared',
  'primary.committed',
  // importing key material into a KMS key, and destroying expired material
  'import.done',
  'expiry.begun',
  'expiry.done',
  // deleting a KMS key in batches, and rotating a key
  'removal.begun',
  'removal.portion',
  'removal.done',
  'rotation.done',
  // changing a token of the `softhsm` profile
  'partition.copied',
  'partition.committed',
  // writing an S3 object or part, and ending a multipart upload
  'object.written',
  'object.committed',
  'upload.completing',
  'upload.ended',
] as const;

/** @throws KeyspanError KeyspanUsage, which lists all names only for `help` */
export function requireOperation(place: string, name: string): void {
  const isStep = place === 'daemon';
  const known: readonly string[] = isStep ? STEPS : FAULT_OPERATIONS;
  if (name === '*' || known.includes(name)) return;
  if (name === 'help') {
    throw new KeyspanError('KeyspanUsage', `--operation takes one of: ${known.join(', ')}`);
  }
  const similar = findSimilarName(name, known);
  const guess = similar === undefined ? '' : ` Did you mean ${similar}?`;
  const what = isStep ? 'a step of the daemon' : 'an operation of an HSM';
  const message = `${name} is not ${what}.${guess} --operation help lists them all.`;
  throw new KeyspanError('KeyspanUsage', message);
}
