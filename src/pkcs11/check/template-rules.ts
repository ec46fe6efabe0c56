// Applies the `cloudhsm` profile's rules to the templates of new objects, without side effects.
import { CKA, CKR } from '../../core/pkcs11.js';
import {
  hasFlag,
  isKeyClass,
  newKeyFlags,
  newPkcs11Flags,
  type ObjectClass,
} from '../../protocol/hsm/objects.js';
import type { P11Attribute } from '../../protocol/p11/attributes.js';
import type { P11CallName } from '../../protocol/p11/calls.js';
import type { MechanismInfo, Profile } from '../../protocol/p11/mechanism-table.js';
import { nameAttribute } from '../../protocol/p11/names.js';
import { P11Failure } from '../server/failure.js';
import {
  readDerivedType,
  PUBLIC_PARTS,
  readPairSpec,
  readSecretSpec,
  unwrapKind,
} from '../server/calls/key-calls.js';
import { importedObject } from '../server/key-material.js';
import {
  newObjectAttributes,
  readObjectClass,
  Template,
  type Consumed,
} from '../server/template.js';
import { attempt, explainFailure, refused, type Problem } from './problem.js';

export interface Creation {
  readonly call: P11CallName;
  readonly templates: readonly (readonly P11Attribute[])[];
  /** undefined for C_CreateObject */
  readonly info: MechanismInfo | undefined;
  /** the profile that the application runs under */
  readonly profile: Profile;
}

export interface CheckedCreation {
  readonly problems: readonly Problem[];
  /** the flags that CloudHSM would give each new key */
  readonly flags: readonly (number | undefined)[];
}

const VALUE_LENGTH: Consumed = new Set([CKA.VALUE_LEN]);

/**
 * Checks a call that creates objects. The `cloudhsm` profile stops at the first refusal, but this
 * function continues, so that it can report every problematic attribute.
 */
export function checkCreation(creation: Creation): CheckedCreation {
  const problems: Problem[] = [];
  const apply = <T>(rule: () => T): T | undefined => {
    const result = attempt(rule);
    if (!(result instanceof P11Failure)) return result;
    problems.push(describeFailure(result));
    return undefined;
  };
  const templates = apply(() => creation.templates.map((one) => new Template(one)));
  const objects = templates ? planObjects(creation, templates, apply) : [];
  const flags = objects.map(([objectClass, consumed], i) => {
    const attributes = (creation.templates[i] ?? []).filter(({ type }) => !consumed.has(type));
    const checked = checkAttributes(attributes, objectClass, creation.profile);
    problems.push(...checked.problems);
    return checked.flags;
  });
  return { problems, flags };
}

/**
 * Checks the type and size of each new object. Returns each object's class and the attributes that
 * have already been checked.
 */
function planObjects(
  { call, info }: Creation,
  [template, privateKey]: readonly Template[],
  apply: <T>(rule: () => T) => T | undefined,
): readonly (readonly [ObjectClass, Consumed])[] {
  if (!template) return [];
  if (!info) {
    const objectClass = apply(() => readObjectClass(template));
    const imported = objectClass && apply(() => importedObject(template, objectClass));
    return imported ? [[objectClass, imported.consumed]] : [];
  }
  if (privateKey) {
    apply(() => readPairSpec({ publicKey: template, privateKey }, info));
    return [
      ['public-key', PUBLIC_PARTS],
      ['private-key', PUBLIC_PARTS],
    ];
  }
  if (call === 'C_UnwrapKey') {
    const unwrapped = apply(() => unwrapKind(template));
    return unwrapped ? [[unwrapped.as.class, VALUE_LENGTH]] : [];
  }
  if (call === 'C_GenerateKey') apply(() => readSecretSpec(template, info));
  else apply(() => readDerivedType(template));
  return [['secret-key', VALUE_LENGTH]];
}

