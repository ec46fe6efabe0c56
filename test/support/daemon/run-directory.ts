import { spawn, type ChildProcess } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { eventually } from './daemon-fixture.js';
import { testedFile, testedNode } from './tested-copy.js';

export interface RunOutcome {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
  readonly stdout: string;
  readonly stderr: string;
}

/**
 * A temporary directory for programs that start their own clusters. It reports what they leave
 * behind.
 */
export class RunDirectory implements Disposable {
  // a short path, because it also holds sockets
  readonly path = mkdtempSync(join(tmpdir(), 'r-'));
  readonly #command: string;

  constructor(command: 'run' | 'check' | 'drill' | 'permissions' = 'run') {
    this.#command = command;
  }

  get environment(): NodeJS.ProcessEnv {
    const { XDG_RUNTIME_DIR: _, ...env } = process.env;
    return { ...env, TMPDIR: this.path };
  }

  /** Starts the command in a process group of its own. */
  start(words: readonly string[], env: NodeJS.ProcessEnv = {}): RunningCommand {
    const args = [testedFile('dist/cli/keyspan.cjs'), this.#command, ...words];
    const options = { env: { ...this.environment, ...env }, detached: true } as const;
    return new RunningCommand(spawn(testedNode(), args, options));
  }

  async run(words: readonly string[], env?: NodeJS.ProcessEnv): Promise<RunOutcome> {
    return await this.start(words, env).ended;
  }

  /** Lists leftover files, and processes that have this directory in their environment. */
  left(): string[] {
    return [...readdirSync(this.path), ...this.#processes().map((pid) => `process ${pid}`)];
  }

  async isEmpty(): Promise<void> {
    await eventually(async () => (this.left().length === 0 ? true : undefined), 'nothing is left');
  }

  #processes(): number[] {
    const isOurs = (pid: string): boolean => {
      try {
        const environment = readFileSync(`/proc/${pid}/environ`, 'utf8').split('\0');
        return environment.includes(`TMPDIR=${this.path}`);
      } catch {
        return false;
      }
    };
    return readdirSync('/proc')
      .filter((name) => /^\d+$/.test(name) && isOurs(name))
      .map(Number);
  }

  [Symbol.dispose](): void {
    for (const pid of this.#processes()) process.kill(pid, 'SIGKILL');
    rmSync(this.path, { recursive: true, force: true });
  }
}

/** A running command and its output so far. */
export class RunningCommand {
  readonly child: ChildProcess;
  readonly ended: Promise<RunOutcome>;
  stdout = '';
  stderr = '';

  constructor(child: ChildProcess) {
    this.child = child;
    child.stdout?.on('data', (chunk: Buffer) => (this.stdout += chunk.toString()));
    child.stderr?.on('data', (chunk: Buffer) => (this.stderr += chunk.toString()));
    this.ended = new Promise((resolve, reject) => {
      child.once('error', reject);
      child.once('close', (code, signal) =>
        resolve({ code, signal, stdout: this.stdout, stderr: this.stderr }),
      );
    });
  }

  /** Waits until the command has printed the given string. */
  async says(text: string): Promise<void> {
    const said = async (): Promise<true | undefined> =>
      this.stdout.includes(text) ? true : undefined;
    await eventually(said, `${text}, but: ${this.stdout}${this.stderr}`);
  }

  kill(signal: NodeJS.Signals): void {
    this.child.kill(signal);
  }

  /** Kills the process group, as a CI runner does when it ends a job. */
  killGroup(): void {
    const { pid } = this.child;
    if (pid !== undefined) process.kill(-pid, 'SIGKILL');
  }
}
