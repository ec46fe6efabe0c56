// What the daemon needs to know about a call, and the call's message has no argument for.
import type { P11Frame } from './frames.js';

/** The bits of a call's notes. The first four are for C_OpenSession, the others for AES-GCM. */
export const CALL_NOTE = {
  /** the program has passed `Notify` or `pApplication` */
  CALLBACK: 1,
  /** a forked child uses a session that its parent has opened */
  INHERITED: 2,
  /** the parent was logged in, and the child has called neither C_Initialize nor C_Login */
  PARENTS_LOGIN: 4,
  /** the parent may have left an operation or a search unfinished in it */
  PARENTS_OPERATION: 8,
  /** Java's SunPKCS11 has asked for an IV */
  FROM_SUNPKCS11: 16,
  /** a watched library has replaced an IV of zeros, so the record has the library's IV */
  GENERATED_IV: 32,
} as const;

const NOTES_BYTES = 4;

/**
 * Reads the options of a request in Keyspan's dialect. Older modules send none, and older
 * daemons ignore them.
 */
export const readCallNotes = ({ options }: P11Frame): number =>
  options.length === NOTES_BYTES ? options.readUInt32BE() : 0;

export const hasNote = (notes: number | undefined, name: keyof typeof CALL_NOTE): boolean =>
  ((notes ?? 0) & CALL_NOTE[name]) !== 0;
