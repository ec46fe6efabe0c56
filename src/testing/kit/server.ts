// The conversation with a kit: one JSON object on each line (kits/DESIGN.md).
import { createInterface } from 'node:readline';
import { KeyspanError } from '../../core/errors.js';
import { tryOr } from '../../core/fallback.js';
import { LIMITS } from '../../core/limits.js';
import { readVersion } from '../../core/package-file.js';
import { line } from '../../core/text/printable-text.js';
import { describeError, EXIT, getExitCode, ignoreOutputErrors } from '../../terminal/output.js';
import { AttemptMethods } from './attempt-methods.js';
import { openInstallation, type KitOptions } from './installation.js';
import { KitMethods } from './methods.js';

const PROTOCOL = 1;
const RUNNER_POLL_MS = 500;

interface EngineOptions extends KitOptions {
  readonly protocol: string;
  readonly attempts?: boolean;
}

const send = (message: object): void => void process.stdout.write(`${JSON.stringify(message)}\n`);

/** Serves requests in order until the kit sends `close` or goes away. */
export async function serveKit(given: EngineOptions): Promise<number> {
  const { protocol, attempts, ...options } = given;
  ignoreOutputErrors();
  const input = createInterface({ input: process.stdin });
  const lines = input[Symbol.asyncIterator]();
  const runner = watchRunner(input);
  let methods: KitMethods | AttemptMethods;
  try {
    checkProtocol(protocol);
    methods = attempts
      ? new AttemptMethods(runner)
      : new KitMethods(await openInstallation(options), { runner, routing: options });
  } catch (error) {
    send({ id: 0, ...describeError(error) });
    process.stdin.destroy();
    return getExitCode(error);
  }
  send({ id: 0, result: { protocol: PROTOCOL, version: readVersion(), ...methods.describe() } });
  for await (const text of lines) {
    const request = parseRequest(text);
    if (typeof request === 'string') {
      send({ id: null, ...describeError(new KeyspanError('KeyspanUsage', request)) });
      continue;
    }
    const { id = null, method, params = {} } = request;
    const work = method === 'close' ? methods.close() : methods.call(method, params);
    send({ id, ...(await work.then((result) => ({ result: result ?? {} }), describeError)) });
    if (method === 'close') break;
  }
  process.stdin.destroy();
  await methods.abandon();
  return EXIT.ok;
}

function checkProtocol(protocol: string): void {
  if (protocol === String(PROTOCOL)) return;
  const message =
    line`The kit speaks version ${protocol} of the interface, but Keyspan ${readVersion()} ` +
    `speaks version ${PROTOCOL}. Use a kit and a command of the same release.`;
  throw new KeyspanError('KeyspanUsage', message);
}

/** @returns the request, or why it cannot be read */
function parseRequest(text: string): { id?: unknown; method?: unknown; params?: unknown } | string {
  const limit = LIMITS.params_file_max_bytes;
  if (text.length > limit) return `The request is longer than ${limit} characters.`;
  // this also turns a string or null into an object without a method
  return tryOr(() => ({ ...JSON.parse(text) }) as object, 'The request is not valid JSON.');
}

/** Closes the input when the runner is gone, even if a process that it forked keeps the pipe. */
function watchRunner(input: ReturnType<typeof createInterface>): {
  pid: number;
  gone: AbortSignal;
} {
  const [pid, gone] = [process.ppid, new AbortController()];
  input.once('close', () => gone.abort());
  setInterval(() => process.ppid === pid || input.close(), RUNNER_POLL_MS).unref();
  // Ctrl-C also reaches the runner, whose clean-up may still need the installation
  process.on('SIGINT', () => undefined);
  for (const signal of ['SIGTERM', 'SIGHUP']) process.on(signal, () => input.close());
  return { pid, gone: gone.signal };
}
