import type { HsmId, HsmKeyId } from '../../core/ids.js';

/** The session keys of one login, each mapped to the only HSM that holds it. */
export class SessionKeys extends Map<HsmKeyId, HsmId> {
  /** The HSM on which the login keeps its session keys, if it has any. */
  get hsm(): HsmId | undefined {
    const [hsm] = this.values();
    return hsm;
  }

  /** Lists the session keys held by HSMs other than `hsm`. */
  notOn(hsm: HsmId | undefined): HsmKeyId[] {
    return [...this].filter(([, holder]) => holder !== hsm).map(([id]) => id);
  }
}
