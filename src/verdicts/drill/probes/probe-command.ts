import { spawn } from 'node:child_process';
import { pause } from '../../../core/deadline.js';
import { signalUnlessGone } from '../../../core/processes/process-identity.js';
import { waitForExit } from '../../../installation/child.js';
import { abortWhenSettled } from '../../runner/command-run.js';
import { OutputLog } from '../../runner/output-log.js';

/** A process that has left the probe's group may hold its pipes open. */
const LAST_OUTPUT_MS = 200;

/**
 * Runs one probe, and kills whatever it has started.
 * @returns the end of its output if it has failed, and undefined if it has passed
 */
export async function runProbe(
  command: string,
  limitMs: number,
  serverEnded: AbortSignal,
): Promise<string | undefined> {
  const child = spawn('sh', ['-c', command], { detached: true, stdio: ['ignore', 'pipe', 'pipe'] });
  const log = new OutputLog();
  const streams = [child.stdout, child.stderr];
  for (const stream of streams) stream.on('data', (chunk: Buffer) => log.add(chunk));
  const closed = new AbortController();
  child.once('close', () => closed.abort());
  const exit = waitForExit(child);

  const exited = abortWhenSettled(exit);
  await pause(limitMs, AbortSignal.any([serverEnded, exited]));
  const hasEndedInTime = exited.aborted;
  if (child.pid !== undefined) signalUnlessGone(-child.pid, 'SIGKILL');
  const { code } = await exit;
  await pause(LAST_OUTPUT_MS, closed.signal);
  for (const stream of streams) stream.destroy();

  if (hasEndedInTime && code === 0) return undefined;
  const how = hasEndedInTime ? `exit code ${code}` : `no end within ${limitMs / 1_000} s`;
  return `${log.end.trimEnd()}\n(${how})`.trimStart();
}
