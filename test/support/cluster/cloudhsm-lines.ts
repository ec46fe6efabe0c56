import { getErrorMessage } from '../../../src/cloudhsm-client/cli/output.js';
import type { Context } from '../../../src/cloudhsm-client/cli/context.js';
import { runLine } from '../../../src/cloudhsm-client/cli/program.js';
import { CliSession } from '../../../src/cloudhsm-client/cli/session.js';
import { splitWords } from '../../../src/cloudhsm-client/cli/split-words.js';
import { OperatorTransport } from '../../../src/cloudhsm-client/cli/transport.js';

/** What `cloudhsm-cli` prints for a command. */
export interface Printed {
  readonly error_code: 0 | 1;
  readonly data: unknown;
}

export interface LineOptions {
  readonly home: string;
  readonly env?: Readonly<Record<string, string>>;
  /** the lines to type when a command prompts */
  readonly input?: readonly string[];
}

/**
 * Runs one `cloudhsm-cli` command as the program would, but in this process, because starting a
 * process takes many times longer than the command. Run only one at a time, because they share the
 * process's environment.
 */
export function cloudhsmCommand(
  words: readonly string[],
  options: LineOptions,
): Promise<Printed | { readonly help: string }> {
  return inSession(options, (context) => runCommand(words, context, true));
}

/**
 * Runs lines as the interactive mode does.
 * @returns what each line printed
 */
export function cloudhsmLines(
  lines: readonly string[],
  options: Omit<LineOptions, 'input'>,
): Promise<Printed[]> {
  // a command that prompts consumes the following lines as its input
  const input = [...lines];
  return inSession({ ...options, input }, async (context, typed) => {
    const printed: Printed[] = [];
    for (let line = typed.shift(); line !== undefined; line = typed.shift()) {
      printed.push((await runCommand(line, context, false)) as Printed);
    }
    return printed;
  });
}

async function inSession<T>(
  { home, env = {}, input = [] }: LineOptions,
  work: (context: Context, typed: string[]) => Promise<T>,
): Promise<T> {
  const before = { ...process.env };
  Object.assign(process.env, env);
  const session = new CliSession(new OperatorTransport(home));
  const typed = [...input];
  const answer = (): Promise<string | undefined> => Promise.resolve(typed.shift());
  try {
    return await work({ session, terminal: { secret: answer, question: answer } }, typed);
  } finally {
    await session.end();
    for (const name of Object.keys(env)) {
      if (before[name] === undefined) delete process.env[name];
      else process.env[name] = before[name];
    }
  }
}

async function runCommand(
  given: readonly string[] | string,
  context: Context,
  single: boolean,
): Promise<Printed | { readonly help: string }> {
  try {
    const words = typeof given === 'string' ? splitWords(given) : given;
    const outcome = await runLine(words, { context, single });
    if ('help' in outcome) return { help: outcome.help };
    // round-trip through JSON, as if the result were read from the output
    return JSON.parse(JSON.stringify({ error_code: 0, ...outcome })) as Printed;
  } catch (error) {
    return { error_code: 1, data: getErrorMessage(error) };
  }
}
