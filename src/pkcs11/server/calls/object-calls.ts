import type { RecordChange } from '../../../protocol/hsm/key-frames.js';
import { withEcParams } from '../../../core/cryptography/curves.js';
import { isKeyspanError } from '../../../core/errors.js';
import { splitLabel } from '../../../protocol/hsm/labels.js';
import { CKA, CKR } from '../../../core/pkcs11.js';
import type { Call } from '../../../core/call.js';
import {
  attributeKind,
  attributeLength,
  KEM_ATTRIBUTES,
  type P11Attribute,
  type P11AttributeBuffer,
  type P11Value,
} from '../../../protocol/p11/attributes.js';
import {
  FLAGS,
  FLAG_NAMES,
  isKeyClass,
  maySetFlag,
  type KeyType,
} from '../../../protocol/hsm/objects.js';
import { NO_POINTER, P11_DIALECT, type P11Version } from '../../../protocol/p11/wire.js';
import { nameAttribute } from '../../../protocol/p11/names.js';
import {
  getAttribute,
  encodeExtra,
  supportsAttribute,
  sameValue,
} from '../../../cluster/objects/attribute-values.js';
import { fail, loginEnded, withReturnValues } from '../failure.js';
import { requireUser, requireWritable, type Handlers } from './handlers.js';
import { KnownObject } from '../../../cluster/objects/known-object.js';
import { readKemAttribute } from '../kem-attributes.js';
import { importedObject, splitSecretAttributes } from '../key-material.js';
import { nameObject } from '../operations/key-use.js';
import {
  Template,
  readObjectClass,
  flagNamed,
  flagTemplate,
  isExtra,
  isToken,
  newObjectAttributes,
  requireExtraSize,
} from '../template.js';
import type { P11Session } from '../session.js';
import type { TokenView } from '../token-view.js';

/** The return values for errors that occur while creating an object. */
export const CREATION_ERRORS = {
  HsmAttributeRefused: 'TEMPLATE_INCONSISTENT',
  // the attributes do not fit into a frame
  HsmBadFrame: 'ATTRIBUTE_VALUE_INVALID',
  HsmDataInvalid: 'ATTRIBUTE_VALUE_INVALID',
  HsmUsageRefused: 'TEMPLATE_INCONSISTENT',
  HsmRoleRefused: 'USER_NOT_LOGGED_IN',
} as const;

const CHANGE_ERRORS = {
  HsmAttributeRefused: 'ATTRIBUTE_READ_ONLY',
  HsmBadFrame: 'ATTRIBUTE_VALUE_INVALID',
} as const;

/** @throws P11Failure OBJECT_HANDLE_INVALID */
function objectAt(view: TokenView, handle: number): KnownObject {
  const object = view.objectAt(handle);
  if (!object) throw fail('OBJECT_HANDLE_INVALID');
  return object;
}

/**
 * Finds an object that the session may change or destroy.
 * @throws P11Failure
 */
function writableObject(session: P11Session, handle: number): KnownObject {
  const object = objectAt(session.view, handle);
  requireWritable(session, object.has('token'));
  requireUser(session.view);
  return object;
}

/** Makes new objects visible and returns their handles. */
export async function registerObjects(
  session: P11Session,
  ids: readonly KnownObject['id'][],
  as: { readonly isToken: boolean },
  call: Call,
): Promise<number[]> {
  const { view } = session;
  if (as.isToken) {
    view.changed(...ids);
    try {
      await view.refresh(call);
    } catch (error) {
      // the objects are committed, so the call has succeeded; their first use reads them again
      if (!isKeyspanError(error)) throw error;
    }
  } else {
    for (const id of ids) {
      const info = await view.readSessionObject(id, call);
      if (view.hasEndedLogin) throw loginEnded();
      if (!info) throw fail('DEVICE_ERROR', 'the new session object was lost with its HSM');
      view.keep(new KnownObject(info, session.handle));
    }
  }
  return ids.map((id) => view.getHandle(id));
}

async function rereadSessionObject(
  view: TokenView,
  { id, session }: KnownObject,
  call: Call,
): Promise<void> {
  const info = await view.readSessionObject(id, call);
  // it may have been destroyed since, or its own session closed
  if (info && view.object(id)) view.keep(new KnownObject(info, session));
}

