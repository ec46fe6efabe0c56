import { line, printable } from '../../core/text/printable-text.js';
import { listKeyNames, type KeyTrouble, type Remedy } from '../../protocol/keyspan/key-actions.js';
import { addHome, addHomeToMessage } from '../../terminal/advised-home.js';

export const indent = (lines: readonly string[]): string[] => lines.map((text) => line`  ${text}`);

export const formatRemedy = ({ advice, commands }: Remedy): string[] => [
  ...(advice === undefined ? [] : [printable(addHomeToMessage(advice))]),
  ...indent(commands.map(addHome)),
];

/** Says which keys do not work, why, and what to do. */
export function formatTrouble(trouble: KeyTrouble): string {
  const { reason, keys = [], keyCount = 0 } = trouble;
  // the reason names a single key
  const names = keyCount > 1 ? listKeyNames({ keys, keyCount }) : [];
  return [printable(reason), ...indent(names), ...formatRemedy(trouble)].join('\n');
}

/** Each trouble follows an empty line. */
export const formatTroubles = (troubles: readonly KeyTrouble[] = []): string[] =>
  troubles.flatMap((trouble) => ['', formatTrouble(trouble)]);
