// Reads the commands of interactive mode, in which a backslash continues a line as in a shell.
import { LIMITS } from '../../core/limits.js';
import { CANCELLED, type Terminal } from '../../terminal/terminal.js';
import { isContinued } from './split-words.js';

export type CommandInput = Pick<Terminal, 'line' | 'continuation' | 'addToHistory'>;

/** A command whose lines are joined, or the reason why it cannot be run. */
export type ReadCommand = { readonly text: string } | { readonly failure: string };

const CONTINUATION_PROMPT = '> ';
const UNFINISHED = 'The input ends after a backslash, so the command was not run';

/**
 * Yields each command before it reads the next line, which the command may need as a password.
 * @throws InputError if the input cannot be decoded
 */
export async function* readCommands(
  input: CommandInput,
  getPrompt: () => string,
): AsyncGenerator<ReadCommand> {
  for (;;) {
    const first = await input.line(getPrompt());
    if (first === undefined) return;
    const command = await readRest(input, first);
    if (command === CANCELLED) continue;
    if (command === undefined) return yield { failure: UNFINISHED };
    if ('text' in command) input.addToHistory(command.text);
    yield command;
  }
}

/** Undefined if the input ends first. */
type Rest = ReadCommand | typeof CANCELLED | undefined;

async function readRest(input: CommandInput, first: string): Promise<Rest> {
  let text = first;
  for (let count = 1; isContinued(text); count += 1) {
    if (count === LIMITS.cli_command_max_lines) return await skipRest(input);
    const line = await input.continuation(CONTINUATION_PROMPT);
    if (typeof line !== 'string') return line;
    text = text.slice(0, -1) + line;
  }
  return { text };
}

/** Discards the rest of a command that is too long, so that it is not run as another command. */
async function skipRest(input: CommandInput): Promise<Rest> {
  for (;;) {
    const line = await input.continuation(CONTINUATION_PROMPT);
    if (typeof line !== 'string') return line;
    if (line.endsWith('\\')) continue;
    return { failure: `A command can have at most ${LIMITS.cli_command_max_lines} lines` };
  }
}
