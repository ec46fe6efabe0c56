// Advises on a template that the server refuses to read, by what the template contains.
import { CKA } from '../../core/pkcs11.js';
import type { P11Attribute } from '../../protocol/p11/attributes.js';
import type { P11CallName } from '../../protocol/p11/calls.js';
import type { MechanismInfo } from '../../protocol/p11/mechanism-table.js';
import type { Detail } from '../../protocol/rules/cloudhsm-rules.js';
import { LimitFailure, P11Failure } from '../failure.js';
import { readPairSpec } from '../server/calls/generation-calls.js';
import { CREATING_CALLS, type NewObject } from '../server/cloudhsm/creation.js';
import { adviseOnKeySize } from '../server/cloudhsm/key-advice.js';
import { adviseRemoving } from '../server/cloudhsm/template-rules.js';
import { CLASS_NUMBERS, Template } from '../server/template.js';
import { attempt } from './attempt.js';

const KEEP_OUTSIDE: Detail = { advice: 'Keep this object outside the HSM.' };
const CKC_X_509 = 0;

/** Advises on a call whose objects cannot even be listed. */
export function adviseOnClass(call: P11CallName, args: readonly unknown[]): Detail {
  const [, at] = CREATING_CALLS[call] ?? [];
  // the class of a key pair's halves does not come from their templates
  if (at === undefined || call === 'C_GenerateKeyPair') return {};
  const given = attempt(() => new Template(args[at] as P11Attribute[]).requireNumber(CKA.CLASS));
  if (given instanceof P11Failure) return {};
  return Object.values(CLASS_NUMBERS).includes(given) ? {} : KEEP_OUTSIDE;
}

/** Advises on a failure to read the type, size or value of a call's objects. */
export function adviseOnContent(
  failure: P11Failure,
  [object, privateKey]: readonly NewObject[],
  info: MechanismInfo | undefined,
): Detail {
  if (!object) return {};
  if (failure instanceof LimitFailure) return adviseOnLimit(failure, object);
  if (hasOtherCertificateType(object)) {
    return { advice: 'Store only X.509 certificates in the HSM.' };
  }
  if (!info || !privateKey) return {};
  const publicKey = leaveOut(object.template, CKA.PUBLIC_EXPONENT);
  const spec = attempt(() => readPairSpec({ publicKey, privateKey: privateKey.template }, info));
  // if the templates pass without the exponent, it was their only fault
  return spec instanceof P11Failure ? {} : { advice: 'Use the public exponent 65537.' };
}

function adviseOnLimit({ breach }: LimitFailure, { call, kind }: NewObject): Detail {
  if (breach.rule === 'key-size') return adviseOnKeySize(kind);
  if (breach.rule !== 'attribute-value' || breach.advice !== undefined) return {};
  // the remaining limits are the size of an imported object, and the parameter set of a key pair
  if (call === 'C_CreateObject') return KEEP_OUTSIDE;
  if (kind !== 'mldsa-pub') return {};
  return { advice: 'Use CKP_CLOUDHSM_ML_DSA_44, _65 or _87 as the parameter set.' };
}

function hasOtherCertificateType({ class: objectClass, template }: NewObject): boolean {
  const type = template.value(CKA.CERTIFICATE_TYPE);
  return objectClass === 'certificate' && type !== undefined && type !== CKC_X_509;
}

function leaveOut(template: Template, unwanted: number): Template {
  const types = [...template.types].filter((type) => type !== unwanted);
  return new Template(types.map((type) => ({ type, value: template.value(type) })));
}

/** Advises on one attribute whose value CloudHSM refuses. */
export function adviseOnValue({ type, value }: P11Attribute): string {
  if (type === CKA.ID) return 'Use a shorter CKA_ID, such as a hash of the current value.';
  if (type === CKA.TRUSTED && value === true) {
    return 'Remove CKA_TRUSTED, and let an admin set it with cloudhsm-cli key set-attribute.';
  }
  return adviseRemoving(type);
}
