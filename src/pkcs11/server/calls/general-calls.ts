import { CKF } from '../../../core/pkcs11.js';
import { LIMITS } from '../../../core/limits.js';
import { P11_HANDSHAKE } from '../../../protocol/p11/calls.js';
import { nameMechanism } from '../../../protocol/p11/names.js';
import { listOrCount } from '../../../protocol/p11/codec.js';
import { readSoftHsmHandshake } from '../../../protocol/p11/softhsm-configuration.js';
import type { Slot } from '../application.js';
import { fail } from '../failure.js';
import type { Handlers } from './handlers.js';

const CRYPTOKI = { major: 2, minor: 40 } as const;
/** The label of the token in AWS's Client SDK 5. */
export const CLOUDHSM_LABEL = 'hsm1';
const MANUFACTURER = 'Keyspan';
/** the CK_SLOT_INFO flag for a slot that has a token */
const CKF_TOKEN_PRESENT = 1;
/** CK_UNAVAILABLE_INFORMATION */
const UNAVAILABLE = -1;
/** CK_EFFECTIVELY_INFINITE */
const INFINITE = 0;
const TOKEN_FLAGS = CKF.RNG | CKF.LOGIN_REQUIRED | CKF.USER_PIN_INITIALIZED | CKF.TOKEN_INITIALIZED;
/** a PIN is either a password, or a username of up to 31 characters, a colon and a password */
const PIN_BYTES = {
  min: LIMITS.hsm_password_min_chars,
  max: LIMITS.hsm_user_name_max_chars + 1 + LIMITS.hsm_password_max_chars,
} as const;
const DONT_BLOCK = 1;

/**
 * Returns the token's flags, including whether a wrong PIN was entered since the last correct one.
 */
const getTokenFlags = ({ wrongPins }: Slot): number =>
  TOKEN_FLAGS |
  (wrongPins.has('user') ? CKF.USER_PIN_COUNT_LOW : 0) |
  (wrongPins.has('so') ? CKF.SO_PIN_COUNT_LOW : 0);

/** Calls about the library, its slots and its tokens. */
export const GENERAL_CALLS: Handlers = {
  C_Initialize: (application, [handshake]) => {
    const softHsm = readSoftHsmHandshake(handshake);
    if (!softHsm && Buffer.from(handshake ?? []).toString('latin1') !== P11_HANDSHAKE) {
      throw fail('ARGUMENTS_BAD', "the client does not speak p11-kit's protocol");
    }
    if (application.isInitialized) throw fail('CRYPTOKI_ALREADY_INITIALIZED');
    if (softHsm) return application.openDirectory(softHsm).then(() => []);
    application.isInitialized = true;
    return [];
  },
  C_Finalize: (application) => {
    application.end();
    return [];
  },
  C_LocalAnswer: ({ options }) => [Number(options.observer.needsEveryCall)],
  C_GetInfo: (application) =>
    application.tokens?.getInfo() ?? [
      CRYPTOKI,
      MANUFACTURER,
      0,
      'Keyspan PKCS #11 bridge',
      application.libraryVersion,
    ],
  C_GetSlotList: ({ options }, [, capacity]) => [
    listOrCount(
      options.slots().map(({ id }) => id),
      capacity,
    ),
  ],
  C_GetSlotInfo: (application, [id]) => {
    const { cluster } = application.slot(id);
    const version = application.libraryVersion;
    return [`Keyspan ${cluster.id}`, MANUFACTURER, CKF_TOKEN_PRESENT, version, version];
  },
  C_GetTokenInfo: (application, [id]) => {
    const slot = application.slot(id);
    const { cluster } = slot;
    const sessions = application.listSessions(id);
    const version = application.libraryVersion;
    const writing = sessions.filter(({ isReadWrite }) => isReadWrite).length;
    return [
      application.options.cloudHsm ? CLOUDHSM_LABEL : cluster.id,
      MANUFACTURER,
      'Keyspan',
      cluster.id.slice('cluster-'.length).slice(0, 16),
      getTokenFlags(slot),
      INFINITE,
      sessions.length,
      INFINITE,
      writing,
      PIN_BYTES.max,
      PIN_BYTES.min,
      UNAVAILABLE,
      UNAVAILABLE,
      UNAVAILABLE,
      UNAVAILABLE,
      version,
      version,
      '',
    ];
  },
  C_GetMechanismList: (application, [id, capacity]) => {
    const types = application.mechanismsAt(id).map(({ type }) => type);
    return [listOrCount(types, capacity)];
  },
  C_GetMechanismInfo: (application, [id, type]) => {
    const info = application.mechanismsAt(id).find((one) => one.type === type);
    if (!info)
      throw fail(
        'MECHANISM_INVALID',
        `the token does not offer ${nameMechanism(type)} to this client`,
      );
    return [info.min, info.max, info.flags];
  },
  C_WaitForSlotEvent: async (application, [flags]) => {
    if ((flags & DONT_BLOCK) !== 0) throw fail('NO_EVENT');
    await new Promise<void>((resolve) => application.waiting.add(resolve));
    throw fail('CRYPTOKI_NOT_INITIALIZED');
  },
};
