import type { FinishedCall } from '../trace/tracer.js';

/** Notes whether the programs of a check have looked for a token in vain. */
export class TokenSearch {
  #hasFailed = false;
  #hasSucceeded = false;

  get foundNothing(): boolean {
    return this.#hasFailed && !this.#hasSucceeded;
  }

  /** grows with each change of the result */
  get size(): number {
    return Number(this.#hasFailed) + Number(this.#hasSucceeded);
  }

  note({ request: { call }, result: { values } }: FinishedCall): void {
    if (this.#hasSucceeded) return;
    if (call === 'C_Initialize' && !values) this.#hasFailed = true;
    if (call === 'C_GetSlotList' && values) this.#noteResult(!isEmptyList(values[0]));
    if (call === 'C_OpenSession' || call === 'C_GetTokenInfo') this.#noteResult(Boolean(values));
  }

  #noteResult(hasFoundToken: boolean): void {
    if (hasFoundToken) this.#hasSucceeded = true;
    else this.#hasFailed = true;
  }
}

/** A call that only asks for the length gets a number. */
const isEmptyList = (slots: unknown): boolean =>
  (Array.isArray(slots) ? slots.length : slots) === 0;
