// What `cluster check` and `cluster discard-unknown` say about files of unknown S3 objects.
import { line } from '../../core/text/printable-text.js';
import { formatOptions, sh } from '../../core/text/shell-words.js';
import type { UnknownObjectFiles } from '../../protocol/keyspan/repair-actions.js';
import { addHome } from '../../terminal/advised-home.js';

const SHARED =
  'They stay, because they may belong to the home from which this one was copied. To separate ' +
  'the two, stop this one, copy the folder around that one, and point s3Directory at the copy.';

const countFiles = ({ count, directory }: UnknownObjectFiles): string =>
  line`${count} unknown S3 ${count === 1 ? 'file' : 'files'} in ${directory}`;

/** Says why the files of a shared directory stay, and what the operator can do about it. */
function explainShared(
  { missingOwner }: UnknownObjectFiles,
  cluster: string | undefined,
): string[] {
  if (missingOwner === undefined) return [SHARED];
  const claim =
    sh`keyspan cluster discard-unknown --all --claim-s3-directory` + formatOptions({ cluster });
  return [
    line`That folder belongs to a home that is no longer at ${missingOwner}.` +
      ' The files of deleted objects stay, because that home or a copy of it may still need them.',
    'If this home was moved, and no other home uses the folder, claim it. That deletes the ' +
      `unknown files and all unknown keys for good: ${addHome(claim)}`,
  ];
}

export function describeUnknownFiles(
  files: UnknownObjectFiles | undefined,
  cluster: string | undefined,
): string[] {
  if (!files) return [];
  if (files.isShared) return [countFiles(files), ...explainShared(files, cluster)];
  const option = formatOptions({ cluster });
  const advice =
    'A newer database, or a copy of this home, may need them. To delete them and all ' +
    `unknown keys for good: ${addHome(sh`keyspan cluster discard-unknown --all` + option)}`;
  return [countFiles(files), advice];
}

export function describeDiscardedFiles(
  files: UnknownObjectFiles | undefined,
  cluster: string | undefined,
): string[] {
  if (!files) return [];
  return files.isShared
    ? [`skipped ${countFiles(files)}`, ...explainShared(files, cluster)]
    : [`deleted ${countFiles(files)}`];
}
