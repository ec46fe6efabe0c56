import { KeyspanError } from '../core/errors.js';
import { LIMITS } from '../core/limits.js';
import { readInputFile } from '../core/text/input-file.js';
import { decodeText, InputError } from '../core/text/input-text.js';
import { line } from '../core/text/printable-text.js';
import { Terminal } from './terminal.js';

export const readPasswordFile = (file: string): string =>
  readInputFile(file, LIMITS.passphrase_file_max_bytes, (bytes) => {
    const [first = ''] = decodeText(bytes).split(/\r\n?|\n/, 1);
    const max = LIMITS.password_line_max_chars;
    if (first.length > max) throw new InputError(`its first line has more than ${max} characters`);
    return first;
  });

/**
 * Enforces CloudHSM's password rules. Colons are not allowed because a PIN uses one to separate the
 * username from the password.
 * @returns the password
 */
export function checkNewPassword(password: string): string {
  const { cli_password_min_chars: min, cli_password_max_chars: max } = LIMITS;
  if (password.length >= min && password.length <= max && !password.includes(':')) return password;
  const message = `A password must have ${min} to ${max} characters and must not contain a colon`;
  throw new KeyspanError('KeyspanUsage', message);
}

export const readNewPasswordFile = (file: string): string =>
  checkNewPassword(readPasswordFile(file));

/** Reads passwords or PINs from files, or else from prompts or the lines of standard input. */
export class Passwords implements Disposable {
  readonly #terminal = new Terminal();
  readonly #noun: string;
  readonly #check: (secret: string) => string;

  /** @param check enforces the rules for a new secret, and returns it */
  constructor(noun: 'password' | 'PIN' = 'password', check = checkNewPassword) {
    this.#noun = noun;
    this.#check = check;
  }

  /** @throws KeyspanError KeyspanUsage if no password is given */
  async read(user: string, file: string | undefined): Promise<string> {
    if (file !== undefined) return readPasswordFile(file);
    return await this.#ask(line`Password of ${user}:`, user);
  }

  /**
   * Like `read`, but the password must follow the rules, and a typed one must be typed twice.
   * @throws KeyspanError KeyspanUsage
   */
  async readNew(user: string, file: string | undefined): Promise<string> {
    if (file !== undefined) return this.#check(readPasswordFile(file));
    const password = this.#check(await this.#ask(line`New ${this.#noun} of ${user}:`, user));
    const isTyped = process.stdin.isTTY && process.stderr.isTTY;
    if (!isTyped || password === (await this.#ask('Type it again:', user))) return password;
    throw new KeyspanError('KeyspanUsage', `The ${this.#noun}s do not match.`);
  }

  async #ask(question: string, user: string): Promise<string> {
    const answer = await this.#terminal.secret(question);
    if (answer) return answer;
    const message = `No ${this.#noun} was given for ${user}. Type it, pipe it in, or name a file.`;
    throw new KeyspanError('KeyspanUsage', message);
  }

  [Symbol.dispose](): void {
    this.#terminal[Symbol.dispose]();
  }
}
