import { spawn } from 'node:child_process';
import { once } from 'node:events';

/** A running interpreter.c. */
export class Interpreter {
  readonly #child;
  readonly #closed;
  #output = '';

  constructor(program: string, module: string, env: Readonly<Record<string, string>>) {
    this.#child = spawn(program, [module], { env, stdio: ['pipe', 'pipe', 'ignore'] });
    this.#closed = once(this.#child, 'close');
    this.#child.stdout.on('data', (chunk: Buffer) => (this.#output += chunk.toString()));
    // it may crash before it has read everything
    this.#child.stdin.on('error', () => undefined);
  }

  send(lines: readonly string[]): this {
    this.#child.stdin.write(lines.map((line) => `${line}\n`).join(''));
    return this;
  }

  async waitForResults(count: number): Promise<void> {
    while (this.#output.split('\n').length <= count && this.#child.stdout.readable) {
      await Promise.race([once(this.#child.stdout, 'data'), this.#closed]);
    }
  }

  /** @returns a line for each call that returned */
  async finish(): Promise<string[]> {
    this.#child.stdin.end();
    await this.#closed;
    return this.#output.split('\n').slice(0, -1);
  }
}
