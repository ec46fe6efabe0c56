// What the daemon and the module in SoftHSM2's place agree on (src/pkcs11/watch/DESIGN.md).
import { CKA } from '../../core/pkcs11.js';
import type { P11CallName } from './calls.js';

export const WATCH_VERSION = 1;
export const WATCH_SECRET_CHARS = 32;
/** beside the socket; the control file's name is the secret itself */
export const WATCH_SECRET_FILE = 'secret';

/** The positions of the control file's numbers, which have 32 bits in the machine's byte order. */
export const CONTROL = {
  flags: 0,
  epoch: 1,
  lost: 2,
  unanswered: 3,
  beat: 4,
  stalled: 5,
  asked: 6,
  greetings: 14,
} as const;
/** The file fills a page. A module refuses one that is shorter than its own fields. */
export const CONTROL_BYTES = 4_096;
/** Each call's id is below this. */
export const WATCH_CALL_IDS = 160;
/** `asked` has this many, with a bit for each call that must ask. Calls may share a bit. */
export const WATCH_ASKED_WORDS = 8;

/** The flags of the control file. */
export const WATCH = {
  RUNNING: 1,
  EVERY_CALL: 2,
  /** records have their objects' attributes, and programs wait instead of dropping them */
  CHECK: 4,
  ASK: 8,
  /** the watched library is not a build of SoftHSM2 */
  OTHER_LIBRARY: 16,
  /** a program's first call asks, and handles that a failure has ended stay invalid */
  DRILL: 32,
} as const;

/** The module's messages, by the code of their frame. */
export const MESSAGE = {
  HELLO: 1,
  DIRECTORY: 2,
  TOKENS: 3,
  OBJECT: 4,
  RECORD: 5,
  BEFORE: 6,
  AFTER: 7,
  /** the test that the next record belongs to */
  TEST: 8,
} as const;

/** How much of a call its record has. */
export const RECORD = { BARE: 0, WITH_ARGUMENTS: 1, WITH_RESULTS: 2 } as const;

/** What an application loses with a failure. */
export const LOSES = {
  OPERATION: 1,
  SESSION: 2,
  LOGIN: 4,
  /** all its sessions on the token */
  TOKEN: 8,
  /** the session objects of all tokens */
  OBJECTS: 16,
} as const;

/** The public attributes that reasons and the check need of an object. */
export const WATCHED_ATTRIBUTES: readonly number[] = [
  CKA.CLASS,
  CKA.KEY_TYPE,
  CKA.LABEL,
  CKA.ID,
  CKA.TOKEN,
  CKA.PRIVATE,
  CKA.LOCAL,
  CKA.SENSITIVE,
  CKA.EXTRACTABLE,
  CKA.VALUE_LEN,
  CKA.EC_PARAMS,
  CKA.MODULUS,
  CKA.PUBLIC_EXPONENT,
  CKA.ALLOWED_MECHANISMS,
  CKA.TRUSTED,
  CKA.WRAP_WITH_TRUSTED,
  CKA.ALWAYS_AUTHENTICATE,
  CKA.ALWAYS_SENSITIVE,
  CKA.NEVER_EXTRACTABLE,
  CKA.MODIFIABLE,
  CKA.COPYABLE,
  CKA.DESTROYABLE,
  CKA.ENCRYPT,
  CKA.DECRYPT,
  CKA.SIGN,
  CKA.SIGN_RECOVER,
  CKA.VERIFY,
  CKA.VERIFY_RECOVER,
  CKA.WRAP,
  CKA.UNWRAP,
  CKA.DERIVE,
];

/** The calls that open and close sessions, and so are recorded even without a trace. */
export const SESSION_CHANGES: ReadonlySet<P11CallName> = new Set<P11CallName>([
  'C_Initialize',
  'C_Finalize',
  'C_OpenSession',
  'C_CloseSession',
  'C_CloseAllSessions',
  'C_Login',
  'C_LoginUser',
  'C_Logout',
]);

export const DIRECTORY = {
  OK: 0,
  NO_CONFIGURATION: 1,
  MISSING: 2,
  UNREADABLE: 3,
  READ_ONLY: 4,
  FOREIGN_TOKEN: 5,
} as const;

export interface TokenDirectory {
  /** one of `DIRECTORY` */
  readonly state: number;
  /** the configuration's path if that cannot be read */
  readonly path: string;
}

/** @returns undefined if nothing is wrong */
export function explainDirectory({ state, path }: TokenDirectory): string | undefined {
  switch (state) {
    case DIRECTORY.NO_CONFIGURATION:
      return `SoftHSM2's configuration ${JSON.stringify(path)} cannot be read`;
    case DIRECTORY.MISSING:
      return `the token directory ${path} does not exist`;
    case DIRECTORY.UNREADABLE:
      return `the program's user cannot read the token directory ${path}`;
    case DIRECTORY.READ_ONLY:
      return `the program's user cannot write to the token directory ${path}`;
    case DIRECTORY.FOREIGN_TOKEN:
      return `the token directory ${path} has a token that the program's user cannot read`;
    default:
      return undefined;
  }
}
