import { isPkcs11Call, type ApplicationRule } from '../../core/faults/application-faults.js';
import { ERRORS, isInternal, KeyspanError, type ErrorCode } from '../../core/errors.js';
import { findFailedState } from '../../core/faults/failed-states.js';
import { CKR } from '../../core/pkcs11.js';
import { findSimilarName } from '../../core/text/similar-name.js';
import { findApiByName } from '../../aws/endpoint/query-dialects.js';
import { KMS_ACTIONS } from '../../protocol/aws/kms.js';
import { CALLS_OF_3_2, P11_CALLS, type P11CallName } from '../../protocol/p11/calls.js';
import { P11_DIALECT } from '../../protocol/p11/wire.js';

/** The names that a rule may use for one interface. */
interface Vocabulary {
  readonly operations: readonly string[];
  readonly errors: readonly string[];
}

/** The functions that a PKCS #11 library answers without its HSMs. */
const LOCAL_CALLS: ReadonlySet<string> = new Set([
  'C_Initialize',
  'C_Finalize',
  'C_GetInfo',
  'C_GetFunctionList',
  'C_GetInterface',
  'C_GetInterfaceList',
  'C_WaitForSlotEvent',
  'C_GetFunctionStatus',
  'C_CancelFunction',
]);
/** Keyspan's own module has none of these, but a watched library may. */
const MESSAGE_CALLS = Object.keys(P11_CALLS).filter((name) => name.includes('Message'));
const ERRORS_WITHOUT_EFFECT: ReadonlySet<string | undefined> = new Set([
  'CKR_BUFFER_TOO_SMALL',
  'CKR_OPERATION_ACTIVE',
]);
/** The last function of 3.0 that Keyspan's module sends. It sends none of those for messages. */
const LAST_CALL_ID = P11_CALLS.C_SessionCancel.id;

const PKCS11: Vocabulary = {
  operations: (Object.keys(P11_CALLS) as P11CallName[]).filter((name) => {
    const { id, since } = P11_CALLS[name];
    if (Object.hasOwn(CALLS_OF_3_2, name)) return true;
    return id <= LAST_CALL_ID && since !== P11_DIALECT && !LOCAL_CALLS.has(name);
  }),
  errors: Object.keys(CKR).flatMap((name) => (name === 'OK' ? [] : `CKR_${name}`)),
};

const AWS_CODES = (Object.keys(ERRORS) as ErrorCode[]).filter((code) => !isInternal(code));
const isException = (code: string): boolean => code.endsWith('Exception');
const JSON_ERRORS = [...AWS_CODES.filter(isException), 'InternalFailure'];

const describeJson = (actions: object): Vocabulary => ({
  operations: Object.keys(actions),
  errors: JSON_ERRORS,
});

function describeQuery(service: string, actions: object): Vocabulary {
  const renamed = Object.values(findApiByName(service)?.dialect.errors ?? {});
  const errors = [...renamed.map(([name]) => name), ...AWS_CODES.filter((c) => !isException(c))];
  return { operations: Object.keys(actions), errors };
}

const SERVICES: Readonly<Record<string, () => Promise<Vocabulary>>> = {
  kms: async () => describeJson(KMS_ACTIONS),
  cloudhsm: async () =>
    describeJson((await import('../../aws/cloudhsm/cloudhsm.js')).CLOUDHSM_ACTIONS),
  iam: async () => describeQuery('iam', (await import('../../aws/iam/iam.js')).IAM_ACTIONS),
  sts: async () => describeQuery('sts', (await import('../../aws/iam/sts.js')).STS_ACTIONS),
  ec2: async () => describeQuery('ec2', (await import('../../aws/ec2/ec2.js')).EC2_ACTIONS),
  logs: async () => describeJson((await import('../../aws/logs/cloudwatch-logs.js')).LOGS_ACTIONS),
  cloudtrail: async () =>
    describeJson((await import('../../aws/logs/cloudtrail.js')).CLOUDTRAIL_ACTIONS),
  s3: async () => ({
    operations: Object.keys((await import('../../aws/s3/action-table.js')).S3_ACTIONS),
    errors: (await import('../../aws/s3/errors.js')).S3_ERROR_CODES,
  }),
};

/**
 * Refuses a rule that could never fire, or whose error its interface does not have.
 * @throws KeyspanError KeyspanUsage
 */
export async function checkRule(
  { operation, action, when }: ApplicationRule,
  { isFollower, isWatching }: { readonly isFollower: boolean; readonly isWatching?: boolean },
): Promise<void> {
  const error = action.do === 'error' ? action.code : undefined;
  if (isPkcs11Call(operation)) {
    if (LOCAL_CALLS.has(operation) || (MESSAGE_CALLS.includes(operation) && !isWatching)) {
      refuse(`The library answers ${operation} itself, so it cannot get a fault.`);
    }
    if (when === 'after' && ERRORS_WITHOUT_EFFECT.has(error)) {
      refuse(`${error} means that the call had no effect, so it can come only before the call.`);
    }
    requireKnown(operation, [...PKCS11.operations, ...MESSAGE_CALLS], 'a PKCS #11 function');
    return requireKnown(error, PKCS11.errors, 'a PKCS #11 error');
  }
  const [, service = '', name = ''] = /^(\w+):(.+)$/s.exec(operation) ?? [];
  const load = Object.hasOwn(SERVICES, service) ? SERVICES[service] : undefined;
  if (!load) {
    const services = Object.keys(SERVICES).join(', ');
    refuse(`${operation} must be a function such as C_Sign, or SERVICE:ACTION for ${services}.`);
  }
  if (isFollower && service !== 'kms') {
    refuse(`With etcd, the leader answers ${service}. Only PKCS #11 and kms can get faults.`);
  }
  const { operations, errors } = await load();
  if (name !== '*') requireKnown(name, operations, `an action of ${service}`);
  const state = findFailedState(operation);
  if (state === undefined || error !== state) {
    const known = state === undefined ? errors : [...errors, state];
    return requireKnown(error, known, `an error code of ${service}`);
  }
  if (when === 'after') refuse(`${state} always comes after the response. Omit --when.`);
  if (isFollower) refuse(`With etcd, the leader does this work, so it cannot end as ${state}.`);
}

function requireKnown(given: string | undefined, known: readonly string[], what: string): void {
  if (given === undefined || known.includes(given)) return;
  const similar = findSimilarName(given, known);
  refuse(`${given} is not ${what}.${similar === undefined ? '' : ` Did you mean ${similar}?`}`);
}

function refuse(message: string): never {
  throw new KeyspanError('KeyspanUsage', message);
}
