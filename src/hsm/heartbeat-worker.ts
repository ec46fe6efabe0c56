import { writeSync } from 'node:fs';
import { parentPort, workerData } from 'node:worker_threads';

/**
 * Sends the daemon a heartbeat every `intervalMs`. It runs in a thread that never calls PKCS #11,
 * so that a token operation that takes seconds is not mistaken for a hang. Used only on systems
 * that do not expose process states, such as macOS.
 *
 * The heartbeat is `a` if the main thread's event loop ran since the last one, and `b` if it did
 * not. The main thread sends `c` until this thread has started.
 */
interface Settings {
  readonly fd: number;
  readonly intervalMs: number;
  /** element 0 counts the main thread's event loop iterations */
  readonly turns: Int32Array;
}

const { fd, intervalMs, turns } = workerData as Settings;
let seen = -1;

function beat(): void {
  const now = Atomics.load(turns, 0);
  const mark = now === seen ? 'b' : 'a';
  seen = now;
  try {
    writeSync(fd, mark);
  } catch (error) {
    // a full pipe means the daemon is not reading right now; any other error means it has exited
    if ((error as NodeJS.ErrnoException).code !== 'EAGAIN') process.kill(process.pid, 'SIGKILL');
  }
}

beat();
parentPort?.postMessage('running');
const timer = setInterval(beat, intervalMs);
parentPort?.once('message', () => clearInterval(timer));
