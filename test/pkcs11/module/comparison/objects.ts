// Scenarios that create, read, change and find objects.
import { CKA, CKK, CKM, CKO } from '../../../../src/core/pkcs11.js';
import { attributeKind } from '../../../../src/protocol/p11/attributes.js';
import { buffers, handle, named, newHandle, NULL, oneOf, template, word } from './arguments.js';
import type { Argument, Attribute, Handle, Template } from './arguments.js';
import { chooseKey, FAMILIES } from './keys.js';
import type { Random } from './random.js';
import type { Script } from './script.js';

const ALL_TYPES = [...Object.values(CKA), 0x133, 0x134, 0x7654, 0x8000_0001];
const FLAGS = ALL_TYPES.filter((type) => attributeKind(type) === 'byte' && type !== CKA.TOKEN);
const COMMON_TYPES = [CKA.LABEL, CKA.PRIVATE, CKA.MODIFIABLE, CKA.COPYABLE, CKA.DESTROYABLE];
const KEY_TYPES = [CKA.ID, CKA.DERIVE, CKA.START_DATE, CKA.END_DATE, CKA.ALLOWED_MECHANISMS];
const USUAL_TYPES = [...COMMON_TYPES, ...KEY_TYPES, CKA.CLASS, CKA.KEY_TYPE, CKA.VALUE];
const NESTED = named({ CLASS: CKO.SECRET_KEY, KEY_TYPE: CKK.AES, LABEL: 'a', ENCRYPT: true });
const LABELS = ['a', 'b', '', 'clé', 'nul\0inside ', 'long'.repeat(100)];
const MECHANISMS = [CKM.AES_CBC, CKM.AES_GCM, CKM.RSA_PKCS, CKM.ECDSA, CKM.SHA256_HMAC];

function randomAttribute(random: Random, type: number): Attribute {
  if (type === CKA.DESTROYABLE) return [type, random.chance(70)];
  switch (attributeKind(type)) {
    case 'byte':
      return [type, random.chance(60)];
    case 'ulong':
      return [type, random.pick([0, 1, 2, 3, 4, 16, CKK.AES, -1])];
    case 'date':
      return [type, random.pick(['20240229', '99991399', ''])];
    case 'mechanisms':
      return [type, random.some(MECHANISMS, 4)];
    case 'templates':
      return [type, random.some(NESTED, 3)];
    case 'bytes':
      return [type, random.pick(LABELS)];
  }
}

/** Mostly attributes that all keys have, sometimes any. */
function randomAttributes(script: Script, likely: readonly number[]): Attribute[] {
  const { random } = script;
  const types = random.some(likely, 2);
  if (random.chance(12)) {
    const type = random.pick(random.chance(50) ? FLAGS : ALL_TYPES);
    // a label in place of a key's number damages the key
    if (attributeKind(type) === 'bytes') script.noteMistake();
    types.push(type);
  }
  const isAllowed = (type: number): boolean => type !== CKA.TOKEN || !script.isDurable;
  return types.filter(isAllowed).map((type) => randomAttribute(random, type));
}

/** Completes the template of a new object. */
export function newTemplate(script: Script, attributes: Template): Argument {
  const { random, isDurable } = script;
  const isVaried = !script.isCareful && random.chance(25);
  const more = isVaried ? randomAttributes(script, [...COMMON_TYPES, ...KEY_TYPES]) : [];
  const onToken = named({ TOKEN: true });
  if (!isDurable)
    return template([...attributes, ...more, ...(isVaried && random.chance(10) ? onToken : [])]);
  // a wrong template could turn it into a session object
  return { text: template([...attributes, ...more, ...onToken]).text };
}

export function createObject(script: Script, attributes: Template): Handle {
  const object = script.newHandle();
  script.inSession('C_CreateObject', newTemplate(script, attributes), newHandle(object));
  script.objects = [...script.objects.slice(-7), object];
  return object;
}

/** An object's handle, or as a wrong argument that of another object. */
export function objectHandle(script: Script, object: Handle): Argument {
  const others = script.objects.map((other) => handle(other).text);
  return oneOf(handle(object).text, NULL, word(-1), ...others);
}

export const READABLE = named({ SENSITIVE: false, EXTRACTABLE: true });

