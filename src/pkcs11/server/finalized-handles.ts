// Handles are derived from ids, so they would outlive C_Finalize, which PKCS #11 does not promise.
import { LIMITS } from '../../core/limits.js';
import { BoundedMap } from '../../core/memo.js';
import type { Program, ProgramRun } from '../../protocol/p11/frames.js';

/** The handles that a process has obtained since its last C_Finalize, over all its connections. */
export class FreshHandles {
  /** undefined once there are too many to remember */
  #handles: Set<number> | undefined = new Set();

  add(handle: number): void {
    if (this.#handles && this.#handles.add(handle).size > LIMITS.p11_check_keys_max)
      this.#handles = undefined;
  }

  /** Whether it is certain that the process has not obtained the handle again. */
  lacks(handle: number): boolean {
    return this.#handles?.has(handle) === false;
  }
}

interface Process {
  readonly run: ProgramRun | undefined;
  readonly program: Program | undefined;
}

/** A forked child shares its parent's run, but its C_Finalize leaves the parent's handles valid. */
const nameProcess = ({ run, program }: Process): string | undefined =>
  run && program && `${run.id} ${program.pid}`;

/**
 * The processes that have last called C_Finalize. A new connection alone says nothing, because the
 * module also reconnects by itself.
 */
export class FinalizedProcesses {
  readonly #processes = new BoundedMap<FreshHandles>(LIMITS.p11_finalized_processes_max);

  add(process: Process): void {
    const name = nameProcess(process);
    if (name === undefined) return;
    this.#processes.delete(name);
    this.#processes.set(name, new FreshHandles());
  }

  /** @returns undefined if the process is not known to have called C_Finalize */
  find(process: Process): FreshHandles | undefined {
    const name = nameProcess(process);
    return name === undefined ? undefined : this.#processes.get(name);
  }
}
