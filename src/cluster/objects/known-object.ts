import type { KeyInfo } from '../../protocol/hsm/key-frames.js';
import type { P11Value } from '../../protocol/p11/attributes.js';
import { hasFlag, type FlagName } from '../../protocol/hsm/objects.js';
import { hasKemUse, isKemUse, type KemUse } from '../../protocol/hsm/kem-uses.js';
import type { HsmKeyId } from '../../core/ids.js';
import type { KeyFamily } from '../../protocol/p11/mechanism-table.js';

/** Why an attribute's value is not available here; see `getAttribute`. */
export type Unreadable = 'absent' | 'sensitive' | 'content';

/** The daemon's cached view of an object in the cluster. */
export class KnownObject {
  readonly info: KeyInfo;
  /** the owning session's handle for a session object; 0 for a token object */
  readonly session: number;
  /** cached attributes */
  readonly values = new Map<number, P11Value | Unreadable>();
  /** the attributes within the value of a certificate or data object, once it has been read */
  content: ReadonlyMap<number, Uint8Array> | undefined;

  constructor(info: KeyInfo, session = 0) {
    this.info = info;
    this.session = session;
  }

  get id(): HsmKeyId {
    return this.info.id;
  }

  get isKey(): boolean {
    const { class: kind } = this.info.object;
    return kind === 'secret-key' || kind === 'private-key' || kind === 'public-key';
  }

  has(flag: FlagName | KemUse): boolean {
    const { object } = this.info;
    return isKemUse(flag) ? hasKemUse(object, flag) : hasFlag(object.flags, flag);
  }

  get family(): KeyFamily {
    const { type, curve } = this.info.object;
    if (type === 'ec') return curve === 'ed25519' ? 'edwards' : 'ec';
    return this.isKey ? type : 'none';
  }
}