/** Calls that manage objects. */
export const OBJECT_CALLS: Handlers = {
  C_CreateObject: async (application, [handle, attributes]) => {
    const session = application.session(handle);
    const { view } = session;
    const template = new Template(attributes);
    const kind = readObjectClass(template);
    const onToken = isToken(template);
    requireWritable(session, onToken);
    requireUser(view);
    if (!view.offers(kind))
      throw fail('FUNCTION_FAILED', 'run configure-pkcs11 --enable-certificate-storage first');
    const { content, type, consumed } = importedObject(template, kind);
    const { profile } = application.options;
    const named = withEcParams(
      newObjectAttributes(template, { class: kind, type, consumed, profile }),
      type === 'ec' ? template.bytes(CKA.EC_PARAMS) : undefined,
    );
    const call = application.call();
    const { objects } = view.cluster;
    const asked = { content, ...view.place({ isToken: onToken, isKey: isKeyClass(kind) }) };
    const making = objects.createObject(view.session, named, asked, call);
    const id = await withReturnValues(CREATION_ERRORS, making);
    return [(await registerObjects(session, [id], { isToken: onToken }, call))[0] as number];
  },
  C_CopyObject: async (application, [handle, at, attributes]) => {
    const session = application.session(handle);
    const { view } = session;
    const object = objectAt(view, at);
    if (getAttribute(object, CKA.COPYABLE) === false)
      throw fail('ACTION_PROHIBITED', `CKA_COPYABLE is false on ${nameObject(object)}`);
    const template = new Template(attributes);
    const onToken = template.flag(CKA.TOKEN) ?? object.has('token');
    requireWritable(session, onToken);
    requireUser(view);
    const named = copyNamed(object, template);
    const call = application.call();
    const { id: fromId, isKey } = object;
    const asked = { fromId, isKey, ...view.place({ isToken: onToken, isKey }) };
    const making = view.cluster.objects.copyObject(view.session, named, asked, call);
    const id = await withReturnValues(
      { ...CREATION_ERRORS, HsmRoleRefused: 'ACTION_PROHIBITED' },
      making,
    );
    return [(await registerObjects(session, [id], { isToken: onToken }, call))[0] as number];
  },
  C_DestroyObject: async (application, [handle, at]) => {
    const session = application.session(handle);
    const { view } = session;
    const object = writableObject(session, at);
    if (!object.has('destroyable'))
      throw fail('ACTION_PROHIBITED', `CKA_DESTROYABLE is false on ${nameObject(object)}`);
    const call = application.call();
    const ending = view.cluster.objects.delete(view.session, object.id, call);
    await withReturnValues({ HsmUsageRefused: 'ACTION_PROHIBITED' }, ending);
    view.forget(object.id);
    view.changed(object.id);
    return [];
  },
  C_GetObjectSize: (application, [handle, at]) => {
    const { info } = objectAt(application.session(handle).view, at);
    return [info.object.length + (info.object.public?.length ?? 0) + info.label.length + 512];
  },
  C_GetAttributeValue: (application, [handle, at, buffers]) => {
    const { view } = application.session(handle);
    const object = objectAt(view, at);
    // an empty response would fail an assertion in p11-kit's client and crash the application
    if (buffers.length === 0) throw fail('ARGUMENTS_BAD', 'the template is empty');
    const needsContent = buffers.some(({ type }) => view.attribute(object, type) === 'content');
    if (!needsContent) return answer(object, buffers, { view, version: application.version });
    return readContent(view, object, application.call()).then((content) =>
      answer(object, buffers, { view, version: application.version, content }),
    );
  },
  C_SetAttributeValue: async (application, [handle, at, attributes]) => {
    const session = application.session(handle);
    const { view } = session;
    const isCertificate = objectAt(view, at).info.object.class === 'certificate';
    if (view.rules.has('change-key') && !isCertificate)
      throw fail('FUNCTION_NOT_SUPPORTED', 'CloudHSM changes only the attributes of certificates');
    const object = writableObject(session, at);
    if (!object.has('modifiable'))
      throw fail('ACTION_PROHIBITED', `CKA_MODIFIABLE is false on ${nameObject(object)}`);
    const changes = toRecordChanges(view, object, new Template(attributes));
    const call = application.call();
    for (const change of changes) {
      const changing = view.cluster.objects.change(view.session, object.id, { change }, call);
      await withReturnValues(CHANGE_ERRORS, changing);
    }
    if (object.session === 0) view.changed(object.id);
    else await rereadSessionObject(view, object, call);
    return [];
  },
  C_FindObjectsInit: (application, [handle, attributes]) => {
    const session = application.session(handle);
    const { view, operations } = session;
    if (operations.find) throw fail('OPERATION_ACTIVE');
    const template = new Template(attributes);
    const values = new Map<number, P11Value>(
      [...template.types].map((one) => [one, template.value(one)]),
    );
    const { found, undecided } = view.find(values);
    const begin = (all: readonly KnownObject[]): [] => {
      operations.find = { handles: all.map(({ id }) => view.getHandle(id)), at: 0 };
      return [];
    };
    if (undecided.length === 0) return begin(found);
    return filterByContent(view, undecided, values, application.call()).then((more) =>
      begin([...found, ...more]),
    );
  },
  C_FindObjects: (application, [handle, capacity]) => {
    const lacksBuffer = capacity === NO_POINTER && application.version === P11_DIALECT;
    if (lacksBuffer && application.options.profile !== 'cloudhsm') {
      throw fail('ARGUMENTS_BAD', 'the buffer for handles is NULL');
    }
    const find = application.session(handle).activeOperation('find');
    // a request for 0 handles is a count query only in Keyspan's dialect, because p11-kit's client
    // also sends it when its caller's buffer is empty
    const counts = capacity === 0 && application.version === P11_DIALECT;
    if (counts || lacksBuffer) return [find.handles.length - find.at];
    const handles = find.handles.slice(find.at, find.at + capacity);
    find.at += handles.length;
    return [handles];
  },
  C_FindObjectsFinal: (application, [handle]) => {
    const session = application.session(handle);
    session.activeOperation('find');
    session.end('find');
    return [];
  },
};

