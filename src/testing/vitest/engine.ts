// The connection to `keyspan kit`, which finds or starts the installation (kits/DESIGN.md).
import { spawn, type ChildProcessWithoutNullStreams } from 'node:child_process';
import type { Socket } from 'node:net';
import { createInterface } from 'node:readline';
import { deadlineIn, within } from '../../core/deadline.js';
import { isErrorCode, KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { packageFile, readVersion } from '../../core/package-file.js';
import { readVariable } from '../../core/processes/environment.js';
import { signalUnlessGone } from '../../core/processes/process-identity.js';
import { line } from '../../core/text/printable-text.js';
import { note } from '../../terminal/output.js';
import type { Variables } from './handover.js';

export interface Started {
  readonly version: string;
  readonly home: string;
  /** the settings files and the seed */
  readonly files: readonly string[];
  readonly account: Variables;
}

interface Reply {
  readonly result?: unknown;
  readonly error?: { readonly code: string; readonly message: string };
}

/** One process, which cleans up and ends when this one does. */
export class Engine {
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #lines: AsyncIterator<string>;
  readonly #closed: Promise<unknown>;
  /** its standard error since the last reply */
  #notes = '';

  constructor(words: readonly string[], cwd: string) {
    const own = [process.execPath, packageFile('dist/cli/keyspan.cjs')];
    const named = readVariable('KEYSPAN_COMMAND');
    const [program = '', ...script] = named ? [named] : own;
    // it must outlive a killed process group, to clean up
    const options = { cwd, detached: true };
    const child = spawn(program, [...script, 'kit', '--protocol', '1', ...words], options);
    child.on('error', ({ message }) => (this.#notes += `Cannot run ${program}: ${message}.`));
    child.stdin.on('error', () => undefined);
    child.stderr.setEncoding('utf8').on('data', (text: string) => (this.#notes += text));
    this.#child = child;
    this.#lines = createInterface(child.stdout)[Symbol.asyncIterator]();
    this.#closed = new Promise((resolve) => child.once('close', resolve));
    // the deadline of an exchange keeps this process alive for as long as that is needed
    child.unref();
    for (const pipe of [child.stdin, child.stdout, child.stderr]) (pipe as Socket).unref();
  }

  /** @throws KeyspanError if the installation does not start */
  async start(): Promise<Started> {
    const started = (await this.#receive()) as Started;
    if (started.version === readVersion()) return started;
    await this.close();
    const message =
      line`KEYSPAN_COMMAND is Keyspan ${started.version}, but the package is ${readVersion()}. ` +
      'Use a command and a package of the same release.';
    throw new KeyspanError('KeyspanUsage', message);
  }

  /** Prints the warnings and the closing line, and leaves the installation. */
  async close(): Promise<void> {
    try {
      const { text } = (await this.#call('closingLine')) as { text: string };
      if (text !== '') note(text);
      await this.#call('close');
    } finally {
      this.#child.stdin.end();
    }
  }

  #call(method: string): Promise<unknown> {
    this.#child.stdin.write(`${JSON.stringify({ id: method, method })}\n`);
    return this.#receive();
  }

  async #receive(): Promise<unknown> {
    const deadline = deadlineIn(LIMITS.kit_answer_timeout_ms);
    const reply = await within(this.#readReply(), deadline, 'Waiting for Keyspan').catch(
      (error: unknown) => {
        if (this.#child.pid !== undefined) signalUnlessGone(-this.#child.pid, 'SIGKILL');
        throw error;
      },
    );
    const notes = this.#notes.trim();
    this.#notes = '';
    if (!reply)
      throw new KeyspanError('KeyspanConnection', notes || "Keyspan's process has ended.");
    if (notes !== '') note(notes);
    if (!reply.error) return reply.result;
    const { code, message } = reply.error;
    throw new KeyspanError(isErrorCode(code) ? code : 'KeyspanConfig', message);
  }

  /** @returns undefined if the process has ended without one */
  async #readReply(): Promise<Reply | undefined> {
    for (;;) {
      const next = await Promise.race([this.#lines.next(), this.#closed.then(() => undefined)]);
      if (!next || next.done) return await this.#closed.then(() => undefined);
      if (next.value.startsWith('{"id"')) return JSON.parse(next.value) as Reply;
      this.#notes += `${next.value}\n`;
    }
  }
}
