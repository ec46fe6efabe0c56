// The commands that run a stage of docs/key-store-runbook.sh.
import { packageFile } from '../package-file.js';
import { sh, type Word } from '../text/shell-words.js';

type Stage = 'restore' | 'move' | 'gate' | 'recover';

interface StageValues extends Partial<Record<'BACKUP' | 'SUBNETS' | 'STORE', Word | undefined>> {
  readonly AWS_REGION: Word;
  readonly CLUSTER: Word;
}

/** The script runs where it is installed, because it needs the scripts beside it. */
export function formatStage(stage: Stage, values: StageValues): string {
  const variables = Object.entries<Word | undefined>({ ...values }).flatMap(([name, value]) =>
    value === undefined ? [] : `${name}=${sh`${value}`}`,
  );
  return [...variables, sh`bash ${packageFile('docs/key-store-runbook.sh')} ${stage}`].join(' ');
}

/** What the stage `recover` does, in the same words wherever it is advised. */
export const RECOVERY =
  'Restore the backup into a temporary cluster, and copy the missing keys from there. The key ' +
  "store stays on its cluster. AWS does not document such a copy of a key store's material.";
