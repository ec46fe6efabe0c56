import { LIMITS } from '../../../core/limits.js';
import { countSessions } from '../../../pkcs11/check/caller.js';
import type { ObservedApplication } from '../../../pkcs11/observed-application.js';
import { describeProgram } from '../../../protocol/p11/frames.js';
import { SESSIONS_OUTCOME } from './open-resources.js';
import type { Tally, WasteList } from './waste-list.js';

const describe = (count: string): string => `At its peak, it had ${count} ${SESSIONS_OUTCOME}`;

/** Notes an application that nears the limit of sessions, whatever its tests did with them. */
export class SessionPeaks {
  readonly #list: WasteList;
  readonly #peaks = new WeakMap<ObservedApplication, Tally>();

  constructor(list: WasteList) {
    this.#list = list;
  }

  noteNewSession(application: ObservedApplication): void {
    const count = countSessions(application);
    if (count < LIMITS.waste_sessions_min) return;
    const scope = describeProgram(application.program) ?? {};
    const peak = this.#peaks.get(application) ?? { rule: 'open-sessions', scope, count, describe };
    peak.count = Math.max(peak.count, count);
    this.#peaks.set(application, peak);
    this.#list.offer(peak);
  }
}
