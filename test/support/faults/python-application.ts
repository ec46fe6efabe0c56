import { spawn, type ChildProcessByStdio } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import type { Readable, Writable } from 'node:stream';
import { expect } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import { ckrName } from '../../../src/core/pkcs11.js';

/** For a test with the tag `python`, this is the system's, which has boto3. */
export const PYTHON = 'python3';
export const APPLICATION = packageFile('test/support/faults/application.py');

/** A PKCS #11 application in its own process, which a test drives call by call. */
export class PythonApplication implements AsyncDisposable {
  readonly #child: ChildProcessByStdio<Writable, Readable, null>;
  readonly #lines: AsyncIterator<string>;
  readonly #closed: Promise<unknown>;

  /** @param env has KEYSPAN_P11_PIN, and the library in MODULE or KEYSPAN_PKCS11_MODULE */
  constructor(env: NodeJS.ProcessEnv) {
    this.#child = spawn(PYTHON, [APPLICATION], { env, stdio: ['pipe', 'pipe', 'inherit'] });
    this.#lines = createInterface({ input: this.#child.stdout })[Symbol.asyncIterator]();
    this.#closed = once(this.#child, 'close');
  }

  /**
   * @param steps each is a verb of application.py and the name of a session: `sign a`
   * @returns the name of each return value, or what the step has read
   */
  async call(...steps: readonly string[]): Promise<string[]> {
    const results: string[] = [];
    for (const step of steps) {
      this.#child.stdin.write(`${step}\n`);
      const { value = 'exited' } = (await this.#lines.next()) as { value?: string };
      results.push(/^\d+$/.test(value) ? ckrName(Number(value)) : value);
    }
    return results;
  }

  async expectOk(...steps: readonly string[]): Promise<void> {
    expect(await this.call(...steps)).toEqual(steps.map(() => 'CKR_OK'));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#child.kill('SIGKILL');
    await this.#closed;
  }
}