/** Reads the value of an object from an HSM and splits it into attributes. */
async function readContent(
  view: TokenView,
  object: KnownObject,
  call: Call,
): Promise<ReadonlyMap<number, Uint8Array>> {
  const known = object.content;
  if (known) return known;
  const fields = { keyId: object.id };
  const revealed = view.runner.run('object-reveal', fields, call, object.id);
  const { value } = await withReturnValues({ HsmUsageRefused: 'ATTRIBUTE_SENSITIVE' }, revealed);
  const { class: kind, type } = object.info.object;
  const isKey = kind === 'private-key' || kind === 'secret-key';
  const content = isKey
    ? splitSecretAttributes(type as KeyType, value)
    : new Map([[CKA.VALUE, value]]);
  // cache only certificates and data objects; a key's content is secret and may change
  if (!isKey) object.content = content;
  return content;
}

/** Builds the result and return value of C_GetAttributeValue. */
function answer(
  object: KnownObject,
  buffers: readonly P11AttributeBuffer[],
  how: {
    readonly view: TokenView;
    readonly version: P11Version;
    readonly content?: ReadonlyMap<number, Uint8Array> | undefined;
  },
): [P11Attribute[], number] {
  const { view, version, content } = how;
  let rv: number = CKR.OK;
  const fill = (
    type: number,
    value: P11Value,
    { capacity, nested }: P11AttributeBuffer,
  ): P11Attribute => {
    const length = attributeLength(value);
    if (capacity === 0) return { type, value: null, length };
    if (capacity < length) {
      rv = CKR.BUFFER_TOO_SMALL;
      return { type, value: undefined };
    }
    // the other nested templates have only flags, which fit into any buffer
    if (!nested || !KEM_ATTRIBUTES.has(type)) return { type, value };
    const inner = (value as readonly P11Attribute[]).map((one, at) =>
      fill(one.type, one.value, nested[at] ?? { type: one.type, capacity: 0 }),
    );
    return { type, value: inner };
  };
  const attributes = buffers.map((buffer): P11Attribute => {
    const { type } = buffer;
    const read = isCarried(type, version) ? view.attribute(object, type) : 'absent';
    const value = read === 'content' ? (content?.get(type) ?? 'absent') : read;
    if (value === 'sensitive' || value === 'absent' || value === undefined) {
      rv = value === 'sensitive' ? CKR.ATTRIBUTE_SENSITIVE : CKR.ATTRIBUTE_TYPE_INVALID;
      return { type, value: undefined };
    }
    return fill(type, asWire(type, value), buffer);
  });
  return [attributes, rv];
}

function isCarried(type: number, version: P11Version): boolean {
  if (KEM_ATTRIBUTES.has(type)) return version === P11_DIALECT;
  // protocol version 0 clients crash if they receive a template
  return version > 0 || attributeKind(type) !== 'templates';
}

/** The protocol transmits attributes that it does not know, such as CKA_DESTROYABLE, as bytes. */
function asWire(type: number, value: P11Value): P11Value {
  const isBytes = attributeKind(type) === 'bytes';
  return isBytes && !(value instanceof Uint8Array) ? encodeExtra(value) : value;
}

/** Keeps the objects whose content also matches the search values. */
async function filterByContent(
  view: TokenView,
  objects: readonly KnownObject[],
  values: ReadonlyMap<number, P11Value>,
  call: Call,
): Promise<KnownObject[]> {
  const verdicts = await Promise.all(
    objects.map(async (object) => {
      const content = await readContent(view, object, call);
      return [...values].every(
        ([type, wanted]) =>
          view.attribute(object, type) !== 'content' || sameValue(content.get(type), wanted),
      );
    }),
  );
  return objects.filter((_, at) => verdicts[at]);
}

