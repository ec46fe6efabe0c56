// A puppet is a test in another language that does with its kit what it is told over a socket.
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, readFileSync } from 'node:fs';
import { createServer, type AddressInfo, type Socket } from 'node:net';
import { createInterface } from 'node:readline';
import { onTestFinished } from 'vitest';
import { tryOr } from '../../src/core/fallback.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

/** One running test. */
export class Puppet {
  readonly #socket: Socket;
  readonly #answers: AsyncIterator<string>;

  constructor(socket: Socket) {
    this.#socket = socket.on('error', () => undefined);
    const lines = createInterface(socket).on('error', () => undefined);
    this.#answers = lines[Symbol.asyncIterator]();
  }

  /** @returns the kit's result, or the code and message of its error */
  async try(command: string): Promise<string> {
    this.#socket.write(`${command}\n`);
    return String((await this.#answers.next()).value);
  }

  async ask(command: string): Promise<string> {
    const answer = await this.try(command);
    if (/^\w+: /.test(answer)) throw new Error(`${command}: ${answer}`);
    return answer;
  }

  pass(): void {
    this.#socket.end();
  }

  fail(): void {
    this.#socket.end('fail\n');
  }

  endAsSkipped(): void {
    this.#socket.end('skip\n');
  }
}

export interface Launch {
  readonly command: readonly string[];
  readonly folder: string;
  readonly env: NodeJS.ProcessEnv;
}

/** A test runner whose tests are puppets. */
export class PuppetRun {
  /** the temporary directory of the runner and of Keyspan */
  readonly temporary = temporaryDirectory();
  readonly ended: Promise<{ code: number | null; output: string }>;
  readonly #waiting: Socket[] = [];
  readonly #server = createServer((socket) => this.#waiting.push(socket));
  readonly #child: Promise<ChildProcess>;

  constructor({ command: [program = '', ...words], folder, env }: Launch, tests: number) {
    let output = '';
    this.#child = once(this.#server.listen(0, '127.0.0.1'), 'listening').then(() => {
      const { port } = this.#server.address() as AddressInfo;
      const own = { PUPPET_PORT: `${port}`, PUPPET_TESTS: `${tests}`, TMPDIR: this.temporary };
      const child = spawn(program, words, { cwd: folder, env: { ...env, ...own }, detached: true });
      for (const stream of [child.stdout, child.stderr])
        stream.on('data', (chunk: Buffer) => (output += chunk.toString()));
      return child;
    });
    this.ended = this.#child
      .then((child) => once(child, 'close'))
      .then(([code]) => ({ code: code as number | null, output }));
    onTestFinished(async () => {
      await this.kill();
      this.#server.close();
    });
  }

  /** Waits for the next test to begin. */
  async next(): Promise<Puppet> {
    if (this.#waiting.length === 0) {
      const ended = await Promise.race([once(this.#server, 'connection'), this.ended]);
      if ('output' in ended) throw new Error(`The runner has ended:\n${ended.output}`);
    }
    return new Puppet(this.#waiting.shift() as Socket);
  }

  /** Kills the runner's process group, as a CI service does. */
  async kill(): Promise<void> {
    const { pid, exitCode, signalCode } = await this.#child;
    if (pid !== undefined && exitCode === null && !signalCode) process.kill(-pid, 'SIGKILL');
  }

  /** Keyspan's folders, and all processes that have inherited this run's variables. */
  listLeftovers(): string[] {
    const read = (pid: string, file: string): string =>
      tryOr(() => readFileSync(`/proc/${pid}/${file}`, 'latin1'), '');
    const processes = readdirSync('/proc')
      .filter((pid) => /^\d+$/.test(pid))
      .filter((pid) => (read(pid, 'environ') + read(pid, 'cmdline')).includes(this.temporary));
    const folders = readdirSync(this.temporary).filter((name) => name.startsWith('keyspan'));
    return [...folders, ...processes.map((pid) => read(pid, 'cmdline'))];
  }
}
