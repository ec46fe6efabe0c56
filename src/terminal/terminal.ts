import { createInterface, type Interface } from 'node:readline';
import { Writable } from 'node:stream';
import { LIMITS } from '../core/limits.js';
import { InputError } from '../core/text/input-text.js';
import { TextInput } from './text-input.js';

/** The user has discarded a command with Ctrl-C. */
export const CANCELLED = Symbol('cancelled');

/**
 * Reads typed or piped lines from standard input. Prompts go to standard error, because standard
 * output is reserved for results.
 */
export class Terminal implements Disposable {
  readonly #input = process.stdin;
  readonly #screen = process.stderr;
  /** while set, typed text is not echoed */
  #isSecret = false;
  #reader: { lines: Interface; next: AsyncIterator<string> } | undefined;
  /** decodes piped input; typed text is always UTF-8 */
  #piped: TextInput | undefined;
  /** the commands that were passed to `addToHistory`, newest first */
  #history: readonly string[] = [];
  /** readline's own list, from which the arrow keys recall lines */
  #recalled: string[] = [];
  /** set while a further line of a command is read */
  #continuation: { isCancelled: boolean } | undefined;
  /** saves the history, if saving is enabled */
  #keep: ((lines: readonly string[]) => void) | undefined;

  get #isInteractive(): boolean {
    return this.#input.isTTY && this.#screen.isTTY;
  }

  /**
   * Enables the history. Must be called before the first line is read.
   * @param history the lines of earlier sessions, and a function that saves the new history
   */
  remember(history: {
    readonly lines: readonly string[];
    readonly keep: (lines: readonly string[]) => void;
  }): void {
    this.#history = history.lines;
    this.#keep = history.keep;
  }

  /** No line enters the history by itself, because it may be a secret or a part of a command. */
  addToHistory(command: string): void {
    if (command.trim() === '' || command === this.#history[0]) return;
    this.#history = [command, ...this.#history].slice(0, LIMITS.cli_history_max_lines);
    this.#resetRecalled();
  }

  #resetRecalled(): void {
    this.#recalled.splice(0, Infinity, ...this.#history);
  }

  /**
   * Reads the next line, or undefined at the end of input. The prompt is shown only on a terminal.
   * @throws InputError if the input cannot be decoded
   */
  async line(prompt: string): Promise<string | undefined> {
    const { lines, next } = this.#open();
    if (this.#isInteractive) {
      lines.setPrompt(prompt);
      lines.prompt();
    }
    const read = await next.next();
    if (!read.done) return read.value;
    const { fault } = this.#piped ?? {};
    if (fault) throw new InputError(`Standard input cannot be read: ${fault.message}`);
    return undefined;
  }

  /** Like `line`, for a further line of a command. Ctrl-C discards the whole command. */
  async continuation(prompt: string): Promise<string | typeof CANCELLED | undefined> {
    const continuation = { isCancelled: false };
    this.#continuation = continuation;
    try {
      const line = await this.line(prompt);
      return continuation.isCancelled ? CANCELLED : line;
    } finally {
      this.#continuation = undefined;
    }
  }

  /** Asks a question. Returns undefined at the end of input. */
  question(text: string): Promise<string | undefined> {
    return this.line(`${text} `);
  }

  /**
   * Asks for a secret without echoing it. Returns undefined at the end of input. No prompt is shown
   * for piped input.
   */
  async secret(question: string): Promise<string | undefined> {
    this.#open();
    if (this.#isInteractive) this.#screen.write(`${question} `);
    this.#isSecret = true;
    try {
      return await this.line('');
    } finally {
      this.#isSecret = false;
      if (this.#isInteractive) this.#screen.write('\n');
    }
  }

  #open(): { lines: Interface; next: AsyncIterator<string> } {
    this.#reader ??= this.#start();
    return this.#reader;
  }

  #start(): { lines: Interface; next: AsyncIterator<string> } {
    const screen = this.#screen;
    const output = new Writable({
      write: (chunk: Buffer, _encoding, written) => {
        if (this.#isSecret) written();
        else screen.write(chunk, () => written());
      },
    });
    // readline takes the width of the terminal from here
    Object.defineProperty(output, 'columns', { get: () => screen.columns });
    const terminal = this.#isInteractive;
    const history = [...this.#history];
    if (!terminal) this.#piped = this.#input.pipe(new TextInput());
    const input = this.#piped ?? this.#input;
    const lines = createInterface({ input, output, terminal, history });
    lines.on('history', (entered: string[]) => {
      this.#recalled = entered;
      this.#resetRecalled();
    });
    // as in a shell, Ctrl-C discards the typed text; on an empty line it ends the session, like
    // Ctrl-D
    lines.on('SIGINT', () => {
      if (lines.line === '' && !this.#continuation) return lines.close();
      lines.write('', { ctrl: true, name: 'e' });
      lines.write('', { ctrl: true, name: 'u' });
      if (!this.#continuation) return;
      this.#continuation.isCancelled = true;
      // ends the wait for the line
      lines.write('\n');
    });
    return { lines, next: lines[Symbol.asyncIterator]() };
  }

  [Symbol.dispose](): void {
    if (this.#isInteractive && this.#reader) this.#keep?.(this.#history);
    this.#reader?.lines.close();
    if (!this.#piped) return;
    // otherwise the process would wait for the end of the pipe
    this.#input.unpipe(this.#piped);
    this.#input.pause();
  }
}
