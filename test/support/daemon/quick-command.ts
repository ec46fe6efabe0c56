import type { EventEmitter } from 'node:events';
import { PassThrough } from 'node:stream';
import { runProgram } from '../../../src/cli/program.js';
import { setAdvisedHome } from '../../../src/terminal/advised-home.js';
import { errorStyle } from '../../../src/terminal/output.js';
import { keyspan, type Outcome, type RunOptions } from './command.js';
import { isArchiveTested } from './tested-copy.js';

/**
 * Like `keyspan` in `command.ts`, but runs in the test's own process, where a command takes a tenth
 * of the time. Use it to test what a command does. Tests of how the process starts, reads input and
 * exits need a real process.
 */
export function quickKeyspan(args: readonly string[], options: RunOptions = {}): Promise<Outcome> {
  if (isArchiveTested()) return keyspan(args, options);
  const outcome = previous.then(() => run(args, options));
  previous = outcome.catch(() => undefined);
  return outcome;
}

/** Commands run one at a time, because they share the process's environment and streams. */
let previous: Promise<unknown> = Promise.resolve();

async function run(
  args: readonly string[],
  { home, env = {}, input = Buffer.alloc(0) }: RunOptions,
): Promise<Outcome> {
  const stdin = new PassThrough();
  stdin.end(input);
  const emitters = [process, process.stdout, process.stderr];
  const restore = [
    changedEnvironment({ KEYSPAN_HOME: home, ...env }),
    replaced(process, 'stdin', stdin),
    ...emitters.map(keptListeners),
    forgetOptions,
  ];
  const [stdout, stderr] = [captured(process.stdout), captured(process.stderr)];
  try {
    const code = await runProgram(args);
    return { code, stdout: stdout.bytes(), stderr: stderr.bytes().toString('utf8') };
  } finally {
    for (const undo of [stdout.end, stderr.end, ...restore]) undo();
  }
}

type Undo = () => void;

/** A command keeps `--home` and `--json` until its process ends, for errors that come late. */
function forgetOptions(): void {
  setAdvisedHome(undefined);
  Object.assign(errorStyle, { json: false, command: 'keyspan', isRemote: false });
}

function changedEnvironment(changes: Readonly<Record<string, string | undefined>>): Undo {
  const before = { ...process.env };
  const apply = (values: NodeJS.ProcessEnv): void => {
    for (const name of Object.keys(changes)) {
      if (values[name] === undefined) delete process.env[name];
      else process.env[name] = values[name];
    }
  };
  apply(changes);
  return () => apply(before);
}

function replaced(target: object, name: string, value: unknown): Undo {
  const before = Object.getOwnPropertyDescriptor(target, name);
  Object.defineProperty(target, name, { value, configurable: true, writable: true });
  return () => {
    if (before) Object.defineProperty(target, name, before);
    else Reflect.deleteProperty(target, name);
  };
}

/**
 * Returns a function that removes the listeners that a command has added, which would otherwise
 * stay until the process exits.
 */
function keptListeners(emitter: EventEmitter): Undo {
  const before = new Map(emitter.eventNames().map((name) => [name, emitter.rawListeners(name)]));
  return () => {
    for (const name of emitter.eventNames()) {
      for (const listener of emitter.rawListeners(name)) {
        if (before.get(name)?.includes(listener)) continue;
        emitter.removeListener(name, listener as () => void);
      }
    }
  };
}

function captured(stream: NodeJS.WriteStream): { bytes: () => Buffer; end: Undo } {
  const chunks: Buffer[] = [];
  const write = (chunk: string | Uint8Array, ...rest: unknown[]): boolean => {
    chunks.push(Buffer.from(chunk as string));
    const written = rest.at(-1);
    if (typeof written === 'function') process.nextTick(written);
    return true;
  };
  return { bytes: () => Buffer.concat(chunks), end: replaced(stream, 'write', write) };
}
