// Applies the `cloudhsm` profile's rules to the templates of new objects, without side effects.
import { CKA, CKR } from '../../core/pkcs11.js';
import type { Breach, Detail, RuleSet } from '../../protocol/rules/cloudhsm-rules.js';
import {
  hasFlag,
  isKeyClass,
  newKeyFlags,
  newPkcs11Flags,
  type ObjectClass,
} from '../../protocol/hsm/objects.js';
import type { P11Attribute } from '../../protocol/p11/attributes.js';
import type { P11CallName } from '../../protocol/p11/calls.js';
import type { MechanismInfo } from '../../protocol/p11/mechanism-table.js';
import { nameAttribute } from '../../protocol/p11/names.js';
import { P11Failure } from '../server/failure.js';
import { PUBLIC_PARTS, readPairSpec, readSecretSpec } from '../server/calls/generation-calls.js';
import { readDerivedType, VALUE_LENGTH } from '../server/calls/derivation-calls.js';
import { findColumn } from '../server/cloudhsm/attribute-tables.js';
import { listDefaults, listNewObjects, type NewObject } from '../server/cloudhsm/creation.js';
import { TEMPLATE_DETECTORS } from '../server/cloudhsm/template-rules.js';
import { importedObject } from '../server/key-material.js';
import {
  newObjectAttributes,
  readObjectClass,
  Template,
  type Consumed,
} from '../server/template.js';
import { attempt, explainFailure, toBreach } from './attempt.js';
import { checkCurve, DES3_KEY } from './object-rules.js';
import { adviseOnClass, adviseOnContent, adviseOnValue } from './template-advice.js';

export interface Creation {
  readonly call: P11CallName;
  readonly args: readonly unknown[];
  /** undefined for C_CreateObject */
  readonly info: MechanismInfo | undefined;
  readonly rules: RuleSet;
  /** whether the token that answered has CloudHSM's defaults */
  readonly hasSameDefaults: boolean;
  /** whether that token is known to have made the new secret or private key extractable */
  readonly isExtractable: boolean;
}

export interface CheckedCreation {
  readonly breaches: readonly Breach[];
  /** each new object, with the flags that CloudHSM would give it if it is a key */
  readonly objects: readonly (NewObject & { readonly flags: number | undefined })[];
}

/**
 * Checks a call that creates objects. The `cloudhsm` profile stops at the first refusal, but this
 * function continues, so that it can report every problematic attribute.
 */
export function checkCreation(creation: Creation): CheckedCreation {
  const { call, args, info, rules } = creation;
  const breaches: Breach[] = [];
  const apply = <T>(read: () => T, advise?: (failure: P11Failure) => Detail): T | undefined => {
    const result = attempt(read);
    if (!(result instanceof P11Failure)) return result;
    const isReported = breaches.some(({ rule }) => rule === 'attribute-missing');
    if (isReported && result.rv === CKR.TEMPLATE_INCOMPLETE) return undefined;
    breaches.push({ ...toBreach(result), ...advise?.(result) });
    return undefined;
  };
  const listObjects = (): NewObject[] => listNewObjects(call, args);
  const objects = apply(listObjects, () => adviseOnClass(call, args)) ?? [];
  const found = objects.map((object) => apply(() => checkTemplate(object, rules)) ?? []);
  breaches.push(...found.flat());
  if (objects[0]?.class === 'certificate') breaches.push({ rule: 'certificate-storage' });
  if (objects[0]?.kind === 'des3' && call !== 'C_GenerateKey') breaches.push(DES3_KEY);
  const isKnown = objects.every(
    (one) => one.class === 'certificate' || findColumn(one.call, one.kind),
  );
  const templates = objects.map(({ template }) => template);
  const applyToContent = <T>(read: () => T): T | undefined =>
    apply(read, (failure) => adviseOnContent(failure, objects, info));
  const consumed = isKnown ? checkContent(creation, templates, applyToContent) : undefined;
  const flagged = objects.map((object, i) => {
    if (!consumed) return { ...object, flags: undefined };
    const attributes = (args[object.at] as P11Attribute[]).filter(
      ({ type }) => !consumed.has(type) && !found[i]?.some((one) => one.attribute === type),
    );
    const checked = checkAttributes(attributes, object, creation);
    breaches.push(...checked.breaches);
    return { ...object, flags: checked.flags };
  });
  return { breaches, objects: flagged };
}

const checkTemplate = (object: NewObject, rules: RuleSet): Breach[] =>
  rules
    .find(TEMPLATE_DETECTORS, object)
    .map((found) => (found.rule === 'key-type' ? (checkCurve(object.template) ?? found) : found));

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

/** Checks the values of the attributes that the tables allow. */
function checkAttributes(
  attributes: readonly P11Attribute[],
  object: NewObject,
  { hasSameDefaults, isExtractable }: Creation,
): { readonly breaches: readonly Breach[]; readonly flags: number | undefined } {
  const breaches: Breach[] = [];
  const kind = object.class.replace('-', ' ');
  const accepted = attributes.filter((attribute) => {
    const { type, value } = attribute;
    const reason = computeFlags([attribute], object.class);
    if (typeof reason === 'number') return true;
    const given = `${nameAttribute(type)}${typeof value === 'boolean' ? `=${value}` : ''}`;
    const advice = adviseOnValue(attribute);
    breaches.push({ rule: 'attribute-value', subject: `${given} on a ${kind}`, reason, advice });
    return false;
  });
  const flags = computeFlags([...accepted, ...listDefaults(object)], object.class);
  if (typeof flags !== 'number' || !isKeyClass(object.class)) return { breaches, flags: undefined };
  if (!hasSameDefaults && object.class !== 'public-key') {
    breaches.push(...checkDefaults(object.template, flags, { kind, isExtractable }));
  }
  return { breaches, flags };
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

/** Goes by the whole template, so that no fix asks for an attribute that another one removes. */
function checkDefaults(
  template: Template,
  flags: number,
  { kind, isExtractable }: { readonly kind: string; readonly isExtractable: boolean },
): Breach[] {
  const lacks = (type: number): boolean => !template.has(type);
  const hasUse = (use: (typeof USES)[number]): boolean =>
    hasFlag(flags, use) || template.value(CKA[use.toUpperCase() as Uppercase<typeof use>]) === true;
  const breaches: Breach[] = [];
  if (lacks(CKA.EXTRACTABLE) && hasFlag(flags, 'extractable') && !isExtractable) {
    breaches.push({
      rule: 'default-extractable',
      subject: `CKA_EXTRACTABLE left out on a ${kind}`,
    });
  }
  if (lacks(CKA.SIGN) && !USES.some(hasUse)) {
    breaches.push({ rule: 'default-no-use', subject: `no use given for a ${kind}` });
  }
  return breaches;
}
