import {
  isBootId,
  isClusterId,
  isHsmId,
  type BootId,
  type ClusterId,
  type HsmId,
} from '../../core/ids.js';
import { id, int, object, oneOf, optional, type Infer } from '../schema.js';

/** The versions that the daemon and an HSM announce to each other in their first frames. */
export const FRAME_VERSION = 2;
export const RECORD_VERSION = 1;

export const hello = object({
  hello: oneOf(FRAME_VERSION),
  recordVersion: int({ min: 1 }),
  hsm: id<HsmId>(isHsmId),
  cluster: id<ClusterId>(isClusterId),
  /**
   * only sent by a daemon on one of several machines: the leader's term, or 0 for a follower, which
   * may change nothing
   */
  term: optional(int({ min: 0 })),
  /** only sent by the HSM; `epoch` is the newest one on its token */
  boot: optional(id<BootId>(isBootId)),
  epoch: optional(int({ min: 0 })),
  phase: optional(oneOf('new', 'member')),
});
export type Hello = Infer<typeof hello>;
