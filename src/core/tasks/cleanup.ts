/** The steps that stop the daemon's parts. They run in reverse order of registration. */
export class Cleanup {
  readonly #steps: (() => PromiseLike<void> | void)[] = [];

  defer(step: () => PromiseLike<void> | void): void {
    this.#steps.push(step);
  }

  /** Registers a part for disposal, and returns it. */
  use<T extends AsyncDisposable>(part: T): T {
    this.defer(() => part[Symbol.asyncDispose]());
    return part;
  }

  /** Runs every step, even if some fail. */
  async run(onError: (error: unknown) => void): Promise<void> {
    for (const step of this.#steps.splice(0).reverse()) {
      try {
        await step();
      } catch (error) {
        onError(error);
      }
    }
  }
}
