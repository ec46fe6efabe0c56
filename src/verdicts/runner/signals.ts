import { exitStatusForSignal, type ExitStatus } from '../../installation/child.js';

/** Signals that interrupt startup. */
const INTERRUPTING = ['SIGINT', 'SIGQUIT', 'SIGTERM', 'SIGHUP'] as const;

/** A signal that arrived before the command started. */
export class Interruption extends Error {
  readonly ended: ExitStatus;

  constructor(signal: NodeJS.Signals) {
    super(signal);
    this.ended = exitStatusForSignal(signal);
  }
}

/** Ignores signals until disposed, because exiting on one would leave the installation behind. */
export function holdSignals(hold: (signal: NodeJS.Signals) => void = () => undefined): Disposable {
  for (const signal of INTERRUPTING) process.on(signal, hold);
  return {
    [Symbol.dispose]: () => {
      for (const signal of INTERRUPTING) process.off(signal, hold);
    },
  };
}

/** @throws Interruption */
export async function unlessInterrupted<T>(work: Promise<T>): Promise<T> {
  let reject: (reason: Interruption) => void = () => undefined;
  const interrupt = (signal: NodeJS.Signals): void => reject(new Interruption(signal));
  const interrupted = new Promise<never>((_, refuse) => (reject = refuse));
  for (const signal of INTERRUPTING) process.on(signal, interrupt);
  try {
    return await Promise.race([work, interrupted]);
  } finally {
    // the work is abandoned and fails when the daemon stops
    work.catch(() => undefined);
    for (const signal of INTERRUPTING) process.off(signal, interrupt);
  }
}
