import { note } from './output.js';

/** Until it is disposed, Ctrl-C prints what is left behind, and then ends the process. */
export function explainInterrupt(message: string): Disposable {
  const leave = (): void => {
    note(`\nInterrupted. ${message}`);
    process.kill(process.pid, 'SIGINT');
  };
  process.once('SIGINT', leave);
  return { [Symbol.dispose]: () => void process.off('SIGINT', leave) };
}
