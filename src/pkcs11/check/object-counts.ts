import { isKeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { BoundedMap } from '../../core/memo.js';
import { CKA } from '../../core/pkcs11.js';
import { findExceededQuota, HSM2_QUOTAS } from '../../protocol/rules/capacity.js';
import type { Breach } from '../../protocol/rules/cloudhsm-rules.js';
import type { ObjectClass } from '../../protocol/hsm/objects.js';
import type { NewObject } from '../server/cloudhsm/creation.js';
import type { FinishedCall } from '../trace/tracer.js';
import { countTokenObjects, findSession } from './caller.js';

/** Counts the token objects that the programs of a check have created and not destroyed. */
export class ObjectCounts {
  readonly #tokens = new BoundedMap<Map<ObjectClass, number>>(LIMITS.p11_check_keys_max);

  add(finished: FinishedCall, objects: readonly NewObject[]): Breach[] {
    const { application, request, result } = finished;
    const added = objects.flatMap((one) =>
      one.template.value(CKA.TOKEN) === true ? one.class : [],
    );
    if (!result.values) {
      const rule = objects[0]?.class === 'certificate' ? 'certificate-count' : 'key-count';
      return isKeyspanError(result.error, 'HsmFull') ? [{ rule }] : [];
    }
    const counts = this.#find(finished);
    const count = (of: ObjectClass): number => counts.get(of) ?? 0;
    for (const of of added) counts.set(of, count(of) + 1);
    if (!findExceededQuota(HSM2_QUOTAS, added, count)) return [];
    // a cluster also loses objects without a call, as when a test restores a snapshot
    const recount = (of: ObjectClass): number =>
      countTokenObjects(application, request.args[0] as number, of) ?? count(of);
    const exceeded = findExceededQuota(HSM2_QUOTAS, added, recount);
    return exceeded ? [{ rule: exceeded.rule }] : [];
  }

  /** @param of if it is unknown, all counts are lowered, so that none is too high */
  remove(finished: FinishedCall, of: ObjectClass | undefined): void {
    const counts = this.#find(finished);
    for (const [one, count] of counts)
      if ((of ?? one) === one && count > 0) counts.set(one, count - 1);
  }

  clear(finished: FinishedCall): void {
    this.#find(finished).clear();
  }

  #find({ application, request }: FinishedCall): Map<ObjectClass, number> {
    const token = findSession(application, request.args[0] as number)?.token;
    return this.#tokens.getOrInsertComputed(token ?? '', () => new Map());
  }
}
