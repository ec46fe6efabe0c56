import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import type { Readable } from 'node:stream';
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { describeTimeout } from '../../core/limits/timeouts.js';
import { provideArtifact } from '../../native-files/lookup.js';
import { packageFile } from '../../core/package-file.js';
import { OWN_PROGRAM } from '../../protocol/keyspan/record.js';
import { ownNode } from '../../core/processes/distribution.js';
import type {
  ModuleMessage,
  ModuleQuestion,
  ModuleReport,
  ProbeQuestion,
  ProbeReport,
  ShowQuestion,
} from '../../core/pkcs11-libraries/module-report.js';
import { locateSoftHsmCache } from '../../core/pkcs11-libraries/softhsm-cache.js';

type Variables = Readonly<Record<string, string>>;

/** A copy of SoftHSM2 that is not installed brings its own libraries. */
function findDependencies(library: string): Variables {
  const copy = locateSoftHsmCache();
  return library === copy?.library ? { LD_LIBRARY_PATH: copy.dependencies } : {};
}

/**
 * Examines a PKCS #11 module in a separate process, because the module may crash.
 * @param variables added to the module's environment
 * @throws KeyspanError KeyspanRefused describing how the module failed
 */
export async function examine(question: ShowQuestion, variables?: Variables): Promise<ModuleReport>;
export async function examine(question: ProbeQuestion, variables?: Variables): Promise<ProbeReport>;
export async function examine(
  question: ModuleQuestion,
  variables: Variables = {},
): Promise<unknown> {
  await provideArtifact('binding');
  const child = spawn(ownNode(), [packageFile('dist/hsm/examination.cjs')], {
    argv0: OWN_PROGRAM,
    env: { ...process.env, ...findDependencies(question.library), ...variables },
    // keep anything that the module prints out of our stdout
    stdio: ['pipe', process.stderr, process.stderr, 'pipe'],
    timeout: LIMITS.p11_examination_timeout_ms,
    killSignal: 'SIGKILL',
  });
  const exited = once(child, 'exit') as Promise<[number | null, NodeJS.Signals | null]>;
  // the child may exit before reading its input
  child.stdin?.on('error', () => undefined).end(JSON.stringify(question));
  let call = '';
  const fail = (what: string): never => {
    throw new KeyspanError('KeyspanRefused', `${question.library}: ${what}`);
  };
  for await (const line of createInterface({ input: child.stdio[3] as Readable })) {
    const message = JSON.parse(line) as ModuleMessage;
    if ('call' in message) call = message.call;
    else if ('report' in message) return message.report;
    else if ('returned' in message) fail(`${message.failed} returned ${message.returned}`);
    else fail(message.refusal);
  }
  const [code, signal] = await exited;
  if (signal === 'SIGKILL') {
    return fail(describeTimeout(`${call} did not return`, LIMITS.p11_examination_timeout_ms));
  }
  return fail(`the module terminated the process in ${call} (${signal ?? `exit code ${code}`})`);
}
