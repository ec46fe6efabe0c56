// What the check needs to know about a session, and C_OpenSession's message has no argument for.
import type { P11Frame } from './frames.js';

/** The bits of a session's notes. */
export const SESSION_NOTE = {
  /** the program has passed `Notify` or `pApplication` */
  CALLBACK: 1,
  /** a forked child uses a session that its parent has opened */
  INHERITED: 2,
  /** the parent was logged in, and the child has called neither C_Initialize nor C_Login */
  PARENTS_LOGIN: 4,
  /** the parent may have left an operation or a search unfinished in it */
  PARENTS_OPERATION: 8,
} as const;

const NOTES_BYTES = 4;

/**
 * Reads the options of C_OpenSession in Keyspan's dialect. Older modules send none, and older
 * daemons ignore them.
 */
export const readSessionNotes = ({ options }: P11Frame): number =>
  options.length === NOTES_BYTES ? options.readUInt32BE() : 0;

export const hasNote = (notes: number | undefined, name: keyof typeof SESSION_NOTE): boolean =>
  ((notes ?? 0) & SESSION_NOTE[name]) !== 0;
