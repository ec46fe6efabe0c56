// The HSM operations for partitions (see src/cluster/partitions/DESIGN.md).
import type { HsmKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { bytes, int, list, nullable, object, oneOf, optional, text } from '../schema.js';
import { keyId, stamp } from './key-schemas.js';

/**
 * The name of the token file, which holds a partition's label and PINs. Every other file holds one
 * object.
 */
export const TOKEN_FILE = 'token';
export const TOKEN_LABEL_BYTES = 32;
/** A `partition-call` for this instance does nothing, so that only faults can affect it. */
export const NO_INSTANCE = 0;

const serial = text({ max: 16, pattern: /^[0-9a-f]{16}$/ });
const file = text({ max: 64, pattern: /^[0-9a-z-]+$/ });
const number = int({ min: 0 });
const pin = bytes({ max: LIMITS.partition_pin_max_bytes });
const piece = bytes({ max: LIMITS.p11_chunk_max_bytes });
const label = bytes({ min: TOKEN_LABEL_BYTES, max: TOKEN_LABEL_BYTES });

const ALL_FILES = { max: LIMITS.partition_objects_max + 1 };

export const PARTITION_FIELDS = {
  open: object({
    serial,
    keyIds: list(keyId, ALL_FILES),
    /** those of the files that the HSM may lack, because no HSM has them */
    lost: optional(list(keyId, ALL_FILES)),
  }),
  update: object({ mount: number, keyIds: list(keyId, ALL_FILES), removed: list(file, ALL_FILES) }),
  mount: object({ mount: number }),
  init: object({
    mount: number,
    label,
    soPin: pin,
    pin: optional(pin),
  }),
  seal: object({ mount: number, file, keyId, stamp }),
  instance: object({ instance: number }),
  call: object({
    instance: number,
    /** the application's request; `null` if it was uploaded in pieces beforehand */
    body: nullable(piece),
    /** the version of p11-kit's protocol, or 0x4b for Keyspan's dialect */
    version: oneOf(0, 1, 2, 0x4b),
    /**
     * the instance's handles, which replace those in the request: first the session, then the
     * objects
     */
    handles: list(number, { min: 1, max: 3 }),
  }),
  upload: object({ instance: number, session: number, offset: number, piece }),
  download: object({ instance: number, session: number, offset: number }),
  direct: object({
    instance: number,
    /** the protocol's id of the Init call */
    init: number,
    mechanism: number,
    /** `handle` is the key's handle in the application, and `key` is its handle in the instance */
    handle: number,
    key: number,
    /** the generation of the HSM's permits; set by the channel */
    generation: optional(number),
  }),
} as const;

/** An object's handle in an instance, and its file name, which is `null` for a session object. */
export type InstanceObject = readonly [handle: number, file: string | null];

/**
 * The files of a partition that a call changed. The changes take effect only when they are
 * committed.
 */
export interface FileChanges {
  readonly written: readonly string[];
  readonly removed: readonly string[];
  /** CK_TOKEN_INFO.flags, if the token file was written */
  readonly flags?: number | undefined;
}

/** The outcome of a call to SoftHSM2. */
export interface CallOutcome {
  readonly rv: number;
  /** the values of the reply, if the call succeeded */
  readonly values: readonly unknown[];
  /** whether the session has an active operation after the call */
  readonly isActive?: boolean;
  /** the objects that the call created or found */
  readonly objects?: readonly InstanceObject[];
  /** handles that are no longer valid */
  readonly invalidated?: readonly number[];
  readonly changes?: FileChanges | undefined;
}

export type NativeMechanismInfo = readonly [type: number, min: number, max: number, flags: number];

export interface PartitionResults {
  'partition-mechanisms': {
    readonly mechanisms: readonly NativeMechanismInfo[];
    readonly version: { readonly major: number; readonly minor: number };
  };
  'directory-open': Record<string, never>;
  'directory-call': Record<string, never>;
  /** nothing is mounted if the HSM lacks a file that is not lost */
  'partition-open': { readonly mount: number } | { readonly lacking: readonly HsmKeyId[] };
  'partition-update': Record<string, never>;
  'partition-close': Record<string, never>;
  'partition-init': CallOutcome;
  'partition-seal': { readonly masked: Uint8Array; readonly proof: Uint8Array };
  'partition-attach': { readonly instance: number };
  'partition-detach': Record<string, never>;
  'partition-objects': { readonly objects: readonly InstanceObject[] };
  /**
   * only `size` is returned if the outcome is too large for a frame; it must then be downloaded as
   * CBOR
   */
  'partition-call': CallOutcome | { readonly size: number };
  'partition-upload': Record<string, never>;
  'partition-download': { readonly piece: Uint8Array };
  'partition-direct': { readonly socket: string; readonly ticket: string };
}
