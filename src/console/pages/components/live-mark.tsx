import { connection } from '../state/live.js';
import { Mark } from './status.js';

interface LiveMarkProps {
  readonly isPaused: boolean;
  /** says what is being left out, if anything is */
  readonly sampling: string | false | undefined;
  readonly hasFailed: boolean;
}

/** Says whether a list that grows by itself is up to date. */
export function LiveMark({ isPaused, sampling, hasFailed }: LiveMarkProps) {
  if (connection.value !== 'open') return <Mark tone="bad">Offline</Mark>;
  if (hasFailed) return <Mark tone="bad">Interrupted</Mark>;
  if (isPaused) return <Mark tone="paused">Paused</Mark>;
  return sampling ? <Mark tone="warn">{sampling}</Mark> : <Mark tone="ok">Live</Mark>;
}