/** Builds the attributes of a copy: those of the original, overridden by the template. */
function copyNamed(
  object: KnownObject,
  template: Template,
): ReturnType<typeof newObjectAttributes> {
  const { class: kind, type, extra, id } = object.info.object;
  for (const one of template.types) {
    if (!supportsAttribute(object, one))
      throw fail('ATTRIBUTE_TYPE_INVALID', `${nameObject(object)} has no ${nameAttribute(one)}`);
    if (FIXED_ON_COPY.has(one))
      throw fail('ATTRIBUTE_READ_ONLY', `a copy cannot change ${nameAttribute(one)}`);
  }
  const as = { class: kind, type, consumed: new Set<number>(), profile: 'pkcs11' } as const;
  const changed = newObjectAttributes(template, as);
  const label = template.has(CKA.LABEL) ? changed.label : object.info.label;
  // flags that the template omits are copied from the original
  const given: Record<string, boolean> = {};
  for (const flag of FLAGS_SETTABLE_ON_COPY) {
    const value = template.flag(FLAGS[flag].cka);
    if (value !== undefined) given[flag] = value;
  }
  const kept = { ...extra, ...changed.extra };
  for (const one of ERASABLE) {
    if (template.has(one) && changed.extra?.[String(one)] === undefined) delete kept[String(one)];
  }
  return { ...changed, label, given, id: changed.id ?? id, extra: kept };
}

/** Attributes that a template can remove from a copy by giving an empty or false value. */
const ERASABLE = [CKA.LABEL, CKA.SIGN_RECOVER, CKA.VERIFY_RECOVER];
const COMPUTED: ReadonlySet<string> = new Set([
  'token',
  'local',
  'always-sensitive',
  'never-extractable',
  'trusted',
]);
const FLAGS_SETTABLE_ON_COPY = FLAG_NAMES.filter((name) => !COMPUTED.has(name));
/** Attributes that a copy cannot change. */
const FIXED_ON_COPY: ReadonlySet<number> = new Set([
  CKA.CLASS,
  CKA.KEY_TYPE,
  CKA.VALUE,
  CKA.ENCAPSULATE_TEMPLATE,
  CKA.DECAPSULATE_TEMPLATE,
]);

/**
 * Converts the template of C_SetAttributeValue to record changes.
 * @throws P11Failure for attributes that cannot be changed this way
 */
function toRecordChanges(view: TokenView, object: KnownObject, template: Template): RecordChange[] {
  const changes: RecordChange[] = [];
  const extra: Record<string, Uint8Array> = {};
  for (const type of template.types) {
    const flag = flagNamed(type);
    if (!view.supports(object, type))
      throw fail('ATTRIBUTE_TYPE_INVALID', `${nameObject(object)} has no ${nameAttribute(type)}`);
    if (flag !== undefined) {
      const value = template.flag(type) ?? false;
      if (value === object.has(flag)) continue;
      const { class: kind, flags } = object.info.object;
      if (!maySetFlag({ class: kind, flags }, flag, value, 'owner')) {
        throw fail('ATTRIBUTE_READ_ONLY', `${nameAttribute(type)} cannot be changed to ${value}`);
      }
      changes.push({ set: { name: flag, value } });
    } else if (type === CKA.LABEL) changes.push(...labelChange(template));
    else if (type === CKA.ID) changes.push({ id: template.bytes(type) ?? new Uint8Array(0) });
    else if (type === CKA.WRAP_TEMPLATE) {
      changes.push({ wrapTemplate: flagTemplate(template.value(type)) });
    } else if (type === CKA.UNWRAP_TEMPLATE) {
      changes.push({ unwrapTemplate: flagTemplate(template.value(type)) });
    } else if (type === CKA.ENCAPSULATE || type === CKA.DECAPSULATE) {
      Object.assign(extra, readKemAttribute(template, type, object.info.object));
    } else if (isExtra(type)) extra[String(type)] = encodeExtra(template.value(type));
    else throw fail('ATTRIBUTE_READ_ONLY', `${nameAttribute(type)} cannot be changed`);
  }
  requireExtraSize(extra);
  if (Object.keys(extra).length > 0) changes.push({ extra });
  return changes;
}

function labelChange(template: Template): RecordChange[] {
  const { label, raw } = splitLabel(template.bytes(CKA.LABEL) ?? new Uint8Array(0));
  return raw ? [{ label }, { extra: { [String(CKA.LABEL)]: raw } }] : [{ label }];
}
