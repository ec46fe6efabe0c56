import { quoteWord, sh } from '../../../core/text/shell-words.js';
import type { Connection } from '../../../protocol/console/application-views.js';

/** The command that runs `keyspan`, even if it is not on the PATH. */
export const formatProgram = ({ program }: Connection): string =>
  program.map((word) => quoteWord(word)).join(' ');

/** The command that sets the variables of `keyspan env`. */
export const formatShellSetup = (connection: Connection, home: string): string =>
  `eval "$(${formatProgram(connection)} ${sh`env --home ${home}`})"`;
