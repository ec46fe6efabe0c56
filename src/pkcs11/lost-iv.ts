// The clients that never pass on the AES-GCM IV which an HSM writes into their parameter.
import { hasNote } from '../protocol/p11/call-notes.js';
import type { Program } from '../protocol/p11/frames.js';

export type IvLosingClient = "Java's SunPKCS11" | "p11-kit's server";

/** `p11-kit server` loads modules in this program, whose replies have no place for an IV. */
const REMOTE_PROGRAM = 'p11-kit-remote';

/** Names the client of a call, if that is known to lose a generated IV. */
export function findIvLosingClient(
  { program }: { readonly program: Program | undefined },
  request: { readonly notes?: number | undefined } | undefined,
): IvLosingClient | undefined {
  if (hasNote(request?.notes, 'FROM_SUNPKCS11')) return "Java's SunPKCS11";
  return program?.program === REMOTE_PROGRAM ? "p11-kit's server" : undefined;
}
