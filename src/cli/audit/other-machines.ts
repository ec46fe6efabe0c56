import { existsSync } from 'node:fs';
import { isKeyspanError } from '../../core/errors.js';
import { tryOr } from '../../core/fallback.js';
import type { Home } from '../../core/home-paths.js';
import type { AuditChunk, AuditPosition } from '../../protocol/keyspan/machines.js';
import { callOperator } from '../../installation/operator-client.js';
import { note } from '../../terminal/output.js';

/** Reads the audit logs of an installation's other machines, through this one's daemon. */
export class OtherMachines {
  readonly #home: Home;
  readonly #positions: Record<string, AuditPosition> = {};
  readonly #noted = new Set<string>();
  /** this machine's name, once the daemon has told it */
  #own: string | undefined;

  constructor(home: Home) {
    this.#home = home;
  }

  /**
   * Returns what they have written since the last call, and nothing for a single machine.
   * @param hsm to read that HSM's log instead of the daemons'
   */
  async read(hsm?: string): Promise<readonly AuditChunk[]> {
    if (!existsSync(this.#home.machine)) return [];
    try {
      const answer = await callOperator(this.#home, 'MachineAudit', { hsm, from: this.#positions });
      this.#own = answer.machine;
      for (const name of answer.unreachable) this.#note(`Machine ${name} cannot be reached.`);
      for (const { machine, next } of answer.chunks) this.#positions[machine] = next;
      return answer.chunks;
    } catch (error) {
      if (!isKeyspanError(error)) throw error;
      this.#note('No daemon answers here, so the other machines cannot be read.');
      return [];
    }
  }

  /** Says that a search did not reach the beginning of a machine's log. */
  noteCut({ machine }: AuditChunk): void {
    this.#note(`Only the end of the log of ${machine} was searched. Run this there for the rest.`);
  }

  /** Sorts the lines of all machines by time, and names the machine in each. */
  merge(
    own: readonly string[],
    others: readonly (readonly [string, readonly string[]])[],
  ): string[] {
    if (this.#own === undefined) return [...own];
    const entries = [[this.#own, own] as const, ...others].flatMap(([machine, lines]) =>
      lines.map((line) => label(line, machine)),
    );
    return entries.sort((a, b) => a.second - b.second).map(({ line }) => line);
  }

  #note(text: string): void {
    if (!this.#noted.has(text)) note(text);
    this.#noted.add(text);
  }
}

/** API calls have their time in whole seconds, so finer sorting would reorder a machine's lines. */
function label(line: string, machine: string): { line: string; second: number } {
  const entry = tryOr(() => JSON.parse(line) as Record<string, unknown> | null, undefined);
  if (!entry) return { line, second: 0 };
  const second = Math.floor(Date.parse(String(entry['eventTime'] ?? entry['time'])) / 1_000) || 0;
  return { line: JSON.stringify({ ...entry, machine }), second };
}
