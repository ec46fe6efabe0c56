import { LIMITS } from '../../core/limits.js';
import { BoundedMap } from '../../core/memo.js';
import type { ObservedApplication } from '../observed-application.js';
import { Application } from '../server/application.js';
import type { FinishedCall } from '../trace/tracer.js';

/** A handle of a cluster's object is the same in a program and in its forked children. */
function nameKey(application: ObservedApplication, handle: number): string | undefined {
  if (!(application instanceof Application) || application.softHsm) return undefined;
  return application.run && `${application.run.id} ${handle}`;
}

/** Remembers which process has created each session key, for programs that use Keyspan's module. */
export class SessionKeyOwners {
  readonly #pids = new BoundedMap<number>(LIMITS.p11_check_keys_max);

  add(application: ObservedApplication, handle: number): void {
    const name = nameKey(application, handle);
    if (name !== undefined && application.program) this.#pids.set(name, application.program.pid);
  }

  /** Whether a call has failed with a key that another process of its program has created. */
  explainsFailure({ application, result }: FinishedCall, handle: number): boolean {
    // its owner may have made it a token key since
    if (result.values) return false;
    const name = nameKey(application, handle);
    const owner = name === undefined ? undefined : this.#pids.get(name);
    return owner !== undefined && owner !== application.program?.pid;
  }
}
