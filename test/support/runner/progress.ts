import type { Reporter, TestModule, TestSpecification } from 'vitest/node';

const INTERVAL_MS = 30_000;

/** Prints twice a minute how many files are done. */
export class Progress implements Reporter {
  #timer: NodeJS.Timeout | undefined;
  #done = 0;
  #failed = 0;

  onTestRunStart({ length }: readonly TestSpecification[]): void {
    [this.#done, this.#failed] = [0, 0];
    const print = (): void => {
      const failures = this.#failed > 0 ? `, of which ${this.#failed} failed` : '';
      process.stdout.write(`keyspan: ran ${this.#done} of ${length} test files${failures}\n`);
    };
    this.#timer = setInterval(print, INTERVAL_MS).unref();
  }

  onTestModuleEnd(module: TestModule): void {
    this.#done += 1;
    if (module.state() === 'failed') this.#failed += 1;
  }

  onTestRunEnd(): void {
    clearInterval(this.#timer);
  }
}
