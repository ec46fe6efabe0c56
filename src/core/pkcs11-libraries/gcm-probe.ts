// SoftHSM2 2.6.1 indexes an empty vector for AES-GCM without additional data. A build with the C++
// library's assertions, such as Red Hat's, aborts there.
import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { tryOr } from '../fallback.js';
import { cacheDirectory } from '../home-paths.js';
import { packageFile } from '../package-file.js';
import { ownNode } from '../processes/distribution.js';
import { findCacheInUse, findModuleLibrary } from './module-profile.js';
import type { GcmQuestion } from './module-report.js';

export const GCM_PROBLEM = 'this build of SoftHSM2 aborts on AES-GCM without additional data';
export const GCM_REMEDY = 'Install SoftHSM2 2.7.0 or newer, and restart Keyspan.';
export const GCM_REFUSAL = `${GCM_PROBLEM}, so Keyspan refuses the call. ${GCM_REMEDY}`;

/** The probe usually takes a tenth of a second. */
const PROBE_TIMEOUT_MS = 5_000;

type Answer = 'aborts' | 'works' | 'unknown';

function probe(library: string): Answer {
  const directory = mkdtempSync(join(tmpdir(), 'keyspan-probe-'));
  try {
    const question: GcmQuestion = { kind: 'gcm', library, directory };
    const { signal, status } = spawnSync(ownNode(), [packageFile('dist/hsm/examination.cjs')], {
      // a core file goes with the folder
      cwd: directory,
      env: { LD_LIBRARY_PATH: findCacheInUse()?.dependencies },
      input: JSON.stringify(question),
      stdio: ['pipe', 'ignore', 'ignore', 'pipe'],
      timeout: PROBE_TIMEOUT_MS,
      killSignal: 'SIGKILL',
    });
    if (signal === 'SIGABRT') return 'aborts';
    return status === 0 ? 'works' : 'unknown';
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

/** A library that is upgraded gets another file. */
function locateAnswer(library: string): string | undefined {
  const { size, ctimeMs } = statSync(library);
  const name = createHash('sha256').update(`${library} ${size} ${ctimeMs}`).digest('hex');
  const caches = cacheDirectory();
  return caches && join(caches, 'keyspan', 'gcm-probes', name);
}

function recallOrProbe(library: string): Answer {
  const path = locateAnswer(library);
  if (path === undefined) return probe(library);
  const known = tryOr(() => readFileSync(path, 'utf8'), undefined);
  if (known === 'aborts' || known === 'works') return known;
  const answer = probe(library);
  try {
    mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
    writeFileSync(path, answer);
  } catch {
    // the next process asks again
  }
  return answer;
}

let answer: Answer | undefined;

/** Whether the HSMs' module does so. The first call on a machine waits for a process. */
export function abortsOnGcmWithoutData(): boolean {
  answer ??= tryOr(() => recallOrProbe(findModuleLibrary()), 'unknown');
  return answer === 'aborts';
}
