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
import { PUBLIC_PARTS, readPairSpec, readSecretSpec } from '../server/calls/generation-calls.js';
import { readDerivedType } from '../server/calls/derivation-calls.js';
import { findColumn } from '../server/cloudhsm/attribute-tables.js';
import { listDefaults, listNewObjects, type NewObject } from '../server/cloudhsm/creation.js';
import type { Rules } from '../server/cloudhsm/refusal.js';
import { refuseTemplate } from '../server/cloudhsm/template-rules.js';
import { importedObject } from '../server/key-material.js';
import {
  newObjectAttributes,
  readObjectClass,
  Template,
  type Consumed,
} from '../server/template.js';
import { attempt, describeRefusal, explainFailure, refused, type Problem } from './problem.js';

export interface Creation {
  readonly call: P11CallName;
  readonly args: readonly unknown[];
  /** undefined for C_CreateObject */
  readonly info: MechanismInfo | undefined;
  /** the profile that the application runs under */
  readonly profile: Profile;
  readonly rules: Rules;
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
  const { call, args, profile, rules } = creation;
  const problems = new Map<string, Problem>();
  const add = (problem: Problem | undefined): void => {
    if (problem && !problems.has(problem.subject)) problems.set(problem.subject, problem);
  };
  const apply = <T>(rule: () => T): T | undefined => {
    const result = attempt(rule);
    if (!(result instanceof P11Failure)) return result;
    // a missing attribute that the tables have reported already
    const isRepeated = result.rv === CKR.TEMPLATE_INCOMPLETE && problems.size > 0;
    if (!isRepeated) add(describeFailure(result));
    return undefined;
  };
  const objects = apply(() => listNewObjects(call, args)) ?? [];
  const refusals = objects.map((object) => apply(() => refuseTemplate(object, rules)) ?? []);
  for (const refusal of refusals.flat()) add(describeRefusal(refusal));
  const isKnown = objects.every(
    (one) => one.class === 'certificate' || findColumn(one.call, one.kind),
  );
  const templates = objects.map(({ template }) => template);
  const consumed = isKnown ? checkContent(creation, templates, apply) : undefined;
  const flags = objects.map((object, i) => {
    if (!consumed) return undefined;
    const attributes = (args[object.at] as P11Attribute[]).filter(
      ({ type }) => !consumed.has(type) && !refusals[i]?.some((one) => one.attribute === type),
    );
    const checked = checkAttributes(attributes, object, profile);
    for (const problem of checked.problems) add(problem);
    return checked.flags;
  });
  return { problems: [...problems.values()], flags };
}

/**
 * Checks the type and size of each new object.
 * @returns the attributes that this has covered; undefined if the others cannot be told from them
 */
function checkContent(
  { call, info }: Creation,
  [template, privateKey]: readonly Template[],
  apply: <T>(rule: () => T) => T | undefined,
): Consumed | undefined {
  if (!template) return undefined;
  if (!info) return apply(() => importedObject(template, readObjectClass(template)))?.consumed;
  if (privateKey) {
    apply(() => readPairSpec({ publicKey: template, privateKey }, info));
    return PUBLIC_PARTS;
  }
  if (call === 'C_GenerateKey') apply(() => readSecretSpec(template, info));
  else if (call !== 'C_UnwrapKey') apply(() => readDerivedType(template));
  return VALUE_LENGTH;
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

/** Checks the values of the attributes that the tables allow. */
function checkAttributes(
  attributes: readonly P11Attribute[],
  object: NewObject,
  profile: Profile,
): { readonly problems: readonly Problem[]; readonly flags: number | undefined } {
  const problems: Problem[] = [];
  const kind = object.class.replace('-', ' ');
  const accepted = attributes.filter((attribute) => {
    const { type, value } = attribute;
    const reason = computeFlags([attribute], object.class);
    if (typeof reason === 'number') return true;
    const subject = `${nameAttribute(type)}${typeof value === 'boolean' ? `=${value}` : ''}`;
    const advice = 'Leave it out of the template.';
    problems.push(
      refused({ kind: 'attribute', subject: `${subject} on a ${kind}`, reason, advice }),
    );
    return false;
  });
  const flags = computeFlags([...accepted, ...listDefaults(object)], object.class);
  if (typeof flags !== 'number' || !isKeyClass(object.class)) return { problems, flags: undefined };
  if (profile !== 'cloudhsm' && object.class !== 'public-key') {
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
