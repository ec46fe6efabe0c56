/** A connection from a leader. */
interface LeaderConnection {
  close(): void;
}

/**
 * Fences the leaders of an installation on several machines (src/machines/DESIGN.md). Once a leader
 * has connected, no earlier one gets another request in, not even one that is already on its way.
 */
export class Terms {
  #newest = 0;
  readonly #connections = new Set<LeaderConnection>();

  /** @returns false if a later leader has connected */
  admit(term: number, connection: LeaderConnection): boolean {
    if (term < this.#newest) return false;
    if (term > this.#newest) for (const earlier of this.#connections) earlier.close();
    this.#newest = term;
    this.#connections.add(connection);
    return true;
  }

  forget(connection: LeaderConnection): void {
    this.#connections.delete(connection);
  }
}
