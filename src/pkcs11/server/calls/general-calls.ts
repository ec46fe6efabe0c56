import { P11_HANDSHAKE } from '../../../protocol/p11/calls.js';
import { nameMechanism } from '../../../protocol/p11/names.js';
import { listOrCount } from '../../../protocol/p11/codec.js';
import { fail } from '../failure.js';
import { identifyToken } from '../token-identity.js';
import type { Handlers } from './handlers.js';
import { readRun } from '../../../protocol/p11/frames.js';

const CRYPTOKI = { major: 2, minor: 40 } as const;
const MANUFACTURER = 'Keyspan';
/** the CK_SLOT_INFO flag for a slot that has a token */
const CKF_TOKEN_PRESENT = 1;
/** CK_UNAVAILABLE_INFORMATION */
const UNAVAILABLE = -1;
const DONT_BLOCK = 1;

/** Calls about the library, its slots and its tokens. */
export const GENERAL_CALLS: Handlers = {
  C_Initialize: (application, [handshake, , reserved]) => {
    if (Buffer.from(handshake ?? []).toString('latin1') !== P11_HANDSHAKE) {
      throw fail('ARGUMENTS_BAD', "the client does not speak p11-kit's protocol");
    }
    if (application.isInitialized) throw fail('CRYPTOKI_ALREADY_INITIALIZED');
    application.isInitialized = true;
    application.run = readRun(reserved);
    application.freshHandles = application.options.finalized.find(application);
    return [];
  },
  C_Finalize: (application) => {
    application.options.finalized.add(application);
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
  C_GetSlotList: ({ options, slotList }, [, capacity]) => [
    slotList.answer(
      options.slots().map(({ id }) => id),
      capacity,
    ),
  ],
  C_GetSlotInfo: (application, [id]) => {
    const slot = application.slot(id);
    const { manufacturer, version } = identifyToken(application, slot);
    return [`Keyspan ${slot.cluster.id}`, manufacturer, CKF_TOKEN_PRESENT, version, version];
  },
  C_GetTokenInfo: (application, [id]) => {
    const slot = application.slot(id);
    const token = identifyToken(application, slot);
    const sessions = application.listSessions(id);
    const writing = sessions.filter(({ isReadWrite }) => isReadWrite).length;
    return [
      token.label,
      token.manufacturer,
      token.model,
      slot.cluster.id.slice('cluster-'.length).slice(0, 16),
      token.flags,
      token.sessionsMax,
      sessions.length,
      token.sessionsMax,
      writing,
      token.pinBytes.max,
      token.pinBytes.min,
      UNAVAILABLE,
      UNAVAILABLE,
      UNAVAILABLE,
      UNAVAILABLE,
      token.version,
      token.version,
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
