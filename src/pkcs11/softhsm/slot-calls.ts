import type { Partition } from '../../cluster/partitions/partition.js';
import type { Partitions } from '../../cluster/partitions/partitions.js';
import { isKeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { CKF, CKR } from '../../core/pkcs11.js';
import type { NativeMechanismInfo } from '../../protocol/hsm/partition-frames.js';
import type { P11Args, P11CallName, P11CkVersion, P11Values } from '../../protocol/p11/calls.js';
import { getStockMechanisms } from '../../protocol/p11/mechanism.js';
import { P11_DIALECT, UNAVAILABLE, type P11Version } from '../../protocol/p11/wire.js';
import { P11Failure, fail } from '../failure.js';
import { listOrCount } from '../../protocol/p11/codec.js';
import type { Slots } from './slots.js';

/** The application state that the slot and token calls need. */
interface SlotContext {
  readonly slots: Slots;
  readonly partitions: Partitions;
  readonly version: P11Version;
  readonly ownVersion: P11CkVersion;
  hasSessions(partition: Partition): boolean;
}

type Handlers = {
  readonly [N in P11CallName]?: (
    application: SlotContext,
    args: P11Args<N>,
  ) => P11Values<N> | Promise<P11Values<N>>;
};

const MANUFACTURER = 'Keyspan';
const CKF_TOKEN_PRESENT = 0x01;
const CKF_RESTORE_KEY_NOT_NEEDED = 0x20;
const CKF_SO_PIN_TO_BE_CHANGED = 0x80_0000;
/** CK_EFFECTIVELY_INFINITE */
const INFINITE = 0;
/** the flags of SoftHSM2's free slot */
const FREE_FLAGS =
  CKF.RNG |
  CKF.LOGIN_REQUIRED |
  CKF_RESTORE_KEY_NOT_NEEDED |
  CKF.SO_PIN_LOCKED |
  CKF_SO_PIN_TO_BE_CHANGED;

export const describeLibrary = (version: P11CkVersion): P11Values<'C_GetInfo'> => [
  { major: 2, minor: 40 },
  MANUFACTURER,
  0,
  'Keyspan PKCS #11 bridge',
  version,
];

function describeToken(application: SlotContext, id: number): P11Values<'C_GetTokenInfo'> {
  if (application.slots.isEmptied(id)) throw fail('TOKEN_NOT_PRESENT');
  const partition = application.slots.find(id);
  const { label = '', flags = FREE_FLAGS } = partition?.info ?? {};
  const utcTime = `${new Date().toISOString().slice(0, 19).replace(/\D/g, '')}00`;
  return [
    label,
    MANUFACTURER,
    'Keyspan',
    partition?.serial ?? '',
    flags | (partition?.wrongPinFlags ?? 0),
    INFINITE,
    UNAVAILABLE,
    INFINITE,
    UNAVAILABLE,
    LIMITS.partition_pin_max_bytes,
    LIMITS.partition_pin_min_bytes,
    UNAVAILABLE,
    UNAVAILABLE,
    UNAVAILABLE,
    UNAVAILABLE,
    application.ownVersion,
    application.ownVersion,
    utcTime,
  ];
}

/** Lists SoftHSM2's mechanisms, except those that the client's protocol version cannot encode. */
async function listMechanisms(
  application: SlotContext,
  id: number,
): Promise<readonly NativeMechanismInfo[]> {
  application.slots.find(id);
  const all = await application.partitions.mechanisms();
  const { version } = application;
  return version === P11_DIALECT
    ? all
    : all.filter(([type]) => getStockMechanisms(version).has(type));
}

/** Calls on the free slot take turns, so that a later one finds the token of an earlier one. */
function initToken(application: SlotContext, args: P11Args<'C_InitToken'>): Promise<[]> {
  const { slots } = application;
  const initialize = (): Promise<[]> => initializeSlot(application, args);
  return slots.find(args[0]) ? initialize() : slots.initializations.run(initialize);
}

async function initializeSlot(
  application: SlotContext,
  [id, soPin, label]: P11Args<'C_InitToken'>,
): Promise<[]> {
  const partition = application.slots.find(id);
  const requireNoSessions = (): void => {
    if (partition && application.hasSessions(partition)) throw fail('SESSION_EXISTS');
  };
  requireNoSessions();
  if (soPin === null) throw fail('ARGUMENTS_BAD');
  const { partition_pin_min_bytes: min, partition_pin_max_bytes: max } = LIMITS;
  if (soPin.length < min || soPin.length > max) throw fail('PIN_INCORRECT');
  if (partition) {
    const rv = await partition.initialize({ label, soPin }, requireNoSessions);
    if (rv !== CKR.OK) throw new P11Failure(rv);
    return [];
  }
  try {
    application.slots.fill(id, await application.partitions.create({ label, soPin }));
    return [];
  } catch (error) {
    throw isKeyspanError(error, 'LimitExceededException') ? fail('DEVICE_MEMORY') : error;
  }
}

/** The calls about slots and tokens, which need no session. */
export const SLOT_CALLS: Handlers = {
  C_GetSlotList: ({ slots }, [, capacity]) => [slots.list(capacity)],
  C_GetSlotInfo: ({ slots, ownVersion }, [id]) => {
    const isEmptied = slots.isEmptied(id);
    if (!isEmptied) slots.find(id);
    const flags = isEmptied ? 0 : CKF_TOKEN_PRESENT;
    const description = `Keyspan slot ID 0x${id.toString(16)}`;
    return [description, MANUFACTURER, flags, ownVersion, ownVersion];
  },
  C_GetTokenInfo: (application, [id]) => describeToken(application, id),
  C_GetMechanismList: async (application, [id, capacity]) => {
    const types = (await listMechanisms(application, id)).map(([type]) => type);
    return [listOrCount(types, capacity)];
  },
  C_GetMechanismInfo: async (application, [id, wanted]) => {
    const found = (await listMechanisms(application, id)).find(([type]) => type === wanted);
    if (!found) throw fail('MECHANISM_INVALID');
    return [found[1], found[2], found[3]];
  },
  C_InitToken: initToken,
  C_InitToken2: initToken,
};
