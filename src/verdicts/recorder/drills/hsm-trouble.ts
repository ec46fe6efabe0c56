import type { Clusters } from '../../../cluster/clusters.js';
import type { Member } from '../../../cluster/records/member.js';
import { waitWhileExpected } from '../../../cluster/sessions/wait-for-hsm.js';
import { deadlineIn, pause } from '../../../core/deadline.js';
import { tryOr } from '../../../core/fallback.js';
import { LIMITS } from '../../../core/limits.js';

/** Kills or stops a real HSM process for a drill. The supervisor finds out as it always does. */
export class HsmTrouble {
  readonly #clusters: Clusters;
  #disturbed: Member | undefined;
  #resume: (() => void) | undefined;

  constructor(clusters: Clusters) {
    this.#clusters = clusters;
  }

  /** Returns once the daemon has noticed. The HSM then restarts without its session keys. */
  async kill(id: string | undefined): Promise<void> {
    await this.recover();
    const member = this.#select(id);
    if (!member?.channel) return;
    const { closed } = member.channel;
    this.#clusters.withHsm(member.id)?.crash(member.id);
    await pause(LIMITS.request_timeout_ms, closed);
  }

  async hang(id: string | undefined): Promise<void> {
    await this.recover();
    const pid = this.#select(id)?.supervisor.pid;
    if (pid === undefined) return;
    const signal = (name: NodeJS.Signals): boolean => tryOr(() => process.kill(pid, name), false);
    const timer = setTimeout(() => this.#resume?.(), LIMITS.drill_outage_ms);
    this.#resume = () => {
      this.#resume = undefined;
      clearTimeout(timer);
      signal('SIGCONT');
    };
    signal('SIGSTOP');
  }

  /** Waits until the HSM is in service again, so that the next failure finds a whole cluster. */
  async recover(): Promise<void> {
    this.#resume?.();
    const member = this.#disturbed;
    this.#disturbed = undefined;
    if (!member) return;
    const isBack = (): boolean => member.channel !== undefined;
    await waitWhileExpected(() => [member], isBack, deadlineIn(LIMITS.request_timeout_ms));
  }

  #select(id: string | undefined): Member | undefined {
    const active = this.#clusters.all.flatMap(({ members }) => members).filter((m) => m.channel);
    return (this.#disturbed = active.find((member) => member.id === id) ?? active[0]);
  }
}
