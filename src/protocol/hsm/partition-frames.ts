import { LIMITS } from '../../core/limits.js';
import { bytes, int, list, nullable, object, oneOf, optional, text } from '../schema.js';
import { keyId, stamp } from './key-schemas.js';

/** The operations for partitions (src/cluster/partitions/DESIGN.md). */

/** The name of the file with a partition's label and PINs. Each other file is one object. */
export const TOKEN_FILE = 'token';
export const TOKEN_LABEL_BYTES = 32;

const serial = text({ max: 16, pattern: /^[0-9a-f]{16}$/ });
const file = text({ max: 64, pattern: /^[0-9a-z-]+$/ });
const number = int({ min: 0 });
const pin = bytes({ max: LIMITS.partition_pin_max_bytes });
const piece = bytes({ max: LIMITS.p11_chunk_max_bytes });

export const PARTITION_FIELDS = {
  open: object({ serial, keyIds: list(keyId, { max: LIMITS.partition_objects_max + 1 }) }),
  mount: object({ mount: number }),
  init: object({
    mount: number,
    label: bytes({ min: TOKEN_LABEL_BYTES, max: TOKEN_LABEL_BYTES }),
    soPin: pin,
    pin: optional(pin),
  }),
  seal: object({ mount: number, file, keyId, stamp }),
  instance: object({ instance: number }),
  call: object({
    instance: number,
    /** the application's request; `null`: it was uploaded */
    body: nullable(piece),
    /** of p11-kit's protocol, or Keyspan's dialect */
    version: oneOf(0, 1, 2, 0x4b),
    /** the instance's handles for those in the request: the session, then the objects */
    handles: list(number, { min: 1, max: 3 }),
  }),
  upload: object({ instance: number, session: number, offset: number, piece }),
  download: object({ instance: number, session: number, offset: number }),
  direct: object({
    instance: number,
    /** the number of the Init call */
    init: number,
    mechanism: number,
    /** the key's handle in the application, and in the instance */
    handle: number,
    key: number,
    /** of the HSM's permits; set by the channel */
    generation: optional(number),
  }),
} as const;

/** An object's handle in an instance, and its file; `null` for a session object. */
export type InstanceObject = readonly [handle: number, file: string | null];

/** The files of a partition that a call changed. They count once they are committed. */
export interface FileChanges {
  readonly written: readonly string[];
  readonly removed: readonly string[];
  /** CK_TOKEN_INFO.flags, if the token's own file was written */
  readonly flags?: number | undefined;
}

/** What SoftHSM2 did with a call. */
export interface CallOutcome {
  readonly rv: number;
  /** the values of the reply, if the call succeeded */
  readonly values: readonly unknown[];
  /** whether the session has an active operation now */
  readonly isActive?: boolean;
  /** the objects that the call created or found */
  readonly objects?: readonly InstanceObject[];
  /** handles that are no longer valid */
  readonly invalidated?: readonly number[];
  readonly changes?: FileChanges | undefined;
}

export type MechanismInfo = readonly [type: number, min: number, max: number, flags: number];

export interface PartitionResults {
  'partition-mechanisms': { readonly mechanisms: readonly MechanismInfo[] };
  'partition-open': { readonly mount: number };
  'partition-close': Record<string, never>;
  'partition-init': CallOutcome;
  'partition-seal': { readonly masked: Uint8Array; readonly proof: Uint8Array };
  'partition-attach': { readonly instance: number };
  'partition-detach': Record<string, never>;
  'partition-objects': { readonly objects: readonly InstanceObject[] };
  /** `size`: the outcome is too large for a frame; its CBOR must be downloaded */
  'partition-call': CallOutcome | { readonly size: number };
  'partition-upload': Record<string, never>;
  'partition-download': { readonly piece: Uint8Array };
  'partition-direct': { readonly socket: string; readonly ticket: string };
}
