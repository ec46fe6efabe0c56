import { statSync } from 'node:fs';
import { tryOr } from '../../core/fallback.js';
import { expandTilde } from '../../core/home-paths.js';
import { line } from '../../core/text/printable-text.js';

/** The options of the AWS CLI that take a file's content, by how their names end. */
const TEXT = /-(?:policy|document|cert|certificate|trust-anchor|configuration|json|credential)$/;
const BLOB =
  /-(?:blob|plaintext|message|signature|mac|import-token|material|(?:public|customer)-key)$/;

/**
 * Warns of each file that is named without `file://`. The AWS CLI would send the name, and KMS
 * would encrypt or sign it without complaint.
 */
export function warnOfFileNames(args: readonly string[]): string[] {
  return args.flatMap((arg, at) => {
    const [, option = '', value = args[at + 1] ?? ''] = /^(--[\w-]+)(?:=(.*))?$/.exec(arg) ?? [];
    const scheme = TEXT.test(option) ? 'file' : BLOB.test(option) && 'fileb';
    if (!scheme || !tryOr(() => statSync(expandTilde(value)).isFile(), false)) return [];
    const advice = `For its content, write ${option} ${scheme}://${value}`;
    return line`Warning: ${option} gets the name ${value}, not the file. ${advice}`;
  });
}
