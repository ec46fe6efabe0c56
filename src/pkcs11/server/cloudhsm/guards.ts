// Puts CloudHSM's rules in front of the handlers that all applications share.
import { CKR } from '../../../core/pkcs11.js';
import { hasFlag } from '../../../protocol/hsm/objects.js';
import type { P11Attribute } from '../../../protocol/p11/attributes.js';
import type { P11CallName } from '../../../protocol/p11/calls.js';
import { MECHANISM_USES } from '../../../protocol/p11/mechanism-uses.js';
import type { P11Mechanism } from '../../../protocol/p11/mechanism.js';
import type { Application } from '../application.js';
import { isJce, requireUser } from '../calls/handlers.js';
import { P11Failure, fail } from '../failure.js';
import { requireMechanismFlag } from '../operations/key-use.js';
import { getMechanismInfo } from '../operations/parameters.js';
import type { P11Session } from '../session.js';
import { flagNamed, Template } from '../template.js';
import { CREATING_CALLS, listDefaults, listNewObjects, type NewObject } from './creation.js';
import { refuseUseInFips, refuseWeakHash } from './fips-rules.js';
import { refuseMechanism, refuseZeroIv } from './mechanism-rules.js';
import { enforce, READ_ONLY_SESSION, type Refusal, type Rules } from './refusal.js';
import { refuseLabel, refuseTemplate } from './template-rules.js';

type Args = readonly unknown[];
type Handler = (application: Application, args: Args) => unknown;

interface Guarded extends Rules {
  readonly call: P11CallName;
  readonly session: P11Session;
  readonly args: Args;
}

/** The calls at which FIPS mode refuses an operation that has been started. */
const DATA_CALLS: { readonly [N in P11CallName]?: 'encrypt' | 'decrypt' | 'sign' } = {
  C_Encrypt: 'encrypt',
  C_Decrypt: 'decrypt',
  C_Sign: 'sign',
  C_SignFinal: 'sign',
};

/** @returns the handler itself if no rule concerns the call */
export function guardHandler(call: P11CallName, handler: Handler): Handler {
  if (call === 'C_SetAttributeValue') return guardRenaming(handler);
  if (!MECHANISM_USES[call] && !CREATING_CALLS[call] && !DATA_CALLS[call]) return handler;
  return (application, args) => {
    const session = application.session(args[0] as number);
    const isFips = session.view.cluster.record.mode === 'FIPS';
    const guarded = { call, session, args, isFips, isLibrary: application.isAwsLibrary };
    if (isFips) guardData(guarded);
    guardMechanism(guarded);
    if (!CREATING_CALLS[call]) return handler(application, args);
    if (isJce(application)) guardLabels(guarded);
    const creating = handler(application, guardCreation(guarded)) as Promise<unknown>;
    return guarded.isLibrary ? creating.catch(throwAsLibrary) : creating;
  };
}

function guardMechanism({ call, session, args, isLibrary, isFips }: Guarded): void {
  const use = MECHANISM_USES[call];
  const mechanism = args[1] as P11Mechanism | null;
  if (!use || !mechanism) return;
  const info = getMechanismInfo(mechanism, 'cloudhsm');
  if (isLibrary) enforce(refuseMechanism(mechanism));
  if (call.endsWith('Init')) return;
  if (isLibrary) requireMechanismFlag(info, use);
  if (isFips) enforce(refuseUseInFips(info, use));
  if (call === 'C_UnwrapKey' && session.view.cloudHsm?.component === 'jce') {
    enforce(refuseZeroIv(mechanism, session.view.cluster.record.hsmType));
  }
}

function guardData({ call, session, args }: Guarded): void {
  const kind = DATA_CALLS[call];
  const { operations } = session;
  let refusal: Refusal | undefined;
  if (kind === 'sign' && operations.sign) {
    if (session.view.cloudHsm?.ecdsaWithWeakHash) return;
    const input = args[1] instanceof Uint8Array ? args[1].length : 0;
    refusal = refuseWeakHash(operations.sign.info, { input, signature: operations.sign.length });
  } else if (kind && operations[kind]) {
    refusal = refuseUseInFips(operations[kind].info, kind === 'encrypt' ? 'ENCRYPT' : 'DECRYPT');
  }
  if (kind && refusal) session.end(kind);
  enforce(refusal);
}

/** The JCE provider's key store gives a key its alias as a label. */
function guardRenaming(handler: Handler): Handler {
  return (application, args) => {
    if (isJce(application)) enforce(refuseLabel(new Template(args[2] as P11Attribute[])));
    return handler(application, args);
  };
}

function guardLabels({ call, args }: Guarded): void {
  const [, ...positions] = CREATING_CALLS[call] ?? [];
  for (const at of positions) enforce(refuseLabel(new Template(args[at] as P11Attribute[])));
}

/** @returns the arguments, with the library's defaults added to their templates */
function guardCreation(guarded: Guarded): Args {
  const { call, session, args, isLibrary } = guarded;
  if (args[1] === null || !(isLibrary || guarded.isFips)) return args;
  if (isLibrary && !session.isReadWrite) enforce(READ_ONLY_SESSION);
  requireUser(session.view);
  const completed = [...args];
  for (const object of listNewObjects(call, args)) {
    enforce(refuseTemplate(object, guarded)[0]);
    const defaults = isLibrary ? listOpenDefaults(object, guarded) : [];
    completed[object.at] = [...(args[object.at] as P11Attribute[]), ...defaults];
  }
  return completed;
}

/** Leaves out the defaults that the CKA_UNWRAP_TEMPLATE of the unwrapping key replaces. */
function listOpenDefaults(object: NewObject, { call, session, args }: Guarded): P11Attribute[] {
  const unwrapping = call === 'C_UnwrapKey' ? session.view.objectAt(args[2] as number) : undefined;
  const decided = unwrapping?.info.object.unwrapTemplate?.mask ?? 0;
  return listDefaults(object).filter(({ type }) => {
    const flag = flagNamed(type);
    return !flag || !hasFlag(decided, flag);
  });
}

/** The library has no return values of its own for sizes and curves. */
function throwAsLibrary(error: unknown): never {
  const isSize =
    error instanceof P11Failure &&
    (error.rv === CKR.KEY_SIZE_RANGE || error.rv === CKR.CURVE_NOT_SUPPORTED);
  throw isSize ? fail('ATTRIBUTE_VALUE_INVALID', error.reason) : error;
}