function describeFailure(failure: P11Failure): Problem {
  // the explanation has a form such as "CKA_VALUE_LEN is 20; AES takes 16, 24 or 32"
  const [subject = '', rule] = explainFailure(failure).split('; ');
  const isSize =
    failure.rv === CKR.KEY_SIZE_RANGE ||
    failure.rv === CKR.CURVE_NOT_SUPPORTED ||
    /^CKA_(?:VALUE|MODULUS) has \d/.test(subject);
  return refused({
    kind: isSize ? 'key-size' : 'attribute',
    subject,
    reason: rule === undefined ? 'CloudHSM does not accept this template' : `on CloudHSM, ${rule}`,
    advice: isSize
      ? 'Use a size or curve from this range.'
      : 'Correct the template. CloudHSM has RSA, EC, AES, 3DES and generic secret keys.',
  });
}

/**
 * CKA_SIGN_RECOVER is valid only together with CKA_SIGN, and CKA_VERIFY_RECOVER only with
 * CKA_VERIFY.
 */
const COMPANIONS = new Map<number, number>([
  [CKA.SIGN_RECOVER, CKA.SIGN],
  [CKA.VERIFY_RECOVER, CKA.VERIFY],
]);

function checkAttributes(
  attributes: readonly P11Attribute[],
  objectClass: ObjectClass,
  profile: Profile,
): { readonly problems: readonly Problem[]; readonly flags: number | undefined } {
  const problems: Problem[] = [];
  const kind = objectClass.replace('-', ' ');
  const accepted = attributes.filter((attribute) => {
    const { type, value } = attribute;
    const companion = attributes.filter((one) => one.type === COMPANIONS.get(type));
    const reason = computeFlags([attribute, ...companion], objectClass);
    if (typeof reason === 'number') return true;
    const subject = `${nameAttribute(type)}${typeof value === 'boolean' ? `=${value}` : ''}`;
    const advice =
      type === CKA.SENSITIVE
        ? 'Leave it out, and export the key with C_WrapKey.'
        : 'Leave it out of the template.';
    problems.push(
      refused({ kind: 'attribute', subject: `${subject} on a ${kind}`, reason, advice }),
    );
    return false;
  });
  const flags = computeFlags(accepted, objectClass);
  if (typeof flags !== 'number' || !isKeyClass(objectClass)) return { problems, flags: undefined };
  if (profile !== 'cloudhsm' && objectClass !== 'public-key') {
    problems.push(...checkDefaults(attributes, flags, kind));
  }
  return { problems, flags };
}

/** @returns the flags of the new object, or the reason why it is refused */
function computeFlags(attributes: readonly P11Attribute[], of: ObjectClass): number | string {
  const as = { class: of, type: 'none', consumed: new Set<number>(), profile: 'cloudhsm' } as const;
  const named = attempt(() => newObjectAttributes(new Template(attributes), as));
  if (named instanceof P11Failure) return explainFailure(named);
  const origin = { local: true, token: false };
  const result = isKeyClass(of)
    ? newKeyFlags(of, named.given, origin)
    : newPkcs11Flags(of, named.given, origin);
  return result.refused ? 'CloudHSM does not allow this value' : result.flags;
}

const USES = ['sign', 'decrypt', 'unwrap', 'derive', 'encrypt', 'verify', 'wrap'] as const;

function checkDefaults(
  attributes: readonly P11Attribute[],
  flags: number,
  kind: string,
): Problem[] {
  const common = { kind: 'attribute', outcome: 'different' } as const;
  const lacks = (wanted: number): boolean => attributes.every(({ type }) => type !== wanted);
  const problems: Problem[] = [];
  if (lacks(CKA.EXTRACTABLE) && hasFlag(flags, 'extractable')) {
    problems.push({
      ...common,
      subject: `CKA_EXTRACTABLE left out on a ${kind}`,
      reason: 'it is false by default here, but true on CloudHSM, so the key could be exported',
      advice: 'Set CKA_EXTRACTABLE in the template.',
    });
  }
  if (lacks(CKA.SIGN) && !USES.some((use) => hasFlag(flags, use))) {
    problems.push({
      ...common,
      subject: `no use given for a ${kind}`,
      reason: 'its uses are false by default on CloudHSM, so the key could do nothing',
      advice: 'Set CKA_SIGN, CKA_DECRYPT, CKA_UNWRAP or CKA_DERIVE in the template.',
    });
  }
  return problems;
}