export function readAttributes(script: Script, object: Handle, types: readonly number[]): void {
  const { random } = script;
  const size = (): number | null => random.pick([null, 0, 1, 8, 24, 96, ...Array(14).fill(600)]);
  const wanted = random.chance(30)
    ? types.map((type) => [type, null] as const)
    : types.map((type) => [type, size()] as const);
  script.inSession('C_GetAttributeValue', objectHandle(script, object), buffers(wanted));
}

function randomObject(random: Random): Template {
  const key = chooseKey(random, random.pick(FAMILIES));
  const value = random.bytes(random.pick([0, 5, 300]));
  return random.pick([
    key.publicKey,
    key.privateKey,
    [...key.privateKey, ...READABLE],
    named({ CLASS: CKO.DATA, APPLICATION: 'test', VALUE: value, LABEL: random.pick(LABELS) }),
    named({ CLASS: CKO.CERTIFICATE, CERTIFICATE_TYPE: 0, SUBJECT: 'subject', VALUE: value }),
    [
      ...named({ CLASS: CKO.DOMAIN_PARAMETERS, KEY_TYPE: CKK.DH }),
      ...chooseKey(random, 'dh').domain,
    ],
  ]);
}

export function search(script: Script): void {
  const { random } = script;
  const wanted = random.chance(30)
    ? []
    : randomAttributes(script, [CKA.LABEL, CKA.CLASS, CKA.SIGN]);
  script.inSession('C_FindObjectsInit', template(wanted));
  const pages = random.chance(50) ? [] : random.some([0, 1, 2], 2);
  for (const max of [...pages, 64]) {
    const found = `F${max.toString(16)} ${word(max)}`;
    const buffer = oneOf(found, `${NULL} ${word(max)}`);
    // objects that no call has returned, such as the remains of a failed one, have no fixed place
    script.inSession('C_FindObjects', buffer, oneOf('[ v0 ]', NULL)).mask = (results) =>
      results.replaceAll(pages.length === 0 ? / h0\b/g : / h\w+/g, '');
  }
  script.inSession('C_FindObjectsFinal');
}

/** One call on an object. */
export function touchObject(script: Script, object: Handle): void {
  const { random } = script;
  const target = objectHandle(script, object);
  const changes = (): Argument => template(randomAttributes(script, [CKA.LABEL, CKA.ID, CKA.SIGN]));
  const read = (types: readonly number[]) => () =>
    readAttributes(script, object, [random.pick(types), ...random.some(types, 3)]);
  const copy = (): void => {
    const made = script.newHandle();
    script.inSession('C_CopyObject', target, changes(), newHandle(made));
    script.objects.push(made);
  };
  random.pick([
    read(USUAL_TYPES),
    read(COMMON_TYPES),
    read(ALL_TYPES),
    copy,
    () => script.inSession('C_SetAttributeValue', target, changes()),
    () => script.inSession('C_GetObjectSize', target, oneOf('[ v0 ]', NULL)),
    () => script.inSession('C_DestroyObject', target),
  ])();
}

export function manageObjects(script: Script): void {
  const { random } = script;
  const objects = [0, 1].map(() => createObject(script, randomObject(random)));
  readAttributes(script, random.pick(objects), ALL_TYPES);
  for (let i = 0; i < 6; i += 1) {
    if (random.chance(20)) search(script);
    else touchObject(script, random.pick(objects));
  }
}

/** Reads a nested template in the three steps that the standard describes. */
export function readNestedTemplate(script: Script): void {
  const { random } = script;
  const type = random.pick([CKA.WRAP_TEMPLATE, CKA.UNWRAP_TEMPLATE]);
  const inner = NESTED.filter(() => random.chance(70));
  const key = createObject(script, [...chooseKey(random, 'aes').privateKey, [type, inner]]);
  const read = (attribute: Argument): unknown =>
    script.inSession('C_GetAttributeValue', handle(key), attribute);
  read(buffers([[type, null]]));
  read(buffers([[type, inner.length * 24]]));
  const values = inner.map(([one]) => `v${one.toString(16)} o8 v8`).join(' ');
  read({ text: `[ ${word(type)} [ ${values} ] v${(inner.length * 24).toString(16)} ] n1` });
}
