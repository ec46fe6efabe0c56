import {
  KeyType,
  MechanismEnum,
  MechanismFlag,
  Module,
  ObjectClass,
  SlotFlag,
  TokenFlag,
  type Session,
  type SessionObject,
  type Slot,
} from 'graphene-pk11';
import { KeyspanError } from '../../../core/errors.js';
import { tryOr } from '../../../core/fallback.js';
import { LIMITS } from '../../../core/limits.js';
import { CKA, CKF, CKK, CKM, CKR } from '../../../core/pkcs11.js';
import type {
  MechanismReport,
  ModuleReport,
  ObjectReport,
  ShowQuestion,
  SlotReport,
  TokenReport,
} from '../../../core/pkcs11-libraries/module-report.js';
import { extractCkr } from '../ckr.js';
import type { Cryptoki } from '../cryptoki.js';

/** Reads what a PKCS #11 module shows: slots, tokens, mechanisms and objects. */
export function readModule(cryptoki: Cryptoki, question: ShowQuestion): ModuleReport {
  const module = new Module(cryptoki);
  initialize(module);
  try {
    const slots = Array.from({ length: module.getSlots(false).length }, (_, index) =>
      module.getSlots(index, false),
    );
    checkChoice(slots, question);
    return {
      library: question.library,
      description: text(module.libraryDescription),
      manufacturer: text(module.manufacturerID),
      version: versionText(module.libraryVersion),
      cryptoki: versionText(module.cryptokiVersion),
      slots: slots.map((slot) => readSlot(slot, question)),
    };
  } finally {
    module.finalize();
  }
}

/** Some modules need CKF_OS_LOCKING_OK to work with threads, while others reject that flag. */
export function initialize(module: Pick<Module, 'initialize'>): void {
  try {
    module.initialize({ flags: CKF.OS_LOCKING_OK });
  } catch (error) {
    const code = extractCkr(error);
    if (code !== CKR.CANT_LOCK && code !== CKR.ARGUMENTS_BAD) throw error;
    module.initialize();
  }
}

/**
 * Requires an unambiguous token, because trying a PIN on the wrong one would count as a failed
 * login there.
 */
function checkChoice(slots: readonly Slot[], { pin, token }: ShowQuestion): void {
  const labels = slots.filter(isUsable).map((slot) => text(slot.getToken().label));
  if (token !== undefined && !labels.includes(token)) {
    throw new KeyspanError('KeyspanUsage', `There is no token ${token}.`);
  }
  if (pin === undefined || token !== undefined || labels.length < 2) return;
  const message = `The PIN belongs to one of several tokens; name it with --token: `;
  throw new KeyspanError('KeyspanUsage', message + labels.join(', '));
}

const isUsable = (slot: Slot): boolean =>
  (slot.flags & SlotFlag.TOKEN_PRESENT) !== 0 &&
  (slot.getToken().flags & TokenFlag.TOKEN_INITIALIZED) !== 0;

function readSlot(slot: Slot, question: ShowQuestion): SlotReport {
  const hasToken = (slot.flags & SlotFlag.TOKEN_PRESENT) !== 0;
  return {
    id: Number(slot.handle.readBigUInt64LE()),
    description: text(slot.slotDescription),
    ...(hasToken && { token: readToken(slot, question) }),
  };
}

function readToken(slot: Slot, { pin, token: chosen }: ShowQuestion): TokenReport {
  const token = slot.getToken();
  const label = text(token.label);
  const isChosen = chosen === undefined || chosen === label;
  const objects = isUsable(slot) ? readObjects(slot, isChosen ? pin : undefined) : [];
  return {
    label,
    manufacturer: text(token.manufacturerID),
    model: text(token.model),
    serial: text(token.serialNumber),
    flags: flagNames(TokenFlag, token.flags),
    mechanisms: readMechanisms(slot),
    objects: objects.slice(0, LIMITS.p11_shown_objects_max),
    isCut: objects.length > LIMITS.p11_shown_objects_max,
  };
}

/** graphene's names end with PKCS #11 2.40. */
const USES = { ...MechanismFlag, ENCAPSULATE: 0x1000_0000, DECAPSULATE: 0x2000_0000 };
const KEY_TYPES = { ...KeyType, [CKK.ML_DSA]: 'ML_DSA', [CKK.ML_KEM]: 'ML_KEM' };

function readMechanisms(slot: Slot): MechanismReport[] {
  const all = slot.getMechanisms();
  return Array.from({ length: all.length }, (_, index) => {
    const { type, minKeySize: min, maxKeySize: max, flags } = all.items(index);
    return { name: mechanismName(type), min, max, uses: flagNames(USES, flags) };
  });
}

const NAMES: ReadonlyMap<number, string> = new Map(
  Object.entries(CKM).map(([name, type]) => [type, name]),
);

/** Prefers our own table, which has the names from the newer standard. */
export const mechanismName = (type: number): string =>
  NAMES.get(type) ?? formatEnum(MechanismEnum, type);

function readObjects(slot: Slot, pin: string | undefined): ObjectReport[] {
  const session = slot.open();
  try {
    if (pin !== undefined) session.login(pin);
    return findObjects(session);
  } finally {
    session.close();
  }
}

function findObjects(session: Session): ObjectReport[] {
  const found: ObjectReport[] = [];
  session.find(null, (object) => {
    found.push(readObject(object));
    return found.length <= LIMITS.p11_shown_objects_max;
  });
  return found;
}

function readObject(object: SessionObject): ObjectReport {
  const kind = readNumber(object, CKA.CLASS);
  const isKey = kind === undefined || (kind >= ObjectClass.PUBLIC_KEY && kind <= 4);
  const type = isKey ? readNumber(object, CKA.KEY_TYPE) : undefined;
  return {
    class: formatEnum(ObjectClass, kind),
    type: formatEnum(KEY_TYPES, type),
    label: attribute(object, CKA.LABEL)?.toString('utf8') ?? '',
    id: attribute(object, CKA.ID)?.toString('hex') ?? '',
  };
}

/** @returns undefined if the object lacks the attribute or does not reveal it */
function attribute(object: SessionObject, type: number): Buffer | undefined {
  return tryOr(() => object.getAttribute(type), undefined);
}

const readNumber = (object: SessionObject, type: number): number | undefined => {
  const value = attribute(object, type);
  return value?.length === 8 ? Number(value.readBigUInt64LE()) : undefined;
};

type Enumeration = Readonly<Record<string, string | number>>;

const formatEnum = (names: Enumeration, value: number | undefined): string =>
  value === undefined ? '' : String(names[value] ?? `0x${value.toString(16)}`);

const flagNames = (names: Enumeration, flags: number): string[] =>
  Object.entries(names).flatMap(([name, flag]) =>
    typeof flag === 'number' && (flags & flag) !== 0 ? [name] : [],
  );

const text = (padded: string): string => padded.replace(/[\0 ]+$/, '');

const versionText = ({ major, minor }: { major: number; minor: number }): string =>
  `${major}.${minor}`;
