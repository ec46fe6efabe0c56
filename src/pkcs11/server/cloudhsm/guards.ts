// Puts CloudHSM's rules in front of the handlers that all applications share.
import { CKR } from '../../../core/pkcs11.js';
import type { RuleSet } from '../../../protocol/rules/cloudhsm-rules.js';
import { hasFlag } from '../../../protocol/hsm/objects.js';
import type { P11Attribute } from '../../../protocol/p11/attributes.js';
import type { P11CallName } from '../../../protocol/p11/calls.js';
import { MECHANISM_USES } from '../../../protocol/p11/mechanism-uses.js';
import type { P11Mechanism } from '../../../protocol/p11/mechanism.js';
import type { Application } from '../application.js';
import { requireUser } from '../calls/handlers.js';
import { P11Failure, fail } from '../failure.js';
import { requireMechanismFlag } from '../operations/key-use.js';
import { getMechanismInfo } from '../operations/parameters.js';
import { SignOperation } from '../operations/sign-operation.js';
import type { P11Session } from '../session.js';
import { flagNamed, Template } from '../template.js';
import { CREATING_CALLS, listDefaults, listNewObjects, type NewObject } from './creation.js';
import { FIPS_USE_DETECTORS, SIGNING_DETECTORS } from './fips-rules.js';
import { MECHANISM_DETECTORS } from './mechanism-rules.js';
import { enforce } from './refusal.js';
import { LABEL_DETECTORS, TEMPLATE_DETECTORS } from './template-rules.js';

type Args = readonly unknown[];
type Handler = (application: Application, args: Args) => unknown;

interface Guarded {
  readonly call: P11CallName;
  readonly session: P11Session;
  readonly args: Args;
  readonly rules: RuleSet;
  /** whether it gets the defaults and return values of AWS's PKCS #11 library */
  readonly isLibrary: boolean;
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
    const { rules } = session.view;
    const guarded = { call, session, args, rules, isLibrary: application.isAwsLibrary };
    guardData(guarded);
    guardMechanism(guarded);
    if (!CREATING_CALLS[call]) return handler(application, args);
    const creating = handler(application, guardCreation(guarded)) as Promise<unknown>;
    return guarded.isLibrary ? creating.catch(throwAsLibrary) : creating;
  };
}

function guardMechanism({ call, session, args, rules, isLibrary }: Guarded): void {
  const use = MECHANISM_USES[call];
  const mechanism = args[1] as P11Mechanism | null;
  if (!use || !mechanism) return;
  const info = getMechanismInfo(mechanism, 'cloudhsm');
  const { hsmType } = session.view.cluster.record;
  enforce(rules.find(MECHANISM_DETECTORS, { ...mechanism, use, hsmType }));
  if (call.endsWith('Init')) return;
  if (isLibrary) requireMechanismFlag(info, use);
  enforce(rules.find(FIPS_USE_DETECTORS, { info, use }));
}

function guardData({ call, session, args, rules }: Guarded): void {
  const kind = DATA_CALLS[call];
  const operation = kind && session.operations[kind];
  if (!operation) return;
  const { info } = operation;
  const inputBytes = args[1] instanceof Uint8Array ? args[1].length : 0;
  const breaches =
    operation instanceof SignOperation
      ? rules.find(SIGNING_DETECTORS, { info, inputBytes, signatureBytes: operation.length })
      : rules.find(FIPS_USE_DETECTORS, { info, use: kind === 'encrypt' ? 'ENCRYPT' : 'DECRYPT' });
  if (breaches.length > 0) session.end(kind);
  enforce(breaches);
}

/** The JCE provider's key store gives a key its alias as a label. */
function guardRenaming(handler: Handler): Handler {
  return (application, args) => {
    const { rules } = application.session(args[0] as number).view;
    if (!rules.has('change-key')) {
      enforce(rules.find(LABEL_DETECTORS, { template: new Template(args[2] as P11Attribute[]) }));
    }
    return handler(application, args);
  };
}

/** @returns the arguments, with the library's defaults added to their templates */
function guardCreation(guarded: Guarded): Args {
  const { call, session, args, rules, isLibrary } = guarded;
  if (args[1] === null) return args;
  if (rules.has('read-only-session') && !session.isReadWrite) {
    enforce([{ rule: 'read-only-session' }]);
  }
  requireUser(session.view);
  const completed = [...args];
  for (const object of listNewObjects(call, args)) {
    const breaches = rules.find(TEMPLATE_DETECTORS, object);
    // the other components leave sizes to the handler, which has a return value for them
    enforce(isLibrary ? breaches : breaches.filter(({ rule }) => rule !== 'key-size'));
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
