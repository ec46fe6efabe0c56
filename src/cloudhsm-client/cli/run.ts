import { ServiceError } from '../../client/service-error.js';
import { isKeyspanError } from '../../core/errors.js';
import { note, print, handleUncaughtErrors, exitOnOutputError } from '../../terminal/output.js';
import { printAnswer, getErrorMessage } from './output.js';
import { readCommands } from './command-reader.js';
import type { ClusterOptions } from './context.js';
import { readHistory, writeHistory } from './history.js';
import { runLine } from './program.js';
import { CliSession } from './session.js';
import { Terminal } from '../../terminal/terminal.js';
import { splitWords } from './split-words.js';
import type { Transport } from './transport.js';
import { findClientFolderPath } from '../../core/home-paths.js';
import { FolderTransport } from './folder-transport.js';

/**
 * Runs `cloudhsm-cli` with these arguments, either as a single command or in interactive mode.
 * @param transport by default the client folder, or else the operator socket of the installation
 * @returns the exit code, which equals the error_code in the output
 */
export async function runCloudhsmCli(
  args: readonly string[],
  transport?: Transport,
): Promise<number> {
  handleUncaughtErrors();
  exitOnOutputError(() => 0);
  const remote = findClientFolderPath() === undefined ? undefined : new FolderTransport();
  const session = new CliSession(transport ?? remote);
  using terminal = new Terminal();
  try {
    const context = { session, terminal };
    const outcome = await runLine(args, { context, single: true });
    if ('data' in outcome) return printAnswer(outcome);
    if ('help' in outcome) print(outcome.help.trimEnd());
    if ('begin' in outcome) await runInteractive(session, terminal, outcome.begin);
    return 0;
  } catch (error) {
    return await printFailure(error, session, args);
  } finally {
    await session.end();
  }
}

/** Reads and runs commands in a loop, continuing after a command fails. */
async function runInteractive(
  session: CliSession,
  terminal: Terminal,
  options: ClusterOptions,
): Promise<void> {
  session.cluster = options.clusterId;
  await session.transport.open?.(session.cluster);
  const path = session.transport.historyPath;
  if (path)
    terminal.remember({ lines: readHistory(path), keep: (lines) => writeHistory(path, lines) });
  const context = { session, terminal };
  for await (const command of readCommands(terminal, () => formatPrompt(session))) {
    if ('failure' in command) {
      printAnswer(command);
      continue;
    }
    let words: readonly string[] = [];
    try {
      words = splitWords(command.text);
      if (words.length === 0) continue;
      const outcome = await runLine(words, { context, single: false });
      if ('quit' in outcome) return;
      if ('data' in outcome) printAnswer(outcome);
      if ('help' in outcome) print(outcome.help.trimEnd());
    } catch (error) {
      await printFailure(error, session, words);
    }
  }
}

const WRONG_LOGIN = 'Check the user name and the password. Each cluster has its own users. ';

/** Prints a failure as CloudHSM's CLI does, with a hint if another cluster may be meant. */
async function printFailure(
  error: unknown,
  { cluster, login, transport }: CliSession,
  words: readonly string[],
): Promise<number> {
  const code = printAnswer({ failure: getErrorMessage(error) });
  const isNamed =
    (cluster ?? login?.cluster) !== undefined ||
    words.some((word) => word.startsWith('--cluster-id'));
  const isFromCluster = error instanceof ServiceError || isKeyspanError(error, 'HsmKeyNotFound');
  const hint = isFromCluster && !isNamed && (await transport.suggestOtherClusters?.());
  const isLogin = error instanceof ServiceError && error.code === 'HsmCredentialsRefused';
  if (hint) note(`Hint: ${isLogin ? WRONG_LOGIN : ''}${hint}`);
  return code;
}

/** Builds the prompt, which shows the user and cluster if the login named a cluster. */
function formatPrompt({ login }: CliSession): string {
  return login?.cluster === undefined ? 'aws-cloudhsm > ' : `${login.username}@${login.cluster} > `;
}
